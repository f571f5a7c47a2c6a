#include "daemon/cli/service_files.h"

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "daemon/cli/service_definition.h"
#include "lib/agent/config/load.h"
#include "lib/foundation/base/strings.h"
#include "lib/node/definitions.h"

namespace discovery::cli {
namespace {

/// One request registers both, so the service is never visible without its check.
void attach_check(hcl::Value& service, hcl::Value check) {
  std::string id = text_member(check, "ID");
  if (id.empty()) id = text_member(check, "Name");
  std::erase_if(*check.as_object(), [](const hcl::Member& member) {
    return member.key == "ID" || member.key == "ServiceID" || member.key == "Token";
  });
  check.as_object()->push_back({"CheckID", hcl::Value(std::move(id))});
  fill_in(service,
          hcl::Value(hcl::Value::Object{{"Checks", hcl::Value(hcl::Value::List{std::move(check)})}}));
}

}  // namespace

std::string service_id_of(const hcl::Value& service) {
  const std::string id = text_member(service, "ID");
  return id.empty() ? text_member(service, "Name") : id;
}

Result<ServiceFiles> read_service_files(std::span<const std::string> paths) {
  config::Sources flags{.dev = true};  // needs no other key to be complete
  flags.config_paths.assign(paths.begin(), paths.end());
  config::Host host = config::this_host();
  host.max_open_files = [] { return std::optional<std::uint64_t>(); };  // no agent starts here
  const Result<config::LoadedConfig> loaded = config::load_agent_config(flags, host);
  if (!loaded.ok()) return loaded.status();
  if (loaded->config.services.empty()) return invalid_argument("no service is defined in the given files");

  ServiceFiles files{.warnings = loaded->dropped};
  for (const auto& [key, place] : loaded->places) {
    if (key != "service" && key != "services" && key != "check" && key != "checks")
      files.warnings.push_back(place + ": " + base::go_quote(key) +
                               " configures an agent and is ignored here");
  }
  std::map<std::string, std::size_t> by_id;
  for (const agent::Definition& service : loaded->config.services) {
    for (const char* key : {"partition", "namespace"}) {
      if (const std::string value = text_member(service.value, key); !value.empty() && value != "default")
        return invalid_argument(service.where + ": " + base::go_quote(key) +
                                " is a Consul Enterprise feature");
    }
    const std::string id = service_id_of(files.services.emplace_back(node::to_api_form(service.value)));
    if (!by_id.insert_or_assign(id, files.services.size() - 1).second)
      files.warnings.push_back(service.where + ": replaces an earlier service with the ID " +
                               base::go_quote(id));
  }
  for (const agent::Definition& check : loaded->config.checks) {
    const auto owner = by_id.find(text_member(check.value, "service_id"));
    if (owner != by_id.end()) {
      attach_check(files.services[owner->second], node::to_api_form(check.value));
    } else {
      files.warnings.push_back(check.where + ": the check " +
                               base::go_quote(text_member(check.value, "name")) +
                               " is not registered: it has no service_id of a service in these files");
    }
  }
  return files;
}

}  // namespace discovery::cli
