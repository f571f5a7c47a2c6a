#include "lib/node/registrar.h"

#include <algorithm>
#include <cctype>
#include <utility>
#include <vector>

#include "lib/agent/local/sidecar.h"
#include "lib/model/catalog/records.h"
#include "lib/node/definitions.h"

namespace discovery::node {
namespace {

using model::CheckPtr;
using model::CheckSpec;
using model::ServiceSpec;

/// The id of a service's check, as the agent makes it up where none is given.
std::string id_of(const ServiceSpec& service, std::size_t at) {
  const CheckSpec& check = service.checks[at];
  if (!check.id.empty()) return check.id;
  const std::string id = "service:" + std::string(service.service.id);
  return service.checks.size() == 1 ? id : id + ":" + std::to_string(at + 1);
}

}  // namespace

void Registrar::apply(Definitions definitions, bool drop_others) {
  if (drop_others) {
    agent_.services({}, {}).then([this](Result<std::vector<model::AgentService>> services) {
      if (!services.ok()) return;
      for (const model::AgentService& service : *services) services_.insert(std::string(service.service->id));
    });
    agent_.checks({}, {}).then([this](const Result<std::vector<CheckPtr>>& checks) {
      if (!checks.ok()) return;
      for (const CheckPtr& check : *checks) checks_.insert(check->check_id.str());
    });
  }
  std::set<std::string> services;
  std::set<std::string> checks;
  for (const ServiceSpec& service : definitions.services) {
    services.insert(std::string(service.service.id));
    if (service.sidecar) services.insert(agent::sidecar_id(service.service.id));
    for (std::string& id : agent::sidecar_check_ids(service)) checks.insert(std::move(id));
    // Those of a service stay or go with it.
    for (std::size_t i = 0; i < service.checks.size(); ++i) checks.insert(id_of(service, i));
  }
  for (const CheckSpec& check : definitions.checks) checks.insert(check.id.empty() ? check.name : check.id);
  register_all(std::move(definitions));
  remove_missing(services, checks);
  services_ = std::move(services);
  checks_ = std::move(checks);
}

void Registrar::register_all(Definitions definitions) {
  const auto log_failure = [this](const std::string& what) {
    return [this, what](const Result<Unit>& done) {
      if (done.ok()) return;
      env_.log().write(Level::kError, "agent", what + ": " + std::string(done.status().message()));
    };
  };
  // Ports are assigned last, so that none is one that a later definition names. Definitions with the same ID
  // keep their order, since the last one wins.
  std::set<std::string> needs_port;
  for (const ServiceSpec& service : definitions.services) {
    if (service.sidecar && service.sidecar->service.port < 1) needs_port.emplace(service.service.id);
  }
  std::stable_partition(
      definitions.services.begin(), definitions.services.end(),
      [&](const ServiceSpec& service) { return !needs_port.contains(service.service.id.str()); });
  for (ServiceSpec& service : definitions.services) {
    const std::string what = "cannot register the service " + std::string(service.service.id);
    agent_.register_service(std::move(service), {}).then(log_failure(what));
  }
  for (CheckSpec& check : definitions.checks) {
    const std::string id = check.id.empty() ? check.name : check.id;
    agent_.register_check(std::move(check), {}).then(log_failure("cannot register the check " + id));
  }
}

void Registrar::remove_missing(const std::set<std::string>& services, const std::set<std::string>& checks) {
  for (const std::string& id : services_) {
    if (services.count(id) == 0) agent_.deregister_service(id, {}).then([](const Result<Unit>&) {});
  }
  for (const std::string& id : checks_) {
    if (checks.count(id) == 0) agent_.deregister_check(id, {}).then([](const Result<Unit>&) {});
  }
}

}  // namespace discovery::node
