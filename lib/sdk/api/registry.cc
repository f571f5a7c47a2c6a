#include <utility>

#include <discovery/registry.h>

#include "lib/model/catalog/instance_views.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/sdk/api/agent_core.h"
#include "lib/sdk/api/direct_backend.h"
#include "lib/sdk/api/instances.h"
#include "lib/sdk/api/mode_stack.h"
#include "lib/sdk/api/reads.h"
#include "lib/sdk/api/registered_service.h"
#include "lib/sdk/api/service_conversion.h"
#include "lib/sdk/api/watch_source.h"

namespace discovery::inline v0 {

using api::AgentCore;
using api::CallKind;
using api::Completion;
using api::RegisteredService;

namespace {

/// A service on its way to the agent, and what its Registration will hold.
struct Prepared {
  model::ServiceSpec spec;
  std::shared_ptr<RegisteredService> held;
};

Result<Prepared> prepare(const std::shared_ptr<AgentCore>& core, const ServiceSpec& service,
                         const Call& call) {
  Result<model::ServiceSpec> spec = api::to_model(service);
  if (!spec.ok()) return spec.status();
  spec->token = call.token;
  RegisteredService::Definition kept{.id = spec->service.id.str(), .token = call.token};
  if (!core->in_process()) kept.lease = service.lease;
  for (std::size_t i = 0; i < service.checks.size(); ++i) {
    const CheckSpec& check = service.checks[i];
    if (std::holds_alternative<TtlCheck>(check.probe)) kept.ttl_checks.push_back(spec->checks[i].id);
    if (std::holds_alternative<CallCheck>(check.probe)) kept.functions.push_back({spec->checks[i].id, check});
  }
  if (kept.lease > Duration::zero()) spec->checks.push_back(api::lease_check(kept.id, kept.lease));
  return Prepared{*std::move(spec), std::make_shared<RegisteredService>(core, std::move(kept))};
}

model::ListServiceHealth to_query(std::string service, const Lookup& lookup) {
  model::ListServiceHealth query;
  query.service = std::move(service);
  query.tags = lookup.tags;
  query.peer = lookup.peer;
  query.passing_only = lookup.passing_only;
  if (lookup.connect) query.role = model::ServiceRole::kConnect;
  return query;
}

model::Read to_read(Lookup lookup) {
  model::Read read = api::to_model(std::move(lookup.read));
  read.near = std::move(lookup.near);
  read.accept_last_known = true;
  return read;
}

/// The instances of an execution; null if there is no such query.
const model::CheckServiceNodes* nodes_of(const model::Value& value) {
  const auto& found = std::get<model::QueryExecutions>(value);
  return found.empty() ? nullptr : &found.front()->nodes;
}

}  // namespace

Registration::Registration(std::shared_ptr<RegisteredService> service) : service_(std::move(service)) {}
Registration::Registration(Registration&&) noexcept = default;
Registration& Registration::operator=(Registration&& other) noexcept {
  std::swap(service_, other.service_);
  return *this;
}
Registration::~Registration() {
  if (service_) service_->deregister({}).then([](const Result<Unit>&) {});
}

const std::string& Registration::id() const noexcept {
  static const std::string none;
  return service_ ? service_->id() : none;
}

Status Registration::report(Health health, std::string text, std::string_view check_id) const {
  if (!service_) return {Code::kFailedPrecondition, "the registration was released"};
  return service_->report(health, std::move(text), check_id);
}

Async<Unit> Registration::deregister() { return deregister({}); }
Async<Unit> Registration::set_maintenance(bool enable, std::string reason) const {
  return set_maintenance(enable, std::move(reason), {});
}
Async<Unit> Registration::drain(Duration grace, std::string reason) {
  return drain(grace, std::move(reason), {});
}

Async<Unit> Registration::deregister(const Call& call) {
  if (!service_) return Status(Code::kFailedPrecondition, "the registration was released");
  Async<Unit> operation = service_->deregister(call);
  if (!operation.ready()) service_.reset();  // otherwise `call` is invalid
  return operation;
}

Async<Unit> Registration::set_maintenance(bool enable, std::string reason, const Call& call) const {
  if (!service_) return Status(Code::kFailedPrecondition, "the registration was released");
  return service_->set_maintenance(enable, std::move(reason), call);
}

Async<Unit> Registration::drain(Duration grace, std::string reason, const Call& call) {
  if (!service_) return Status(Code::kFailedPrecondition, "the registration was released");
  Async<Unit> operation = service_->drain(grace, std::move(reason), call);
  if (!operation.ready()) service_.reset();
  return operation;
}

void Registration::release() noexcept {
  if (service_) service_->keep();
  service_.reset();
}

Registry::Registry(std::shared_ptr<AgentCore> core) : core_(std::move(core)) {}

Async<Registration> Registry::add(const ServiceSpec& service, const Call& call) const {
  Result<Prepared> prepared = prepare(core_, service, call);
  if (!prepared.ok()) return prepared.status();
  auto added = core_->ask<Registration>(
      call, CallKind::kWrite,
      [core = core_, prepared = std::make_unique<Prepared>(*std::move(prepared)), call = call](
          const AgentCore::Parts&, Completion<Registration> done) mutable {
        call.stop = done.stop_token();
        std::vector<model::ServiceSpec> specs;
        core->owners().begin_adding(prepared->held->id());
        specs.push_back(std::move(prepared->spec));
        api::ModeStack::of(core->parts())
            .register_services(std::move(specs), call,
                               [core, held = std::move(prepared->held),
                                done = std::move(done)](const Result<Unit>& result) mutable {
                                 core->owners().end_adding(held->id());
                                 if (!result.ok()) return done(result.status());
                                 if (!held->begin()) return done(api::agent_stopped());
                                 done(Registration(std::move(held)));
                               });
      });
  return api::map_async<Registration>(std::move(added), [](Registration one) -> Result<Registration> {
    if (!one.service_->hand_over()) return api::agent_stopped();
    return one;
  });
}

Async<std::vector<Registration>> Registry::add_all(const std::vector<ServiceSpec>& services,
                                                   const Call& call) const {
  struct Batch {
    std::vector<model::ServiceSpec> specs;
    std::vector<std::shared_ptr<RegisteredService>> held;
  };
  auto batch = std::make_unique<Batch>();
  for (const ServiceSpec& service : services) {
    Result<Prepared> prepared = prepare(core_, service, call);
    if (!prepared.ok()) {
      return Status(prepared.status().code(),
                    "\"" + service.name + "\": " + std::string(prepared.status().message()));
    }
    batch->specs.push_back(std::move(prepared->spec));
    batch->held.push_back(std::move(prepared->held));
  }
  auto added = core_->ask<std::vector<Registration>>(
      call, CallKind::kWrite,
      [core = core_, batch = std::move(batch), call = call](
          const AgentCore::Parts&, Completion<std::vector<Registration>> done) mutable {
        // A stop would also cancel the rollback at a remote agent.
        call.stop = core->in_process() ? done.stop_token() : std::stop_token();
        for (const auto& service : batch->held) core->owners().begin_adding(service->id());
        api::ModeStack::of(core->parts())
            .register_services(std::move(batch->specs), call,
                               [core, held = std::move(batch->held),
                                done = std::move(done)](const Result<Unit>& result) mutable {
                                 for (const auto& service : held) core->owners().end_adding(service->id());
                                 if (!result.ok()) return done(result.status());
                                 std::vector<Registration> registrations;
                                 registrations.reserve(held.size());
                                 for (auto& service : held) {
                                   if (service->begin())
                                     registrations.push_back(Registration(std::move(service)));
                                 }
                                 if (registrations.size() < held.size()) return done(api::agent_stopped());
                                 done(std::move(registrations));
                               });
      });
  using Registrations = std::vector<Registration>;
  return api::map_async<Registrations>(std::move(added), [](Registrations all) -> Result<Registrations> {
    for (const Registration& one : all) {
      if (!one.service_->hand_over()) return api::agent_stopped();
    }
    return all;
  });
}

Async<View<Instances>> Registry::find(std::string service, Lookup lookup) const {
  if (api::DirectBackend* const direct = core_->direct()) {
    return core_->ask<View<Instances>>(lookup.read.call, CallKind::kRead,
                                       [direct, service = std::move(service), lookup](
                                           const AgentCore::Parts&, Completion<View<Instances>> done) {
                                         direct->find_instances(service, lookup, std::move(done));
                                       });
  }
  model::ListServiceHealth query = to_query(std::move(service), lookup);
  return api::read_view<Instances>(
      *core_, std::move(query), to_read(std::move(lookup)), [](const model::Value& value) {
        return model::InstanceViews().next(std::get<model::CheckServiceNodes>(value), api::to_instance);
      });
}

Watch<Instances> Registry::watch(std::string service, Lookup lookup) const {
  if (api::DirectBackend* const direct = core_->direct()) {
    return api::make_direct_watch<Instances>(core_, service, [=](api::ViewCallback<Instances> callback) {
      return direct->watch_instances(service, lookup, std::move(callback));
    });
  }
  auto convert = [views = model::InstanceViews()](const model::Value& value) mutable {
    return views.next(std::get<model::CheckServiceNodes>(value), api::to_instance);
  };
  const model::ListServiceHealth query = to_query(std::move(service), lookup);
  return api::make_watch<Instances>(core_, query.service, query, to_read(std::move(lookup)),
                                    std::move(convert));
}

Async<View<Instances>> Registry::execute(std::string prepared_query, Read read) const {
  return api::read_once<View<Instances>>(
      *core_, model::ExecutePreparedQuery{std::move(prepared_query)}, api::to_model(std::move(read)),
      [](const model::Answer& answer) -> Result<View<Instances>> {
        const model::CheckServiceNodes* rows = nodes_of(answer.value());
        if (rows == nullptr) return Status(Code::kNotFound, "Query not found");
        return View<Instances>{api::meta_of(answer), model::InstanceViews().next(*rows, api::to_instance)};
      });
}

Watch<Instances> Registry::watch_query(std::string prepared_query, Read read) const {
  auto convert = [views = model::InstanceViews()](const model::Value& value) mutable {
    const model::CheckServiceNodes* rows = nodes_of(value);
    return views.next(rows == nullptr ? model::CheckServiceNodes() : *rows, api::to_instance);
  };
  const std::string subject = prepared_query;
  return api::make_watch<Instances>(core_, subject, model::ExecutePreparedQuery{std::move(prepared_query)},
                                    api::to_model(std::move(read)), std::move(convert));
}

Async<View<std::map<std::string, std::vector<std::string>>>> Registry::services(Read read) const {
  using Services = std::map<std::string, std::vector<std::string>>;
  return api::read_view<Services>(*core_, model::ListServices{}, api::to_model(std::move(read)),
                                  [](const model::Value& value) {
                                    auto services = std::make_shared<Services>();
                                    for (const auto& [name, tags] : std::get<model::ServiceTags>(value)) {
                                      std::vector<std::string>& list = (*services)[name.str()];
                                      for (const model::Text& tag : tags) list.push_back(tag.str());
                                    }
                                    return services;
                                  });
}

}  // namespace discovery::inline v0
