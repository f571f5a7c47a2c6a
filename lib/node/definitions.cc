#include "lib/node/definitions.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/agent/health/probe.h"
#include "lib/agent/local/config.h"
#include "lib/agent/local/local_state.h"
#include "lib/agent/local/sidecar.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/record_reader.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/frontend/http/v1/agent_bodies.h"
#include "lib/frontend/http/v1/bodies.h"
#include "lib/model/catalog/records.h"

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
    spec.replace_existing_checks = true;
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
    if (Status status = reader.add_service(service); !status.ok()) return status;
  }
  for (const agent::Definition& check : config.checks) {
    if (Status status = reader.add_check(check); !status.ok()) return status;
  }
  return std::move(reader.out);
}

// --- registrar ---------------------------------------------------------------------------------------------

namespace {

using model::CheckPtr;
using model::CheckSpec;
using model::ServiceSpec;

/// The state that a check keeps, by id. The agent answers at once: it is called on its own loop.
std::map<std::string, CheckPtr> states_of(model::LocalAgent& agent) {
  std::map<std::string, CheckPtr> states;
  agent.checks({}, {}).then([&](Result<std::vector<CheckPtr>> checks) {
    if (!checks.ok()) return;
    for (CheckPtr& check : *checks) states.emplace(check->check_id, std::move(check));
  });
  return states;
}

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
    for (const auto& [id, check] : states_of(agent_)) checks_.insert(id);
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
  const std::map<std::string, CheckPtr> states = states_of(agent_);
  std::vector<CheckPtr> kept;
  const auto keep_state = [&](const std::string& id, CheckSpec& check) {
    const auto at = states.find(id);
    if (at == states.end()) return;
    check.status = at->second->status;
    if (check.ttl > Duration::zero()) kept.push_back(at->second);
  };
  const auto log_failure = [this](const std::string& what) {
    return [this, what](const Result<Unit>& done) {
      if (done.ok()) return;
      env_.log().write(Level::kError, "agent", what + ": " + std::string(done.status().message()));
    };
  };
  for (ServiceSpec& service : definitions.services) {
    for (std::size_t i = 0; i < service.checks.size(); ++i) keep_state(id_of(service, i), service.checks[i]);
    const std::string what = "cannot register the service " + std::string(service.service.id);
    agent_.register_service(std::move(service), {}).then(log_failure(what));
  }
  for (CheckSpec& check : definitions.checks) {
    const std::string id = check.id.empty() ? check.name : check.id;
    keep_state(id, check);
    agent_.register_check(std::move(check), {}).then(log_failure("cannot register the check " + id));
  }
  // A TTL check has its output from whoever reported last.
  for (const CheckPtr& check : kept) {
    agent_
        .update_check(std::string(check->check_id), std::string(check->status), std::string(check->output),
                      {})
        .then([](const Result<Unit>&) {});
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
