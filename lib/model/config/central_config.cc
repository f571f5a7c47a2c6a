#include "lib/model/config/central_config.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/field_checks.h"

namespace discovery::model {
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
        {"MaxRequestHeadersKB", "max_request_headers_kb"},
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
  std::vector<EnvoyExtension> extensions = central.extensions;
  for (const EnvoyExtension& own : proxy->envoy_extensions) {
    if (own.required && std::find(extensions.begin(), extensions.end(), own) == extensions.end())
      extensions.push_back(own);
  }
  proxy->envoy_extensions = std::move(extensions);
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
