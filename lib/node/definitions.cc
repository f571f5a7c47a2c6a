#include "lib/node/definitions.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/agent/health/probe.h"
#include "lib/agent/local/config.h"
#include "lib/agent/local/local_state.h"
#include "lib/agent/local/remedy.h"
#include "lib/agent/probes/probes.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/frontend/http/v1/agent_bodies.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/model/catalog/records.h"
#include "lib/model/catalog/validation.h"

namespace discovery::node {
namespace {

using hcl::Value;

/// The words of snake_case keys that the API does not spell with one capital.
constexpr std::array<std::pair<std::string_view, std::string_view>, 9> kInitialisms{{{"grpc", "GRPC"},
                                                                                     {"h2ping", "H2PING"},
                                                                                     {"http", "HTTP"},
                                                                                     {"id", "ID"},
                                                                                     {"os", "OS"},
                                                                                     {"tcp", "TCP"},
                                                                                     {"tls", "TLS"},
                                                                                     {"ttl", "TTL"},
                                                                                     {"udp", "UDP"}}};

/// "tls_skip_verify" -> "TLSSkipVerify".
std::string api_name(std::string_view key) {
  std::string name;
  for (const std::string_view word : base::split(key, '_')) {
    const auto* const special = std::find_if(kInitialisms.begin(), kInitialisms.end(),
                                             [&](const auto& row) { return row.first == word; });
    if (special != kInitialisms.end()) {
      name += special->second;
    } else if (!word.empty()) {
      name += static_cast<char>(std::toupper(static_cast<unsigned char>(word[0])));
      name += word.substr(1);
    }
  }
  return name;
}

/// Whether the keys below `name` are the users' own.
bool is_free(std::string_view name) {
  return name == "Meta" || name == "Header" || name == "Config" || name == "EnvoyExtensions";
}

bool is_tenancy_key(std::string_view key) { return key == "partition" || key == "namespace"; }

bool is_default_tenancy(const hcl::Member& member) {
  const std::string* const name = member.value.as_string();
  return is_tenancy_key(member.key) && name != nullptr && (name->empty() || *name == "default");
}

/// Refuses a partition or a namespace other than the only one that exists. `path` leads to `value`.
Status check_tenancy(const Value& value, const std::string& path) {
  if (const Value::List* const list = value.as_list()) {
    for (const Value& item : *list) {
      if (Status status = check_tenancy(item, path); !status.ok()) return status;
    }
  }
  if (value.as_object() == nullptr) return {};
  for (const hcl::Member& member : *value.as_object()) {
    const std::string& key = member.key;
    if (is_tenancy_key(key) && !member.value.is_null() && !is_default_tenancy(member))
      return invalid_argument(path + "." + key + " is a Consul Enterprise feature; remove the key");
    if (key != "check" && key != "checks" && key != "connect" && key != "sidecar_service") continue;
    if (Status status = check_tenancy(member.value, path + "." + key); !status.ok()) return status;
  }
  return {};
}

/// Renames the keys below `value`, which is that of `owner`. The depth is bounded by that of the parser.
Value renamed(const Value& value, std::string_view owner) {
  if (is_free(owner)) return value;
  if (const Value::List* const list = value.as_list(); list != nullptr) {
    Value::List out;
    for (const Value& item : *list) out.push_back(renamed(item, owner));
    return Value(std::move(out), value.line());
  }
  const Value::Object* const object = value.as_object();
  if (object == nullptr) return value;

  const bool is_check = owner == "Check" || owner == "Checks";
  Value::Object out;
  for (const hcl::Member& member : *object) {
    if (owner == "TaggedAddresses") {  // its keys are the users', their objects are the API's
      out.push_back({member.key, renamed(member.value, "")});
    } else if (!is_default_tenancy(member)) {
      std::string name = is_check && member.key == "id" ? "CheckID" : api_name(member.key);
      Value inner = renamed(member.value, name);
      out.push_back({std::move(name), std::move(inner)});
    }
  }
  return Value(std::move(out), value.line());
}

}  // namespace

Value to_api_form(const Value& definition) { return renamed(definition, ""); }

namespace {

using http::v1::CheckDefinitionBody;
using http::v1::ServiceBody;
using http::v1::ServiceCheckBody;

/// Decodes the body that the API would take for the same definition.
template <class Body>
Status decode(const agent::Definition& definition, const std::string& key, Body& body) {
  if (Status status = check_tenancy(definition.value, key); !status.ok()) return status;
  return codec::from_json(hcl::to_json(to_api_form(definition.value)), body, {.ignore_unknown_fields = true});
}

Status mistake(const std::string& what, const Status& cause, const agent::Definition& definition) {
  return invalid_argument(what + ": " + std::string(cause.message()) + " (" + definition.where + ")");
}

/// The reader of one configuration.
class Reader {
 public:
  explicit Reader(const agent::Config& config)
      : scripts_(config.enable_script_checks || config.enable_local_script_checks),
        trial_(identity_, trial_options(config)) {
    identity_.self.node_name = config.node_name;
  }

  Status add_service(const agent::Definition& definition) {
    ServiceBody body;
    if (Status status = decode(definition, "service", body); !status.ok()) {
      return mistake("Failed to decode a service", status, definition);
    }
    const std::string what = "Failed to register service " + base::go_quote(body.name);
    if (body.name.empty()) return mistake(what, invalid_argument("Service name missing"), definition);
    if (Status status = check_service(body); !status.ok()) {
      return invalid_argument(std::string(status.message()) + " (" + definition.where + ")");
    }
    std::vector<ServiceCheckBody> checks = std::move(body.checks);
    if (definition.value.find("check") != nullptr) checks.insert(checks.begin(), std::move(body.check));
    model::ServiceSpec spec;
    spec.token = std::move(body.token);
    spec.origin = model::Origin::kConfig;
    for (ServiceCheckBody& one : checks) {
      model::CheckSpec check = to_spec(std::move(one));
      if (Status status = model::validate(check); !status.ok()) {
        return mistake("Failed to validate checks for service " + base::go_quote(body.name), status,
                       definition);
      }
      if (Status status = can_run(check, check.id.empty() ? body.name : check.id, definition); !status.ok())
        return status;
      spec.checks.push_back(std::move(check));
    }
    spec.sidecar = http::v1::to_sidecar(body.connect);
    if (Status status = check_sidecar(spec, definition); !status.ok()) return status;
    spec.service = to_instance(std::move(body));
    if (Status status = try_out(spec); !status.ok()) return mistake(what, status, definition);
    out.services.push_back(std::move(spec));
    return {};
  }

  Status add_check(const agent::Definition& definition) {
    CheckDefinitionBody body;
    if (Status status = decode(definition, "check", body); !status.ok()) {
      return mistake("Failed to decode a check", status, definition);
    }
    model::CheckSpec spec = to_spec(std::move(body));
    const std::string name = spec.id.empty() ? spec.name : spec.id;
    const std::string what = "Failed to register check '" + name + "'";
    if (name.empty()) {
      return mistake(what, invalid_argument("CheckID missing: give the check an id or a name"), definition);
    }
    if (Status status = model::validate(spec); !status.ok()) return mistake(what, status, definition);
    if (Status status = can_run(spec, name, definition); !status.ok()) return status;
    if (spec.name.empty()) spec.name = name;
    spec.origin = model::Origin::kConfig;
    if (auto tried = trial_.register_check(spec, {}); !tried.ok())
      return mistake(what, tried.status(), definition);
    out.checks.push_back(std::move(spec));
    return {};
  }

  Definitions out;

 private:
  static agent::LocalState::Options trial_options(const agent::Config& config) {
    agent::LocalState::Options options;
    options.sidecar_ports = {config.ports.sidecar_min_port, config.ports.sidecar_max_port};
    return options;
  }

  /// What Consul checks of services in files in words of their own.
  static Status check_service(const ServiceBody& body) {
    if (Status status = http::v1::check_ports(body); !status.ok()) return status;
    if (body.weights) {
      const model::Weights weights{.passing = body.weights->passing, .warning = body.weights->warning};
      if (Status status = model::validate_weights(weights); !status.ok()) {
        return invalid_argument("Invalid weight definition for service " + body.name + ": " +
                                std::string(status.message()));
      }
    }
    if (Status status = model::validate_meta(body.meta, body.kind); !status.ok()) {
      return invalid_argument("invalid meta for service " + body.name + ": " + std::string(status.message()));
    }
    return {};
  }

  /// The same of the sidecar inside of a service.
  Status check_sidecar(const model::ServiceSpec& spec, const agent::Definition& definition) {
    if (!spec.sidecar) return {};
    const auto refuse = [&](const char* what) {
      return invalid_argument("sidecar_service can't " + std::string(what) + " (" + definition.where + ")");
    };
    if (!spec.sidecar->service.id.empty()) return refuse("specify an ID");
    if (spec.sidecar->has_sidecar) return refuse("have a nested sidecar_service");
    for (const model::CheckSpec& check : spec.sidecar->checks) {
      if (Status status = can_run(check, check.id.empty() ? check.name : check.id, definition); !status.ok())
        return status;
    }
    return {};
  }

  /// Registers a service, and the sidecar inside of it, to see whether that works.
  Status try_out(const model::ServiceSpec& spec) {
    model::ServiceSpec whole = spec;
    if (Status status = trial_.complete(whole); !status.ok()) return status;
    if (auto tried = trial_.register_service(whole, {}); !tried.ok()) return tried.status();
    auto sidecar = trial_.sidecar_of(whole);
    if (!sidecar.ok()) return sidecar.status();
    if (!*sidecar) return {};
    return trial_.register_service(**std::move(sidecar), {}).status();
  }

  /// Whether this agent runs such a check.
  Status can_run(const model::CheckSpec& check, const std::string& name,
                 const agent::Definition& definition) {
    Status status = health::can_run(check.kind());
    if (!check.args.empty() && !scripts_) {
      status = invalid_argument(
          "Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or "
          "'enable_local_script_checks' to true");
    }
    return status.ok() ? status : mistake("Failed to register check '" + name + "'", status, definition);
  }

  const bool scripts_;
  agent::AgentIdentity identity_;
  agent::LocalState trial_;
};

}  // namespace

Result<Definitions> read_definitions(const agent::Config& config) {
  Reader reader(config);
  for (const agent::Definition& service : config.services) {
    if (Status status = reader.add_service(service); !status.ok())
      return agent::with_remedy(status, "correct the service definition at that place");
  }
  for (const agent::Definition& check : config.checks) {
    if (Status status = reader.add_check(check); !status.ok())
      return agent::with_remedy(status, "correct the check definition at that place");
  }
  return std::move(reader.out);
}

}  // namespace discovery::node
