#include "lib/agent/config/load.h"

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include "lib/agent/config/connection_limits.h"
#include "lib/agent/config/explain.h"
#include "lib/agent/config/files.h"
#include "lib/agent/config/keys.h"
#include "lib/agent/config/merge.h"
#include "lib/agent/config/missing.h"
#include "lib/agent/config/production.h"
#include "lib/agent/config/resolve.h"
#include "lib/agent/config/validate.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/hcl/diagnostics.h"
#include "lib/foundation/hcl/hcl.h"

namespace discovery::config {
namespace {

/// What `-dev` means. Its timing is the agent's own matter.
constexpr std::string_view kDevDefaults = R"(
  bind_addr = "127.0.0.1"
  disable_anonymous_signature = true
  disable_keyring_file = true
  enable_debug = true
  log_level = "DEBUG"
  server = true
  connect { enabled = true }
  ports { grpc = 8502 }
  telemetry { prometheus_retention_time = "60s" disable_hostname = true }
  gossip_lan { gossip_interval = "100ms" probe_interval = "100ms" probe_timeout = "100ms" suspicion_mult = 3 }
  gossip_wan { gossip_interval = "100ms" probe_interval = "100ms" probe_timeout = "100ms" suspicion_mult = 3 }
  ui_config { enabled = true }
)";

std::string_view json_kind_of(const hcl::Value& value) {
  switch (value.kind()) {
    case hcl::Value::Kind::kBool:
      return "bool";
    case hcl::Value::Kind::kString:
      return "string";
    case hcl::Value::Kind::kList:
      return "array";
    default:
      return "number";
  }
}

/// Adds one text; a blank one says nothing.
Status add_text(Merge& merge, const std::string& name, bool is_json, const std::string& text,
                std::vector<std::string>& warnings) {
  if (base::trim(text).empty()) return {};
  std::vector<hcl::Override> overrides;
  const Result<hcl::Value> parsed =
      is_json ? hcl::parse_json(text, &overrides) : hcl::parse_hcl(text, &overrides);
  if (!parsed.ok()) {
    const hcl::Diagnosis found =
        hcl::diagnose(text, is_json ? hcl::Syntax::kJson : hcl::syntax_of(text), parsed.status());
    const std::string message = with_remedy(
        "failed to parse " + name + ": " + parsed.status().message(),
        found.hint.empty() ? "correct the syntax at that place; close every brace and quote" : found.hint);
    return {parsed.status().code(),
            with_places(message, {found.line == 0 ? name : name + ":" + std::to_string(found.line)})};
  }
  for (const hcl::Override& lost : overrides) warnings.push_back(lost.describe(name));
  if (parsed->is_null()) return {};
  if (parsed->as_object() == nullptr) {
    const std::string message = "failed to parse " + name + ": json: cannot unmarshal " +
                                std::string(json_kind_of(*parsed)) +
                                " into Go value of type map[string]interface {}";
    return invalid_argument(with_places(with_remedy(message, "write one object: { ... }"), {name + ":1"}));
  }
  return merge.add(name, *parsed);
}

Status add_sources(Merge& merge, const Sources& sources, std::vector<std::string>& warnings) {
  if (sources.dev) {
    const Result<hcl::Value> defaults = hcl::parse_hcl(kDevDefaults);
    if (!defaults.ok()) return defaults.status();
    merge.add_defaults(*defaults);
  }
  if (Status status = merge.add_flags(sources.lists); !status.ok()) return status;
  for (const std::string& path : sources.config_paths) {
    const auto files = read_config_files(path, sources.config_format, warnings);
    if (!files.ok()) {
      return {files.status().code(), with_places(files.status().message(), {path})};
    }
    for (const ConfigFile& file : *files) {
      if (Status status = add_text(merge, file.path, file.is_json, file.text, warnings); !status.ok())
        return status;
    }
  }
  if (Status status = merge.add_flags(sources.scalars); !status.ok()) return status;
  for (std::size_t i = 0; i < sources.fragments.size(); ++i) {
    const std::string name = "flags-" + std::to_string(i) + ".hcl";
    if (Status status = add_text(merge, name, false, sources.fragments[i], warnings); !status.ok())
      return status;
  }
  return {};
}

Status check_data_dir(const agent::Config& config) {
  if (config.dev_mode) return {};
  std::error_code error;
  const auto status = std::filesystem::status(config.data_dir, error);
  if (status.type() == std::filesystem::file_type::not_found) return {};
  if (error)
    return invalid_config("Error getting info on data_dir: " + base::to_lower(error.message()),
                          "set data_dir to a directory that this user can read and write");
  if (std::filesystem::is_directory(status)) return {};
  return invalid_config("data_dir " + base::go_quote(config.data_dir) + " is not a directory",
                        "set data_dir to a directory, or to a path where one can be created");
}

/// Every connection is an open file, and some more are needed anyway.
Status check_open_files(const agent::Config& config, const Host& host) {
  constexpr std::uint64_t kOwnFiles = 20;
  const int connections = config.limits.http_max_conns_per_client;
  const auto most = host.max_open_files();
  if (connections <= 0 || !most) return {};
  const std::uint64_t needed = static_cast<std::uint64_t>(connections) + kOwnFiles;
  if (*most >= needed) return {};
  return invalid_config(
      "system allows a max of " + std::to_string(*most) +
          " file descriptors, but limits.http_max_conns_per_client: " + std::to_string(connections) +
          " needs at least " + std::to_string(needed),
      "raise the limit of open files (ulimit -n), or lower limits.http_max_conns_per_client");
}

void share_open_files(agent::Config& config, const Host& host) {
  if (const auto most = host.max_open_files())
    config.limits.http_max_conns =
        std::min<std::uint64_t>(config.limits.http_max_conns, *most - reserved_files(*most));
}

/// A server has gRPC over TLS by default, if it has the certificates and no other use for the port.
void default_grpc_ports(agent::Config& config, const Merge& merge) {
  constexpr int kGrpcTlsPort = 8503;
  agent::PortsConfig& ports = config.ports;
  ports.grpc_is_default = !merge.places().contains("ports.grpc");
  ports.grpc_tls_is_default = !merge.places().contains("ports.grpc_tls");
  const agent::TlsStanza tls = config.tls.complete(config.tls.grpc);
  if (!ports.grpc_tls_is_default || !config.server || !has_certificate(tls) ||
      (*tls.verify_incoming && !has_ca(tls)))
    return;
  for (const int other :
       {ports.dns, ports.http, ports.https, ports.grpc, ports.server, ports.serf_lan, ports.serf_wan}) {
    if (other == kGrpcTlsPort) return;
  }
  ports.grpc_tls = kGrpcTlsPort;
}

/// Makes of what the sources say a configuration that is complete and makes sense.
Result<LoadedConfig> complete(const Merge& merge, const Sources& sources, const Host& host,
                              LoadedConfig loaded) {
  loaded.warnings.insert(loaded.warnings.end(), merge.warnings().begin(), merge.warnings().end());

  Draft draft = merge.draft();
  draft.dev_mode = sources.dev;
  if (Status status = sources.apply_overrides ? sources.apply_overrides(draft) : Status(); !status.ok())
    return status;
  const bool production = draft.production;
  if (production) apply_production_defaults(draft, merge);
  Result<agent::Config> config = resolve(std::move(draft), host, merge.problems(), loaded.warnings);
  if (!config.ok()) return config.status();
  loaded.config = std::move(*config);
  default_grpc_ports(loaded.config, merge);

  Result<std::vector<std::string>> warnings = validate(loaded.config);
  if (!warnings.ok()) return warnings.status();
  loaded.warnings.insert(loaded.warnings.end(), warnings->begin(), warnings->end());
  if (production) std::erase_if(loaded.warnings, is_bootstrap_notice);
  if (Status status = check_data_dir(loaded.config); !status.ok()) return status;
  if (Status status = check_open_files(loaded.config, host); !status.ok()) return status;
  share_open_files(loaded.config, host);
  warn_of_jwt_reuse(loaded.config, loaded.warnings);
  loaded.refusal = refuse_what_is_missing(loaded.config, merge);
  return loaded;
}

/// A mistake with the places it speaks of. Those of single values were noted when they were found.
Status located(const Status& mistake, const Merge& merge) {
  std::vector<std::string> places = merge.problem_places();
  for (std::string& place : merge.places_in(without_explanation(mistake.message())))
    places.push_back(std::move(place));
  return {mistake.code(), with_places(mistake.message(), places)};
}

}  // namespace

Result<LoadedConfig> load_agent_config(const Sources& sources, const Host& host) {
  LoadedConfig loaded;
  Merge merge(sources.defaults, sources.flag_name);
  if (Status status = add_sources(merge, sources, loaded.dropped); !status.ok()) return status;
  loaded.dropped.insert(loaded.dropped.end(), merge.overrides().begin(), merge.overrides().end());
  loaded.warnings = loaded.dropped;
  loaded.places = merge.places();
  Result<LoadedConfig> completed = complete(merge, sources, host, std::move(loaded));
  if (!completed.ok()) return located(completed.status(), merge);
  return completed;
}

agent::Config reloaded(const agent::Config& running, const agent::Config& fresh) {
  Draft result{running};
  const Draft source{fresh};
  for (std::size_t row = 0; row < agent_schema().size(); ++row) {
    const AgentKey& key = agent_key(row);
    if (key.effect == Effect::kReload) key.copy(result, source);
  }
  return static_cast<agent::Config&&>(result);
}

std::vector<std::string_view> waiting_for_restart(const agent::Config& running, const agent::Config& fresh) {
  using C = agent::Config;
  const Draft before{running};
  const Draft after{fresh};
  std::vector<std::string_view> keys;
  for (std::size_t row = 0; row < agent_schema().size(); ++row) {
    const AgentKey& key = agent_key(row);
    if (key.effect == Effect::kStatic && key.same != nullptr && !key.same(before, after)) {
      keys.push_back(key.key.path);
    }
  }
  // What sources say of these is not what the configuration holds.
  if (running.client_addr != fresh.client_addr) keys.emplace_back("client_addr");
  for (const auto& [name, member] : {std::pair("addresses.dns", &agent::AddressesConfig::dns),
                                     std::pair("addresses.http", &agent::AddressesConfig::http)}) {
    if (running.addresses.*member != fresh.addresses.*member) keys.emplace_back(name);
  }
  for (const auto& [name, member] :
       {std::pair("leave_on_terminate", &C::leave_on_terminate),
        std::pair("skip_leave_on_interrupt", &C::skip_leave_on_interrupt),
        std::pair("enable_local_script_checks", &C::enable_local_script_checks)}) {
    if (running.*member != fresh.*member) keys.emplace_back(name);
  }
  return keys;
}

}  // namespace discovery::config
