#include "lib/model/config/config_entry.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/codec/record_reader.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/config/config_checks.h"

namespace discovery::model {
namespace {

/// What is no field of an entry, but comes with it.
constexpr std::string_view kCreateIndex = "CreateIndex";
constexpr std::string_view kModifyIndex = "ModifyIndex";
constexpr std::string_view kHash = "Hash";

/// The member of an object that is called exactly so; the last one of them.
std::optional<codec::Value> find_member(codec::Value object, std::string_view wanted) {
  std::optional<codec::Value> found;
  codec::Value name = object.first();
  for (std::size_t left = object.size(); left > 0; --left, name = name.next().next()) {
    if (name.text() == wanted) found = name.next();
  }
  return found;
}

std::uint64_t number_in(codec::Value object, std::string_view name) {
  const auto value = find_member(object, name);
  return value && value->is_number() ? value->to_unsigned().value_or(0) : 0;
}

/// Fills an entry, and leaves out of `unknown` what is none.
Status fill(ConfigEntry& entry, codec::Value body, std::vector<std::string>& unknown,
            bool ignore_empty = false) {
  std::vector<std::string> other;
  Result<hcl::Value> content = read_content(body, *entry.kind->shape, other, ignore_empty);
  if (!content.ok()) return content.status();
  for (std::string& name : other) {
    if (name != kCreateIndex && name != kModifyIndex && name != kHash) unknown.push_back(std::move(name));
  }
  entry.content = *std::move(content);
  entry.index = {number_in(body, kCreateIndex), number_in(body, kModifyIndex)};
  entry.edit().set("Kind", std::string(entry.kind->name));
  const bool has_name = entry.kind->shape->find("Name") != nullptr;
  if (has_name) entry.name = entry.root().text("Name");
  if (entry.name.empty()) {
    entry.name = entry.kind->only_name;
    if (has_name) entry.edit().set("Name", entry.name);
  }
  return {};
}

/// What Consul says of a name that an entry does not have.
std::string refuse_name(const std::string& name) {
  std::string message = "invalid config key " + base::go_quote(name);
  if (base::to_lower(name).ends_with("namespace")) message += ", namespaces are a consul enterprise feature";
  return message;
}

/// The right to register some service, whichever it is.
Status require_any_service(const acl::Identity& who) {
  return who.rights->allows_any(acl::Resource::kService, acl::Access::kWrite)
             ? Status()
             : who.denied(acl::Resource::kService, acl::Access::kWrite, "any service");
}

}  // namespace

Status may_read(const acl::Identity& who, const ConfigKind& kind, std::string_view name) {
  switch (kind.access) {
    case ConfigAccess::kMesh:
      return who.require(acl::Resource::kMesh, acl::Access::kRead);
    case ConfigAccess::kOpen:
      return {};
    case ConfigAccess::kService:
    case ConfigAccess::kGateway:
      return who.require(acl::Resource::kService, acl::Access::kRead, name);
    case ConfigAccess::kIntentions:
      return who.require(acl::Resource::kIntention, acl::Access::kRead, name);
    case ConfigAccess::kAnyService:
      break;
  }
  return require_any_service(who);
}

Status may_write(const acl::Identity& who, const ConfigKind& kind, std::string_view name) {
  if (kind.name == kBoundApiGateway) return acl::permission_denied();  // servers make them
  if (kind.access == ConfigAccess::kService)
    return who.require(acl::Resource::kService, acl::Access::kWrite, name);
  if (kind.access == ConfigAccess::kIntentions)
    return who.require(acl::Resource::kIntention, acl::Access::kWrite, name);
  return who.require(acl::Resource::kMesh, acl::Access::kWrite);
}

Result<ConfigEntry> read_config_entry(codec::Value body) {
  if (body.kind() != codec::Kind::kObject && body.kind() != codec::Kind::kNull) {
    const std::string_view kind = body.is_number()                      ? "float64"
                                  : body.kind() == codec::Kind::kArray  ? "slice"
                                  : body.kind() == codec::Kind::kString ? "string"
                                                                        : "bool";
    return invalid_argument("'' expected a map, got '" + std::string(kind) + "'");
  }
  std::optional<codec::Value> kind;
  if (body.kind() == codec::Kind::kObject) {
    kind = find_member(body, "Kind");
    if (!kind) kind = find_member(body, "kind");
  }
  if (!kind) return invalid_argument("Payload does not contain a kind/Kind key at the top level");
  if (kind->kind() != codec::Kind::kString) return invalid_argument("Kind value in payload is not a string");
  ConfigEntry entry;
  entry.kind = find_config_kind(kind->text());
  if (entry.kind == nullptr) return invalid_argument(unknown_config_kind(kind->text()));
  std::vector<std::string> unknown;
  if (Status status = fill(entry, body, unknown); !status.ok()) return status;
  if (unknown.empty()) return entry;
  std::transform(unknown.begin(), unknown.end(), unknown.begin(), refuse_name);
  return invalid_argument(base::join_errors(unknown));
}

std::string unknown_config_kind(std::string_view name) {
  std::string message = "invalid config entry kind: " + std::string(name);
  if (name == "file-system-certificate")
    message += " (a kind of Consul 1.19, which is not supported; use inline-certificate)";
  return message;
}

ConfigEntry make_config_entry(const ConfigKind& kind, std::string name) {
  ConfigEntry entry;
  entry.kind = &kind;
  entry.name = std::move(name);
  entry.edit().set("Kind", std::string(kind.name));
  if (kind.shape->find("Name") != nullptr) entry.edit().set("Name", entry.name);
  return entry;
}

Result<ConfigEntryPtr> parse_config_entry(std::string_view json) {
  auto tree = codec::parse_json(json);
  if (!tree.ok()) return tree.status();
  Result<ConfigEntry> entry = read_config_entry(tree->root());
  if (!entry.ok()) return entry.status();
  if (Status status = entry->kind->check(*entry); !status.ok()) return status;
  return ConfigEntryPtr(std::make_shared<const ConfigEntry>(*std::move(entry)));
}

Result<ConfigEntry> restore_config_entry(std::string_view kind, codec::Value body,
                                         std::vector<std::string>& unknown) {
  ConfigEntry entry;
  entry.kind = find_config_kind(kind);
  if (entry.kind == nullptr || body.kind() != codec::Kind::kObject)
    return Status(Code::kDataLoss, "a configuration entry of the unknown kind " + base::go_quote(kind));
  if (Status status = fill(entry, body, unknown, /*ignore_empty=*/true); !status.ok())
    return Status(Code::kDataLoss, std::string(status.message()));
  // Consul's servers keep there what `Config` says, and work it out anew when they apply the entry.
  if (kind == kProxyDefaults) std::erase(unknown, "Protocol");
  if (kind == kBoundApiGateway && !entry.root().has("Services"))  // they show none as an empty map
    entry.edit().set("Services", hcl::Value(hcl::Value::Object()));
  entry.hash = number_in(body, kHash);  // other servers make others, and all must show the same
  return entry;
}

std::string default_protocol(const ConfigEntry& proxy_defaults) {
  const hcl::Value* const config = proxy_defaults.root().find("Config");
  const hcl::Value* const protocol = config == nullptr ? nullptr : config->find("protocol");
  return protocol == nullptr || protocol->as_string() == nullptr ? std::string()
                                                                 : base::to_lower(*protocol->as_string());
}

// --- central config ----------------------------------------------------------------------------------------

namespace {

constexpr std::string_view kMeshGateway = "mesh_gateway";
constexpr std::string_view kProtocol = "protocol";
constexpr std::string_view kTransparent = "transparent";

/// What a proxy is told beside its own fields, by name.
using Config = std::map<std::string, hcl::Value, std::less<>>;
/// A service, and whose cluster it is in; empty: this one.
using UpstreamName = std::pair<std::string, std::string>;

Config to_config(const hcl::Value* object) {
  Config config;
  if (object == nullptr || object->as_object() == nullptr) return config;
  for (const hcl::Member& member : *object->as_object()) config.insert_or_assign(member.key, member.value);
  return config;
}

Config to_config(const codec::Opaque& json) {
  if (json.json.empty()) return {};
  const Result<hcl::Value> value = hcl::parse_json(json.json);
  return value.ok() ? to_config(&*value) : Config();
}

codec::Opaque to_opaque(const Config& config) {
  if (config.empty()) return {};
  hcl::Value::Object object;
  for (const auto& [name, value] : config) object.push_back({name, value});
  return {hcl::to_json(hcl::Value(hcl::Value::Data(std::move(object))))};
}

template <class Record>
hcl::Value value_of(const Record& record) {
  return *hcl::parse_json(codec::to_json(record));
}
template <class Record>
Record to_record(const Part& part) {
  Record record{};
  // What an entry holds was checked; what the record does not have, it cannot show.
  if (part) (void)codec::from_json(codec::to_json(part), record, {.ignore_unknown_fields = true});
  return record;
}

bool says_nothing(const hcl::Value& value) {
  switch (value.kind()) {
    case hcl::Value::Kind::kNull:
      return true;
    case hcl::Value::Kind::kBool:
      return !*value.as_bool();
    case hcl::Value::Kind::kInt:
      return *value.as_int() == 0;
    case hcl::Value::Kind::kDouble:
      return *value.as_double() == 0;
    case hcl::Value::Kind::kString:
      return value.as_string()->empty();
    case hcl::Value::Kind::kList:
      return value.as_list()->empty();
    case hcl::Value::Kind::kObject:
      break;
  }
  return value.as_object()->empty();
}

/// Takes from `others` what `own` does not say.
void fill_in(Config& own, const Config& others) {
  for (const auto& [name, value] : others) {
    hcl::Value& mine = own[name];
    if (says_nothing(mine)) {
      mine = value;
    } else if (mine.as_object() != nullptr && value.as_object() != nullptr) {
      Config merged = to_config(&mine);
      fill_in(merged, to_config(&value));
      hcl::Value::Object object;
      for (auto& [key, member] : merged) object.push_back({key, std::move(member)});
      mine = hcl::Value(hcl::Value::Data(std::move(object)));
    }
  }
}

void overwrite(Config& own, const Config& others) {
  for (const auto& [name, value] : others) {
    if (!says_nothing(value)) own.insert_or_assign(name, value);
  }
}

/// What is said of the ways to a service, as a proxy is told it.
void overwrite(Config& own, const Part& upstream) {
  constexpr std::pair<std::string_view, std::string_view> kTold[] = {
      {"EnvoyListenerJSON", "envoy_listener_json"},
      {"EnvoyClusterJSON", "envoy_cluster_json"},
      {"Protocol", kProtocol},
      {"ConnectTimeoutMs", "connect_timeout_ms"},
      {"BalanceOutboundConnections", "balance_outbound_connections"}};
  for (const auto& [field, name] : kTold) {
    if (const hcl::Value* const value = upstream.find(field)) own.insert_or_assign(std::string(name), *value);
  }
  if (const Part limits = upstream.record("Limits")) own.insert_or_assign("limits", value_of(limits));
  if (const Part health = upstream.record("PassiveHealthCheck"))
    own.insert_or_assign("passive_health_check", value_of(health));
  if (const Part gateway = upstream.record("MeshGateway"); gateway && gateway.has("Mode"))
    own.insert_or_assign(std::string(kMeshGateway), value_of(gateway));
}

std::string gateway_mode(const Config& config) {
  const auto found = config.find(kMeshGateway);
  const hcl::Value* const mode = found == config.end() ? nullptr : found->second.find("Mode");
  return mode == nullptr || mode->as_string() == nullptr ? std::string() : *mode->as_string();
}

/// What the entries say.
class Central {
 public:
  Central(const ServiceInstance& service, const FindEntry& find) : find_(find) {
    const ConnectProxy nothing;
    const ConnectProxy& proxy = service.proxy ? *service.proxy : nothing;
    const bool sidecar = service.kind == kConnectProxy;
    const std::string name = sidecar ? proxy.destination_service_name : service.name.str();
    if (const ConfigEntryPtr entry = find(kProxyDefaults, "global")) apply_to_all(entry->root());
    const ConfigEntryPtr own = find(kServiceDefaults, name);
    const Part said = own ? own->root() : Part();
    if (said) apply_to_service(said);
    if (!proxy.mesh_gateway.mode.empty())
      registered_gateway_.emplace(kMeshGateway, value_of(proxy.mesh_gateway));
    std::vector<UpstreamName> names;
    for (const Upstream& upstream : proxy.upstreams) {
      if (sidecar && (upstream.destination_type.empty() || upstream.destination_type == "service"))
        names.emplace_back(upstream.destination_peer, upstream.destination_name);
    }
    const bool transparent = proxy.mode == kTransparent || mode == kTransparent;
    if (!names.empty() || transparent) resolve_upstreams(said.record("UpstreamConfig"), std::move(names));
  }

  Config config;
  std::string mode;
  TransparentProxy transparent_proxy;
  MeshGateway mesh_gateway;
  Expose expose;
  AccessLogs access_logs;
  std::vector<EnvoyExtension> extensions;
  std::map<UpstreamName, Config> upstreams;

 private:
  void add_extensions(const Part& entry) {
    for (const Part& extension : entry.records("EnvoyExtensions"))
      extensions.push_back(to_record<EnvoyExtension>(extension));
  }

  void apply_to_all(const Part& entry) {
    config = to_config(entry.find("Config"));
    mode = entry.text("Mode");
    transparent_proxy = to_record<TransparentProxy>(entry.record("TransparentProxy"));
    mesh_gateway = to_record<MeshGateway>(entry.record("MeshGateway"));
    expose = to_record<Expose>(entry.record("Expose"));
    access_logs = to_record<AccessLogs>(entry.record("AccessLogs"));
    add_extensions(entry);
    if (const auto said = config.find(kMeshGateway); said != config.end()) for_any_.insert(*said);
    if (!mesh_gateway.mode.empty())
      for_any_.insert_or_assign(std::string(kMeshGateway), value_of(mesh_gateway));
    if (const auto said = config.find(kProtocol); said != config.end()) protocol_ = said->second;
  }

  void apply_to_service(const Part& entry) {
    constexpr std::pair<std::string_view, std::string_view> kTold[] = {
        {"Protocol", kProtocol},
        {"BalanceInboundConnections", "balance_inbound_connections"},
        {"MaxInboundConnections", "max_inbound_connections"},
        {"LocalConnectTimeoutMs", "local_connect_timeout_ms"},
        {"LocalRequestTimeoutMs", "local_request_timeout_ms"}};
    for (const auto& [field, name] : kTold) {
      if (const hcl::Value* const value = entry.find(field))
        config.insert_or_assign(std::string(name), *value);
    }
    if (entry.has("Mode")) mode = entry.text("Mode");
    auto own_expose = to_record<Expose>(entry.record("Expose"));
    expose.checks |= own_expose.checks;
    if (!own_expose.paths.empty()) expose.paths = std::move(own_expose.paths);
    const auto transparent = to_record<TransparentProxy>(entry.record("TransparentProxy"));
    if (transparent.outbound_listener_port != 0)
      transparent_proxy.outbound_listener_port = transparent.outbound_listener_port;
    transparent_proxy.dialed_directly |= transparent.dialed_directly;
    if (auto gateway = to_record<MeshGateway>(entry.record("MeshGateway")); !gateway.mode.empty()) {
      for_any_.insert_or_assign(std::string(kMeshGateway), value_of(gateway));
      mesh_gateway = std::move(gateway);
    }
    add_extensions(entry);
  }

  /// A more exact word counts more: on one service, on all that the proxy speaks to, on all proxies. What
  /// another service speaks, it says itself.
  void resolve_upstreams(const Part& said, std::vector<UpstreamName> names) {
    std::map<UpstreamName, Part> overrides;
    Part defaults;
    if (said) {
      for (const Part& one : said.records("Overrides")) {
        const UpstreamName name(one.text("Peer"), one.text("Name"));
        overrides.emplace(name, one);
        names.push_back(name);
      }
      defaults = said.record("Defaults");
    }
    if (defaults) overwrite(for_any_, defaults);
    overwrite(for_any_, registered_gateway_);
    for (const UpstreamName& name : names) {
      Config resolved;
      if (!says_nothing(protocol_)) resolved.emplace(kProtocol, protocol_);
      overwrite(resolved, for_any_);
      if (const ConfigEntryPtr other = find_(kServiceDefaults, name.second);
          other && other->root().has("Protocol"))
        resolved.insert_or_assign(std::string(kProtocol),
                                  hcl::Value(std::string(other->root().text("Protocol"))));
      if (!mesh_gateway.mode.empty())
        resolved.insert_or_assign(std::string(kMeshGateway), value_of(mesh_gateway));
      if (defaults) overwrite(resolved, defaults);
      overwrite(resolved, registered_gateway_);
      if (const auto own = overrides.find(name); own != overrides.end()) overwrite(resolved, own->second);
      if (!resolved.empty()) upstreams.emplace(name, std::move(resolved));
    }
    if (!for_any_.empty()) upstreams.emplace(UpstreamName("", checks::kAnyName), for_any_);
  }

  const FindEntry& find_;
  Config for_any_;             ///< about upstreams of which nothing else is said
  Config registered_gateway_;  ///< what the proxy says itself of gateways
  hcl::Value protocol_;        ///< of all services, if they say nothing else
};

/// What is said of an upstream where its proxy says nothing.
void merge(Upstream& upstream, Config central) {
  if (upstream.mesh_gateway.mode.empty()) upstream.mesh_gateway.mode = gateway_mode(central);
  central.erase(std::string(kMeshGateway));  // the former is what counts
  if (!upstream.destination_peer.empty()) central.erase(std::string(kProtocol));
  Config own = to_config(upstream.config);
  fill_in(own, central);
  own.erase(std::string(kMeshGateway));
  upstream.config = to_opaque(own);
}

template <class T>
void fill_in(T& own, const T& other) {
  if (own == T{}) own = other;
}

}  // namespace

bool takes_central_config(const ServiceInstance& service) {
  return service.kind == kConnectProxy || service.kind.view().ends_with("-gateway");
}

ServicePtr merge_central_config(const ServiceInstance& service, const FindEntry& find) {
  const Central central(service, find);
  auto merged = std::make_shared<ServiceInstance>(service);
  auto proxy =
      service.proxy ? std::make_shared<ConnectProxy>(*service.proxy) : std::make_shared<ConnectProxy>();
  Config config = to_config(proxy->config);
  fill_in(config, central.config);
  proxy->config = to_opaque(config);
  proxy->envoy_extensions = central.extensions;
  fill_in(proxy->mode, central.mode);
  fill_in(proxy->mesh_gateway, central.mesh_gateway);
  fill_in(proxy->expose.checks, central.expose.checks);
  fill_in(proxy->expose.paths, central.expose.paths);
  fill_in(proxy->access_logs, central.access_logs);
  fill_in(proxy->transparent_proxy.outbound_listener_port, central.transparent_proxy.outbound_listener_port);
  fill_in(proxy->transparent_proxy.dialed_directly, central.transparent_proxy.dialed_directly);
  std::map<UpstreamName, Config> left = central.upstreams;
  for (Upstream& upstream : proxy->upstreams) {
    if (!upstream.destination_type.empty() && upstream.destination_type != "service") continue;
    const UpstreamName name(upstream.destination_peer, upstream.destination_name);
    const auto found = central.upstreams.find(name);
    if (found != central.upstreams.end()) merge(upstream, found->second);
    left.erase(name);
  }
  // Elsewhere a proxy speaks only to those that it names.
  if (proxy->mode == kTransparent) {
    for (const auto& [name, said] : left) {
      Upstream& added = proxy->upstreams.emplace_back();
      added.destination_namespace = added.destination_partition = "default";
      added.destination_peer = name.first;
      added.destination_name = name.second;
      added.config = to_opaque(said);
      added.mesh_gateway.mode = gateway_mode(said);
      added.centrally_configured = true;
    }
  }
  merged->proxy = std::move(proxy);
  return merged;
}

ConnectProxy central_config(const ServiceInstance& service, const FindEntry& find) {
  Central central(service, find);
  ConnectProxy said;
  said.config = to_opaque(central.config);
  said.mode = std::move(central.mode);
  said.transparent_proxy = central.transparent_proxy;
  said.mesh_gateway = std::move(central.mesh_gateway);
  said.expose = std::move(central.expose);
  said.access_logs = std::move(central.access_logs);
  said.envoy_extensions = std::move(central.extensions);
  for (const auto& [name, config] : central.upstreams) {
    Upstream& upstream = said.upstreams.emplace_back();
    upstream.destination_peer = name.first;
    upstream.destination_name = name.second;
    upstream.config = to_opaque(config);
  }
  return said;
}

}  // namespace discovery::model
