#include "lib/agent/proxycfg/builder.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <set>

#include "lib/agent/proxycfg/peer_builder.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/hcl/hcl.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/config/central_config.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"
#include "lib/net/tls/certificate.h"

namespace discovery::proxycfg {
namespace {

using Need = Reader::Need;
using KeySource = InstanceKey::Source;

hcl::Value parsed(const codec::Opaque& opaque) {
  if (opaque.json.empty()) return {};
  Result<hcl::Value> value = hcl::parse_json(opaque.json);
  return value.ok() ? *std::move(value) : hcl::Value();
}

/// Consul also accepts a number as a string. Consumers report values of other types.
Duration milliseconds_in(const hcl::Value& value) {
  double number = 0;
  if (value.as_int() != nullptr) number = static_cast<double>(*value.as_int());
  if (value.as_double() != nullptr) number = *value.as_double();
  if (const std::string* text = value.as_string())
    std::from_chars(text->data(), text->data() + text->size(), number);
  constexpr double kMax = 1e12;
  return std::chrono::milliseconds(number > 0 ? static_cast<std::int64_t>(std::min(number, kMax)) : 0);
}

model::CompileChain chain_query(const model::Upstream& upstream) {
  model::CompileChain query{upstream.destination_name, upstream.datacenter};
  query.mesh_gateway = upstream.mesh_gateway.mode;
  const hcl::Value config = parsed(upstream.config);
  if (config.as_object() == nullptr) return query;
  for (const hcl::Member& setting : *config.as_object()) {
    std::string key = base::to_lower(setting.key);
    std::erase(key, '_');
    if (key == "protocol" && setting.value.as_string() != nullptr)
      query.protocol = base::to_lower(*setting.value.as_string());
    if (key == "connecttimeoutms") query.connect_timeout = milliseconds_in(setting.value);
  }
  return query;
}

void collect_providers(const hcl::Value* requirement, std::set<std::string>& names) {
  const hcl::Value* const providers = requirement != nullptr ? requirement->find("Providers") : nullptr;
  if (providers == nullptr || providers->as_list() == nullptr) return;
  for (const hcl::Value& provider : *providers->as_list()) {
    const hcl::Value* const name = provider.find("Name");
    if (name != nullptr && name->as_string() != nullptr) names.insert(*name->as_string());
  }
}

std::set<std::string> jwt_providers(const model::Intentions& intentions) {
  std::set<std::string> names;
  for (const model::IntentionPtr& intention : intentions) {
    const hcl::Value jwt = parsed(intention->jwt);
    collect_providers(&jwt, names);
    const hcl::Value permissions = parsed(intention->permissions);
    if (permissions.as_list() == nullptr) continue;
    for (const hcl::Value& permission : *permissions.as_list())
      collect_providers(permission.find("JWT"), names);
  }
  return names;
}

bool serves_tls(const model::Part& ingress) {
  const auto enabled = [](const model::Part& part) { return part.record("TLS").flag("Enabled"); };
  const std::vector<model::Part> listeners = ingress.records("Listeners");
  return enabled(ingress) || std::any_of(listeners.begin(), listeners.end(), enabled);
}

class Builder {
 public:
  Builder(const Registration& registration, const AgentSettings& settings, Reader& reader)
      : settings_(settings),
        reader_(reader),
        config_{.consumer = registration.consumer,
                .service = registration.service,
                .datacenter = settings.datacenter,
                .node_address = settings.node_address,
                .default_allow = settings.default_allow.value_or(false)},
        name_(config_.name()) {}

  Snapshot build() && {
    config_.authority =
        reader_.first<model::Authorities>(model::GetAuthority{}, Need::kRequired, {"CA roots"});
    if (config_.consumer != Consumer::kGrpcClient) add_entry(model::kMesh, "mesh", Need::kRequired);
    if (for_envoy()) add_entry(model::kProxyDefaults, "global", Need::kRequired);
    const std::string_view kind = config_.service->kind.view();
    if (kind == model::kIngressGateway) {
      add_ingress_gateway();
    } else if (kind == model::kApiGateway) {
      add_api_gateway();
    } else if (kind == model::kTerminatingGateway) {
      add_terminating_gateway();
    } else if (kind == kMeshGateway) {
      add_mesh_gateway();
    } else {
      add_sidecar();
    }
    return {std::make_shared<const ProxyConfig>(std::move(config_)), std::move(instances_)};
  }

 private:
  bool for_envoy() const { return config_.consumer == Consumer::kEnvoy; }

  model::ConfigEntryPtr add_entry(std::string_view kind, std::string_view name, Need need) {
    model::ConfigEntryPtr entry = reader_.entry(kind, name, need);
    if (entry) config_.entries.try_emplace({std::string(kind), std::string(name)}, entry);
    return entry;
  }

  /// False if the certificate or the intentions are not available.
  bool add_identity(const std::string& service, Need need) {
    model::LeafPtr leaf = reader_.leaf(service, {}, need);
    const auto matches = reader_.rows<model::IntentionLists>(model::MatchIntentions{false, {service}}, need,
                                                             {"intentions of", service});
    std::vector<PeerTrust> consumers = for_envoy() ? peers_.consumers_of(service) : std::vector<PeerTrust>();
    if (!leaf || !matches) return false;
    Identity& identity = config_.identities[service];
    identity.leaf = std::move(leaf);
    identity.peers = std::move(consumers);
    if (!matches->empty()) identity.intentions = matches->front().second;
    if (!for_envoy()) return true;
    for (const std::string& provider : jwt_providers(identity.intentions))
      add_entry(model::kJwtProvider, provider, Need::kOptional);
    return true;
  }

  InstancesPtr read_instances(const InstanceKey& key) {
    if (key.source == KeySource::kNone) return nullptr;
    if (!key.peer.empty())
      return config_.consumer != Consumer::kGrpcClient ? peers_.add_import(key) : nullptr;
    InstancesPtr list = read_local_instances(key);
    const Reader::State state = reader_.last_state();
    if (state == Reader::State::kStale || state == Reader::State::kUnknown) unreachable_.insert(key);
    return state == Reader::State::kUnknown ? unknown_instances() : list;
  }

  /// Those of this cluster, in any of its datacenters.
  InstancesPtr read_local_instances(const InstanceKey& key) {
    const std::string datacenter = key.datacenter == settings_.datacenter ? std::string() : key.datacenter;
    if (key.source == KeySource::kPreparedQuery) {
      const auto results = reader_.rows<model::QueryExecutions>(
          model::ExecutePreparedQuery{
              .id_or_name = key.service, .connect = true, .agent = settings_.node_name},
          Need::kOptional, {"prepared query", key.service}, datacenter);
      return results && !results->empty() ? InstancesPtr(results, &results->front()->nodes) : nullptr;
    }
    model::ListServiceHealth query;
    if (key.source == KeySource::kMeshGateways) {
      query.role = model::ServiceRole::kAny;
      return reader_.rows<model::CheckServiceNodes>(std::move(query), Need::kOptional,
                                                    {"mesh gateways of", key.datacenter}, datacenter,
                                                    R"(Service.Kind == "mesh-gateway")");
    }
    query.service = key.service;
    if (key.source == KeySource::kMesh) query.role = model::ServiceRole::kConnect;
    return reader_.rows<model::CheckServiceNodes>(std::move(query), Need::kOptional,
                                                  {"instances of", key.service}, datacenter, key.filter);
  }

  InstanceKey add_instances(InstanceKey key) {
    static const InstancesPtr none = std::make_shared<const model::CheckServiceNodes>();
    if (InstancesPtr& list = instances_[key]; !list) {
      list = read_instances(key);
      if (!list) list = none;
    }
    return key;
  }

  /// A peer's instances are its mesh gateways, so every mode but "local" means "remote".
  void add_peer_target(Upstream& upstream, const std::string& id, InstanceKey key, std::string_view mode) {
    upstream.targets[id] = add_instances(std::move(key));
    if (config_.consumer != Consumer::kGrpcClient && mode == "local")
      upstream.gateways[id] = add_instances({KeySource::kMeshGateways, {}, settings_.datacenter});
  }

  void add_targets(Upstream& upstream) {
    const bool direct = config_.consumer == Consumer::kGrpcClient;
    for (const auto& [id, target] : upstream.chain->targets) {
      if (!target.peer.empty()) {
        add_peer_target(upstream, id, {.service = target.service, .peer = target.peer}, target.mesh_gateway);
        continue;
      }
      upstream.targets[id] = add_instances(
          {direct ? KeySource::kPlain : KeySource::kMesh, target.service, target.datacenter, target.filter});
      if (direct || target.datacenter == settings_.datacenter) continue;
      if (target.mesh_gateway != "local" && target.mesh_gateway != "remote") continue;
      upstream.gateways[id] =
          add_instances({KeySource::kMeshGateways,
                         {},
                         target.mesh_gateway == "local" ? settings_.datacenter : target.datacenter});
    }
  }

  bool is_usable(const Upstream& upstream, const std::string& id) const {
    const InstanceKey& key = upstream.targets.at(id);
    const bool only_passing = upstream.chain->targets.at(id).only_passing;
    const auto is_healthy = [&](const model::CheckServiceNode& instance) {
      return std::none_of(instance.checks.begin(), instance.checks.end(), [&](const model::CheckPtr& check) {
        return only_passing ? check->status != model::kPassing : model::is_failing(check->status);
      });
    };
    const model::CheckServiceNodes& list = *instances_.at(key);
    return !unreachable_.contains(key) && std::any_of(list.begin(), list.end(), is_healthy);
  }

  /// A target without a healthy instance fails over to one that has some, even if it has protected instances.
  void prefer_failover(const Upstream& upstream) {
    for (const auto& [name, node] : upstream.chain->nodes) {
      if (node.type != "resolver" || node.failover.empty()) continue;
      std::vector<std::string> ids = node.failover;
      ids.push_back(node.target);
      const auto usable = [&](const std::string& id) { return is_usable(upstream, id); };
      if (std::none_of(ids.begin(), ids.end(), usable)) continue;
      for (const std::string& id : ids) {
        InstancesPtr& list = instances_.at(upstream.targets.at(id));
        if (usable(id) ||
            std::none_of(list->begin(), list->end(), [](const auto& row) { return row.is_protected; }))
          continue;
        std::vector<model::CheckServiceNode> unprotected = list->to_vector();
        for (model::CheckServiceNode& row : unprotected) row.is_protected = false;
        list = std::make_shared<const model::CheckServiceNodes>(std::move(unprotected));
      }
    }
  }

  /// The last known instances of a datacenter that cannot be reached count only while there are no others.
  void drop_lost_targets(Upstream& upstream) {
    std::map<std::string, bool> replaceable;
    for (const auto& [name, node] : upstream.chain->nodes) {
      if (node.type != "resolver") continue;
      std::vector<std::string> ids = node.failover;
      ids.push_back(node.target);
      const bool has_other =
          std::any_of(ids.begin(), ids.end(), [&](const std::string& id) { return is_usable(upstream, id); });
      for (const std::string& id : ids) replaceable.try_emplace(id, true).first->second &= has_other;
    }
    for (const auto& [id, has_other] : replaceable) {
      InstanceKey& key = upstream.targets.at(id);
      if (!has_other || !unreachable_.contains(key) || key.datacenter == settings_.datacenter) continue;
      config_.warnings.insert("datacenter " + base::go_quote(key.datacenter) + " cannot be reached, so " +
                              base::go_quote(upstream.chain->service) + " has failed over");
      key = add_instances({KeySource::kNone});
      upstream.gateways.erase(id);
    }
  }

  void drop_malformed_chain(Upstream& upstream) {
    if (upstream.is_well_formed()) return;
    config_.warnings.insert("the discovery chain of " + base::go_quote(upstream.chain->service) +
                            " is malformed");
    upstream = Upstream{upstream.definition};
  }

  void add_upstream(const model::Upstream& definition) {
    Upstream& upstream = config_.upstreams.emplace_back(Upstream{definition});
    const std::string& name = definition.destination_name;
    if (definition.destination_type == "prepared_query") {
      upstream.targets[""] =
          add_instances({KeySource::kPreparedQuery, name,
                         definition.datacenter.empty() ? settings_.datacenter : definition.datacenter});
      return;
    }
    if (!definition.destination_peer.empty()) {
      const std::string& mode = definition.mesh_gateway.mode;
      return add_peer_target(upstream, "", {.service = name, .peer = definition.destination_peer},
                             mode.empty() ? config_.service->proxy->mesh_gateway.mode : mode);
    }
    upstream.chain = reader_.first<model::DiscoveryChains>(chain_query(definition), Need::kOptional,
                                                           {"discovery chain of", name});
    if (upstream.chain) add_targets(upstream);
    drop_malformed_chain(upstream);
    if (upstream.chain && !unreachable_.empty()) drop_lost_targets(upstream);
    if (upstream.chain) prefer_failover(upstream);
  }

  void add_upstreams(const std::set<std::string>& services) {
    model::Upstream definition;
    for (const std::string& service : services) {
      definition.destination_name = service;
      add_upstream(definition);
    }
  }

  void add_sidecar() {
    const model::ConnectProxy& proxy = *config_.service->proxy;
    if (config_.consumer != Consumer::kGrpcClient) add_identity(name_, Need::kRequired);
    for (const model::Upstream& upstream : proxy.upstreams) {
      if (!upstream.centrally_configured && upstream.destination_name != "*") add_upstream(upstream);
    }
    if (!for_envoy()) return;
    const auto find = [this](std::string_view kind, std::string_view name) {
      return reader_.entry(kind, name, Need::kRequired);
    };
    config_.permissive_mtls = settings_.central_config && model::mutual_tls_mode(name_, find) == "permissive";
    if (proxy.mode == "transparent") add_transparent_upstreams(proxy);
  }

  model::Names allowed_upstreams(model::ListUpstreams::Among among) {
    const auto names = reader_.rows<model::Names>(model::ListUpstreams{name_, among, config_.default_allow},
                                                  Need::kOptional, {"allowed upstreams of", name_});
    return names ? *names : model::Names();
  }

  void add_transparent_upstreams(const model::ConnectProxy& proxy) {
    std::map<model::PeeredService, const model::Upstream*> configured;
    for (const model::Upstream& upstream : proxy.upstreams) {
      if (upstream.destination_type != "prepared_query" && upstream.datacenter.empty())
        configured.try_emplace({upstream.destination_peer, upstream.destination_name}, &upstream);
    }
    const auto add_implicit = [&](const std::string& peer, const std::string& service) {
      auto found = configured.find({peer, service});
      if (found != configured.end() && !found->second->centrally_configured) return;
      if (found == configured.end()) found = configured.find({"", "*"});
      model::Upstream definition;
      definition.mesh_gateway = proxy.mesh_gateway;
      if (found != configured.end()) definition = *found->second;
      definition.destination_name = service;
      definition.destination_peer = peer;
      add_upstream(definition);
    };
    for (const std::string& service : allowed_upstreams(model::ListUpstreams::Among::kServices))
      add_implicit("", service);
    for (const InstanceKey& key : peers_.list_imports()) add_implicit(key.peer, key.service);
    for (const std::string& service : allowed_upstreams(model::ListUpstreams::Among::kDestinations)) {
      const model::ConfigEntryPtr defaults = add_entry(model::kServiceDefaults, service, Need::kOptional);
      if (defaults && defaults->root().has("Destination"))
        config_.destinations[service] = add_instances({KeySource::kMesh, service, settings_.datacenter});
    }
  }

  model::GatewayServices gateway_services() {
    const auto rows = reader_.rows<model::GatewayServices>(model::ListGatewayServices{name_}, Need::kRequired,
                                                           {"services of gateway", name_});
    model::GatewayServices services = rows ? *rows : model::GatewayServices();
    std::erase_if(services, [&](const model::GatewayServicePtr& row) {
      return row->service == "*" || row->gateway_kind != config_.service->kind.view();
    });
    return services;
  }

  void add_ingress_gateway() {
    const model::ConfigEntryPtr entry = add_entry(model::kIngressGateway, name_, Need::kRequired);
    config_.ingress_services = gateway_services();
    if (!reader_.complete()) return;  // the certificate's names are not known yet
    std::set<std::string> services, hosts;
    for (const model::GatewayServicePtr& row : config_.ingress_services) {
      services.insert(row->service);
      for (const std::string& host : row->hosts) hosts.insert(host.substr(0, host.find(':')));
    }
    for (const std::string& domain : settings_.dns_domains) {
      hosts.insert("*.ingress." + domain);
      hosts.insert("*.ingress." + settings_.datacenter + "." + domain);
    }
    if (!entry || !serves_tls(entry->root())) hosts.clear();
    config_.identities[name_].leaf = reader_.leaf(name_, {hosts.begin(), hosts.end()}, Need::kRequired);
    add_upstreams(services);
  }

  void add_certificate(std::string_view kind, std::string_view name) {
    const model::ConfigEntryPtr entry = add_entry(kind, name, Need::kRequired);
    if (!entry || kind != model::kInlineCertificate || config_.certificate_hosts.contains(entry->name))
      return;
    if (auto facts = tls::inspect_certificate(std::string(entry->root().text("Certificate"))))
      config_.certificate_hosts[entry->name] = std::move(facts->hosts);
  }

  /// `owner` is a record with a `JWT` field.
  void add_providers(const model::Part& owner) {
    for (const model::Part& provider : owner.record("JWT").records("Providers"))
      add_entry(model::kJwtProvider, provider.text("Name"), Need::kOptional);
  }

  void add_api_gateway() {
    config_.identities[name_].leaf = reader_.leaf(name_, {}, Need::kRequired);
    if (const model::ConfigEntryPtr gateway = add_entry(model::kApiGateway, name_, Need::kRequired)) {
      for (const model::Part& listener : gateway->root().records("Listeners")) {
        add_providers(listener.record("Default"));
        add_providers(listener.record("Override"));
        // The bound entry lags behind, and a port closes while one of its certificates is missing.
        for (const model::Part& certificate : listener.record("TLS").records("Certificates")) {
          const bool in_files = certificate.text("Kind") == model::kFileSystemCertificate;
          add_certificate(in_files ? model::kFileSystemCertificate : model::kInlineCertificate,
                          certificate.text("Name"));
        }
      }
    }
    const model::ConfigEntryPtr bound = add_entry(model::kBoundApiGateway, name_, Need::kRequired);
    if (!bound) return;
    std::set<std::string> services;
    for (const model::Part& listener : bound->root().records("Listeners")) {
      for (const model::Part& certificate : listener.records("Certificates"))
        add_certificate(certificate.text("Kind"), certificate.text("Name"));
      for (const model::Part& reference : listener.records("Routes")) {
        const model::ConfigEntryPtr route =
            add_entry(reference.text("Kind"), reference.text("Name"), Need::kRequired);
        if (!route) continue;
        const bool is_http = route->kind->name == model::kHttpRoute;
        for (const model::Part& rule :
             is_http ? route->root().records("Rules") : std::vector{route->root()}) {
          if (is_http) add_providers(rule.record("Filters"));
          for (const model::Part& service : rule.records("Services")) {
            services.emplace(service.text("Name"));
            if (is_http) add_providers(service.record("Filters"));
          }
        }
      }
    }
    add_upstreams(services);
  }

  void add_subsets(const std::string& service, KeySource source) {
    auto& subsets = config_.linked_services[service].subsets;
    subsets[""] = add_instances({source, service, settings_.datacenter});
    const model::ConfigEntryPtr resolver = add_entry(model::kServiceResolver, service, Need::kOptional);
    if (!resolver) return;
    for (const auto& [name, subset] : resolver->root().record_map("Subsets"))
      subsets[name] =
          add_instances({source, service, settings_.datacenter, std::string(subset.text("Filter"))});
  }

  /// A service for which the token gets no certificate is left out, so that the others work.
  void add_terminating_gateway() {
    add_entry(model::kTerminatingGateway, name_, Need::kOptional);
    for (const model::GatewayServicePtr& row : gateway_services()) {
      if (!add_identity(row->service, Need::kOptional)) continue;
      const model::ConfigEntryPtr defaults =
          add_entry(model::kServiceDefaults, row->service, Need::kOptional);
      if (reader_.last_state() >= Reader::State::kUnknown) continue;  // its protocol is not known
      config_.linked_services[row->service].link = row;
      if (!defaults || !defaults->root().has("Destination")) add_subsets(row->service, KeySource::kPlain);
    }
  }

  /// Peers reach only the targets in this datacenter.
  void add_export(const std::string& service) {
    Upstream& upstream = config_.upstreams.emplace_back();
    upstream.definition.destination_name = service;
    upstream.chain = reader_.first<model::DiscoveryChains>(chain_query(upstream.definition), Need::kOptional,
                                                           {"discovery chain of", service});
    if (!upstream.chain) return;
    for (const auto& [id, target] : upstream.chain->targets) {
      const bool local = target.datacenter == settings_.datacenter;
      upstream.targets[id] = add_instances(
          local ? InstanceKey{KeySource::kMesh, target.service, target.datacenter, target.filter}
                : InstanceKey{KeySource::kNone});
    }
    drop_malformed_chain(upstream);
    if (!upstream.chain || !model::is_http_like(upstream.chain->protocol)) return;
    if (model::LeafPtr leaf = reader_.mesh_gateway_leaf(name_))
      config_.identities[name_].leaf = std::move(leaf);
  }

  void add_mesh_gateway() {
    peers_.add_gateway();
    for (const auto& [service, consumers] : config_.exports) add_export(service);
    const auto services =
        reader_.rows<model::ServiceTags>(model::ListServices{}, Need::kRequired, {"services"});
    const auto datacenters =
        reader_.rows<model::Names>(model::ListDatacenters{}, Need::kRequired, {"datacenters"});
    if (!services || !datacenters) return;
    for (const auto& [name, tags] : *services) {
      const InstancesPtr instances = read_instances({KeySource::kMesh, name.str(), settings_.datacenter});
      if (instances && !instances->empty()) add_subsets(name.str(), KeySource::kMesh);
    }
    for (const std::string& datacenter : *datacenters) {
      if (datacenter != settings_.datacenter)
        config_.remote_gateways[datacenter] = add_instances({KeySource::kMeshGateways, {}, datacenter});
    }
  }

  const AgentSettings& settings_;
  Reader& reader_;
  ProxyConfig config_;
  const std::string name_;
  std::map<InstanceKey, InstancesPtr> instances_;
  std::set<InstanceKey> unreachable_;  ///< lists that cannot be read now
  PeerBuilder peers_{reader_, config_, instances_};
};

}  // namespace

Snapshot build_snapshot(const Registration& registration, const AgentSettings& settings, Reader& reader) {
  return Builder(registration, settings, reader).build();
}

}  // namespace discovery::proxycfg
