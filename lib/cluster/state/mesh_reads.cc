#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/cluster/state/ca.h"
#include "lib/cluster/state/config_entries.h"
#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/peerings.h"
#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/virtual_ips.h"
#include "lib/model/config/central_config.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/field_checks.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"

namespace discovery::state {
namespace {

using model::ConfigEntryPtr;
using model::Part;
using model::checks::kAnyName;

/// Some answers have little to do with the entries that moved, but all of them are told at this index.
Evaluation about_config(model::Value value) {
  Evaluation result{std::move(value), {0, IndexRule::kConfig}, {}};
  return result;
}

model::Intentions intentions_about(const Snapshot& snapshot, bool by_source, const std::string& name) {
  model::Intentions found;
  for (const ConfigEntryPtr& entry : config_entries_of(snapshot, model::kServiceIntentions)) {
    const auto speaks_of = [&](std::string_view own) { return own == name || own == kAnyName; };
    if (!by_source && !speaks_of(entry->name)) continue;
    for (model::IntentionPtr& intention : intentions_of(*entry)) {
      if (!by_source || (speaks_of(intention->source) && intention->source_peer.empty()))
        found.push_back(std::move(intention));
    }
  }
  sort_by_precedence(found);
  return found;
}

/// Beside each local source that matches, Consul lists the peers' sources of the same name and destination.
void add_peer_namesakes(const Snapshot& snapshot, model::Intentions& found) {
  for (const model::IntentionPtr& local : model::Intentions(found)) {
    for (model::IntentionPtr& other :
         intentions_of(*find_config_entry(snapshot, model::kServiceIntentions, local->destination))) {
      if (!other->source_peer.empty() && other->source == local->source) found.push_back(std::move(other));
    }
  }
  sort_by_precedence(found);
}

/// Whether service-defaults say that the name stands for something outside of the mesh.
bool is_destination(const Snapshot& snapshot, const std::string& name) {
  const ConfigEntryPtr defaults = find_config_entry(snapshot, model::kServiceDefaults, name);
  return defaults && defaults->root().has("Destination");
}

/// With an instance it is a service all the same.
bool is_only_destination(const Snapshot& snapshot, const std::string& name) {
  return is_destination(snapshot, name) && !snapshot.table<InstanceTable>().any(table_key({name, ""}));
}

/// The names that can be called in the mesh: of plain services, and all that have a virtual address.
std::set<std::string> callable_names(const Snapshot& snapshot) {
  std::set<std::string> names;
  snapshot.table<ServiceTable>().scan("", [&](const ServiceTable::Leaf& leaf) {
    if (leaf.value()->kind.empty()) names.insert(leaf.value()->name.str());
  });
  snapshot.table<VirtualAddressTable>().scan(
      "", [&](const VirtualAddressTable::Leaf& leaf) { names.insert(leaf.value().service); });
  names.erase(std::string(model::kConsulService));
  return names;
}

/// All that came without an ID share the empty one, so that only the first of them is shown, as Consul does.
Evaluation read_behind_gateway(const std::string& gateway, const Snapshot& snapshot) {
  Evaluation result = read(model::ListGatewayServices{gateway}, snapshot);
  model::Intentions found;
  std::set<std::string> seen;
  for (const model::GatewayServicePtr& row : std::get<model::GatewayServices>(result.value)) {
    result.index.rows |= IndexRule::kConfig;
    for (model::IntentionPtr& one : intentions_about(snapshot, false, row->service)) {
      if (seen.insert(one->id).second) found.push_back(std::move(one));
    }
  }
  result.value = std::move(found);
  result.touched.add(Topic::kConfig, config_subject(model::kServiceIntentions));
  return result;
}

}  // namespace

Evaluation read(const model::GetConfigEntry& query, const Snapshot& snapshot) {
  Evaluation result = about_config(model::ConfigEntries{});
  if (ConfigEntryPtr entry = find_config_entry(snapshot, query.kind, query.name))
    std::get<model::ConfigEntries>(result.value).push_back(std::move(entry));
  result.touched.add(Topic::kConfig, config_subject(query.kind, query.name));
  return result;
}

Evaluation read(const model::ListConfigEntries& query, const Snapshot& snapshot) {
  Evaluation result = about_config(config_entries_of(snapshot, query.kind));
  result.touched.add(Topic::kConfig, query.kind.empty() ? std::string() : config_subject(query.kind));
  return result;
}

Evaluation read(const model::CompileChain& query, const Snapshot& snapshot) {
  Evaluation result = about_config(model::DiscoveryChains{});
  const model::AuthorityPtr authority = find_authority(snapshot);
  const model::ChainRequest request{
      query.service,  query.datacenter,   authority ? authority->trust_domain() : "",
      query.protocol, query.mesh_gateway, query.connect_timeout};
  // What an entry says may bring in another one: each that was looked for counts, there or not.
  const auto find = [&](std::string_view kind, std::string_view name) {
    result.touched.add(Topic::kConfig, config_subject(kind, name));
    return find_config_entry(snapshot, kind, name);
  };
  auto chain = model::compile_chain(request, find);
  if (!chain.ok()) return result;
  if (const VirtualAddress* const own = find_virtual_address(snapshot, query.service)) {
    chain->has_virtual_address = true;
    chain->virtual_addresses = {to_address(own->number)};
    chain->manual_addresses = own->manual;
  }
  result.touched.add(Topic::kVirtualAddress, lower(query.service));
  result.touched.add(Topic::kAuthority);
  std::get<model::DiscoveryChains>(result.value)
      .push_back(std::make_shared<const model::DiscoveryChain>(*std::move(chain)));
  return result;
}

Evaluation read(const model::ListIntentions& query, const Snapshot& snapshot) {
  if (!query.gateway.empty()) return read_behind_gateway(query.gateway, snapshot);
  Evaluation result = about_config(model::Intentions{});
  auto& found = std::get<model::Intentions>(result.value);
  result.touched.add(Topic::kConfig, config_subject(model::kServiceIntentions));
  for (const ConfigEntryPtr& entry : config_entries_of(snapshot, model::kServiceIntentions)) {
    for (model::IntentionPtr& one : intentions_of(*entry)) {
      const bool by_id = query.id.empty() || one->id == query.id;
      const bool by_names = query.destination.empty() ||
                            (one->source == query.source && one->source_peer == query.source_peer &&
                             one->destination == query.destination);
      if (by_id && by_names) found.push_back(std::move(one));
    }
  }
  sort_by_precedence(found);
  return result;
}

Evaluation read(const model::MatchIntentions& query, const Snapshot& snapshot) {
  Evaluation result = about_config(model::IntentionLists{});
  for (const std::string& name : query.names) {
    model::Intentions found = intentions_about(snapshot, query.by_source, name);
    if (query.by_source) add_peer_namesakes(snapshot, found);
    // Consul keeps those towards destinations apart.
    std::erase_if(found, [&](const model::IntentionPtr& one) {
      if (!query.by_source || !is_destination(snapshot, one->destination)) return false;
      result.index.rows |= IndexRule::kServices;
      return is_only_destination(snapshot, one->destination);
    });
    std::get<model::IntentionLists>(result.value).emplace_back(name, std::move(found));
  }
  result.touched.add(Topic::kConfig, config_subject(model::kServiceIntentions));
  if (query.by_source) {
    result.touched.add(Topic::kConfig, config_subject(model::kServiceDefaults));
    result.touched.add(Topic::kServices);
  }
  return result;
}

Evaluation read(const model::ListUpstreams& query, const Snapshot& snapshot) {
  using Among = model::ListUpstreams::Among;
  Evaluation result{model::Names{}, {}, {}};
  if (query.among == Among::kImported) return result;
  result.index.rows = IndexRule::kServices | IndexRule::kConfig;
  result.touched.add(Topic::kServices);
  result.touched.add(Topic::kConfig);

  const bool outside = query.among == Among::kDestinations;
  std::set<std::string> names;
  if (outside) {
    for (const ConfigEntryPtr& entry : config_entries_of(snapshot, model::kServiceDefaults)) {
      if (is_destination(snapshot, entry->name)) names.insert(entry->name);
    }
  } else {
    names = callable_names(snapshot);
  }
  model::Intentions about = intentions_about(snapshot, true, query.service);
  std::erase_if(about, [&](const model::IntentionPtr& one) {
    return one->destination != kAnyName && is_only_destination(snapshot, one->destination) != outside;
  });
  for (const std::string& name : names) {
    // Where permissions decide, some requests may pass.
    const model::Intention* const decisive = model::find_decisive_towards(about, name);
    const bool allowed = decisive == nullptr ? query.default_allow : decisive->action != model::kDeny;
    if (allowed && name != query.service) std::get<model::Names>(result.value).push_back(name);
  }
  return result;
}

Evaluation read(const model::ListGatewayServices& query, const Snapshot& snapshot) {
  Evaluation result{model::GatewayServices{}, {0, IndexRule::kGateways}, {}};
  result.touched.add(Topic::kGateway, lower(query.gateway));
  if (query.gateway.empty()) return result;
  for (model::GatewayServicePtr& row : rows_of_gateway(snapshot, query.gateway)) {
    if (row->from_wildcard && row->gateway_kind == model::kIngressGateway) {
      // Of all that `*` stands for, only what speaks as the listener does is shown.
      result.index.rows |= IndexRule::kConfig;
      if (protocol_of(snapshot, row->service) != row->protocol) continue;
    }
    if (row->service != kAnyName) std::get<model::GatewayServices>(result.value).push_back(std::move(row));
  }
  return result;
}

Evaluation read(const model::ListGatewayInstances& query, const Snapshot& snapshot) {
  Evaluation result = read(model::ListGatewayServices{query.gateway}, snapshot);
  model::GatewayInstances found;
  for (const model::GatewayServicePtr& row : std::get<model::GatewayServices>(result.value)) {
    model::ListServiceHealth health;
    health.service = row->service;
    Evaluation instances = *evaluate(health, snapshot);
    result.index.fixed = std::max(result.index.fixed, instances.index.resolve(snapshot));
    found.push_back({row, std::get<model::CheckServiceNodes>(std::move(instances.value))});
  }
  result.value = std::move(found);
  for (const Topic topic : {Topic::kNodes, Topic::kServices, Topic::kChecks}) result.touched.add(topic);
  return result;
}

Evaluation read(const model::GetVirtualAddress& query, const Snapshot& snapshot) {
  Evaluation result{model::Names{}, {0, IndexRule::kVirtualAddresses}, {}};
  if (const VirtualAddress* const own = find_virtual_address(snapshot, query.service))
    std::get<model::Names>(result.value).push_back(to_address(own->number));
  result.touched.add(Topic::kVirtualAddress, lower(query.service));
  return result;
}

Evaluation read(const model::ListExportedServices& query, const Snapshot& snapshot) {
  Evaluation result{model::Names{}, {0, IndexRule::kPeerings}, {}};
  result.touched.add(Topic::kPeerings);
  result.touched.add(Topic::kServices);
  result.touched.add(Topic::kConfig, config_subject(model::kExportedServices));
  const model::PeeringPtr peering = find_peering(snapshot, query.peer);
  if (!peering) return result;
  result.index = {peering->index.modify, IndexRule::kConfig};
  const ConfigEntryPtr entry = find_config_entry(snapshot, model::kExportedServices, "default");
  if (!entry) return result;
  std::set<std::string> names;
  for (const Part& service : entry->root().records("Services")) {
    const std::vector<Part> consumers = service.records("Consumers");
    if (std::none_of(consumers.begin(), consumers.end(),
                     [&](const Part& consumer) { return consumer.text("Peer") == peering->name; }))
      continue;
    if (service.text("Name") != kAnyName) {
      names.emplace(service.text("Name"));
      continue;
    }
    result.index.rows |= IndexRule::kServices;
    snapshot.table<ServiceTable>().scan("", [&](const ServiceTable::Leaf& leaf) {
      if (leaf.value()->kind.empty()) names.insert(leaf.value()->name.str());
    });
  }
  names.erase(std::string(model::kConsulService));
  result.value = model::Names(names.begin(), names.end());
  return result;
}

void merge_central_config(Evaluation& evaluation, const Snapshot& snapshot) {
  const auto find = [&](std::string_view kind, std::string_view name) {
    evaluation.touched.add(Topic::kConfig, config_subject(kind, name));
    return find_config_entry(snapshot, kind, name);
  };
  bool any = false;
  const auto merge = [&](model::ServicePtr& service) {
    if (!model::takes_central_config(*service)) return false;
    service = model::merge_central_config(*service, find);
    return any = true;
  };
  if (auto* instances = std::get_if<model::ServiceNodes>(&evaluation.value)) {
    for (model::ServiceNode& row : *instances) {
      if (!merge(row.service)) continue;
      auto node = std::make_shared<model::Node>();  // Consul's own shows no more of it here
      node->name = row.node->name;
      row.node = std::move(node);
    }
  } else if (auto* healthy = std::get_if<model::CheckServiceNodes>(&evaluation.value)) {
    for (model::CheckServiceNode& row : *healthy) merge(row.service);
  } else if (auto* node = std::get_if<model::NodeServices>(&evaluation.value)) {
    for (model::ServicePtr& service : node->services) merge(service);
  }
  if (any) evaluation.index.fixed = std::max(evaluation.index.fixed, snapshot.index(kConfigRow));
}

// --- topology ----------------------------------------------------------------------------------------------

namespace {

using model::IntentionDecision;
using model::Neighbours;
using model::Part;

constexpr std::string_view kRegistration = "proxy-registration";
constexpr std::array kRoutingKinds{model::kServiceRouter, model::kServiceSplitter, model::kServiceResolver};

class TopologyReader {
 public:
  TopologyReader(const model::GetTopology& query, const Snapshot& snapshot)
      : query_(query), snapshot_(snapshot) {}

  model::Topology read() {
    read_catalog();
    model::Topology topology;
    topology.protocol = protocol();
    if (query_.kind.empty()) {
      const model::CheckServiceNodes proxies = instances_of(query_.service, model::ServiceRole::kConnect);
      const auto transparent = std::count_if(proxies.begin(), proxies.end(), is_transparent);
      topology.is_transparent = !proxies.empty() && transparent == std::ssize(proxies);
      meets_anybody_ = transparent > 0 || std::any_of(proxies.begin(), proxies.end(), is_native);
    }
    topology.upstreams = upstreams();
    topology.downstreams = downstreams();
    return topology;
  }

 private:
  static bool is_transparent(const model::CheckServiceNode& row) {
    return row.service->proxy && row.service->proxy->mode == "transparent";
  }
  static bool is_native(const model::CheckServiceNode& row) { return row.service->connect.native; }
  /// Of a proxy: what it speaks for.
  static std::string stands_for(const model::CheckServiceNode& row) {
    const model::ServiceInstance& service = *row.service;
    return service.kind == model::kConnectProxy && service.proxy ? service.proxy->destination_service_name
                                                                 : service.name.str();
  }

  /// Who says that it calls whom, and which names there are.
  void read_catalog() {
    snapshot_.table<ServiceTable>().scan("", [&](const ServiceTable::Leaf& leaf) {
      const model::ServiceInstance& service = *leaf.value();
      if (service.kind.empty() && service.name != model::kConsulService) services_.insert(service.name.str());
      if (service.kind == model::kIngressGateway) ingresses_.insert(service.name.str());
      if (service.kind != model::kConnectProxy || !service.proxy) return;
      for (const model::Upstream& upstream : service.proxy->upstreams) {
        if (upstream.destination_type != "prepared_query")
          calls_.emplace_back(service.proxy->destination_service_name, upstream.destination_name);
      }
    });
    for (const model::GatewayServicePtr& row : rows_of_gateway(snapshot_, {})) {
      if (row->gateway_kind == model::kIngressGateway && row->service != kAnyName)
        calls_.emplace_back(row->gateway, row->service);
    }
    for (const auto& entry : config_entries_of(snapshot_, model::kBoundApiGateway)) {
      const hcl::Value* const services = entry->root().find("Services");
      if (services == nullptr || services->as_object() == nullptr) continue;
      for (const hcl::Member& service : *services->as_object()) bound_.emplace_back(entry->name, service.key);
    }
  }

  /// A gateway speaks HTTP if all its listeners do.
  std::string protocol() const {
    if (query_.kind.empty()) return protocol_of(snapshot_, query_.service);
    const auto entry = find_config_entry(snapshot_, query_.kind, query_.service);
    if (!entry) return {};
    const std::vector<Part> listeners = entry->root().records("Listeners");
    const bool all_http = !listeners.empty() &&
                          std::all_of(listeners.begin(), listeners.end(),
                                      [](auto& one) { return model::is_http_like(one.text("Protocol")); });
    return all_http ? "http" : "tcp";
  }

  model::CheckServiceNodes instances_of(const std::string& service, model::ServiceRole role) const {
    model::ListServiceHealth query;
    query.service = service;
    query.role = role;
    return std::get<model::CheckServiceNodes>(evaluate(query, snapshot_)->value);
  }

  /// Whether intentions allow it; `about` are those of this service, and the other one is their source or
  /// their destination.
  IntentionDecision decide(const model::Intentions& about, const std::string& other, bool is_source,
                           bool allow_permissions) const {
    IntentionDecision decision{.allowed = query_.default_allow, .default_allow = query_.default_allow};
    const model::Intention* const decisive =
        is_source ? model::find_decisive(about, other) : model::find_decisive_towards(about, other);
    if (decisive == nullptr) return decision;
    decision.has_permissions = decisive->action.empty();
    decision.allowed = decision.has_permissions ? allow_permissions : decisive->action == model::kAllow;
    if (const auto* source = decisive->meta.find("external-source")) decision.external_source = source->str();
    decision.has_exact = decisive->source != "*" && decisive->destination != "*";
    return decision;
  }

  model::Intentions intentions(bool by_source) const {
    const auto found = evaluate(model::MatchIntentions{by_source, {query_.service}}, snapshot_);
    return std::get<model::IntentionLists>(found->value).front().second;
  }

  /// Adds those that may speak to it, though nobody has said that they do.
  void add_allowed(Neighbours& neighbours, const std::set<std::string>& names, const model::Intentions& about,
                   bool is_source) const {
    for (const std::string& name : names) {
      const IntentionDecision decision = decide(about, name, is_source, true);
      if (!decision.allowed || name == query_.service) continue;
      const std::string_view source = decision.has_exact       ? "specific-intention"
                                      : decision.default_allow ? "default-allow"
                                                               : "wildcard-intention";
      neighbours.by_name.try_emplace(name, model::Neighbour{std::string(source)});
    }
  }

  /// Fills in what is decided of each, and the instances.
  void complete(Neighbours& neighbours, const model::Intentions& about, bool is_source) const {
    std::set<std::pair<std::string, std::string>> seen;
    for (auto& [name, neighbour] : neighbours.by_name) {
      neighbour.intention = decide(about, name, is_source, false);
      for (const auto role : {model::ServiceRole::kPlain, model::ServiceRole::kConnect}) {
        for (model::CheckServiceNode& row : instances_of(name, role)) {
          if (seen.emplace(row.node->name.str(), row.service->id.str()).second)
            neighbours.instances.push_back(std::move(row));
        }
      }
    }
  }

  static bool is_registered(const Neighbours& neighbours, const model::CheckServiceNode& row) {
    const auto found = neighbours.by_name.find(stands_for(row));
    return found != neighbours.by_name.end() && found->second.source == kRegistration;
  }

  Neighbours upstreams() const {
    Neighbours found;
    for (const auto& [caller, called] : calls_) {
      if (lower(caller) == lower(query_.service)) found.by_name[called].source = kRegistration;
    }
    for (const auto& [gateway, service] : bound_) {
      if (query_.kind == model::kApiGateway && gateway == query_.service)
        found.by_name[service].source = kRegistration;
    }
    const model::Intentions about = intentions(true);
    if (meets_anybody_) add_allowed(found, callable_names(snapshot_), about, false);
    complete(found, about, false);
    std::erase_if(found.instances,
                  [&](const auto& row) { return !meets_anybody_ && !is_registered(found, row); });
    std::set<std::string> with_instances;
    for (const auto& row : found.instances) with_instances.insert(row.service->name.str());
    for (auto& [name, neighbour] : found.by_name) {
      if (!with_instances.contains(name) && leads_on(name)) neighbour.source = model::kRoutingSource;
    }
    return found;
  }

  bool leads_on(const std::string& name) const {
    return std::any_of(kRoutingKinds.begin(), kRoutingKinds.end(), [&](std::string_view kind) {
      return find_config_entry(snapshot_, kind, name) != nullptr;
    });
  }

  /// The names whose chains lead to the service, its own among them.
  std::set<std::string> names_that_lead_here() const {
    std::set<std::string> candidates{query_.service};
    for (const std::string_view kind : kRoutingKinds) {
      for (const auto& entry : config_entries_of(snapshot_, kind)) candidates.insert(entry->name);
    }
    std::set<std::string> found;
    for (const std::string& name : candidates) {
      const auto compiled =
          evaluate(model::CompileChain{.service = name, .datacenter = query_.datacenter}, snapshot_);
      for (const auto& chain : std::get<model::DiscoveryChains>(compiled->value)) {
        const bool leads_here =
            std::any_of(chain->targets.begin(), chain->targets.end(),
                        [&](const auto& target) { return target.second.service == query_.service; });
        if (leads_here) found.insert(lower(name));
      }
    }
    return found;
  }

  Neighbours downstreams() const {
    Neighbours found;
    const std::set<std::string> names = names_that_lead_here();
    for (const auto& [caller, called] : calls_) {
      if (names.contains(lower(called))) found.by_name[caller].source = kRegistration;
    }
    for (const auto& [gateway, service] : bound_) {
      if (lower(service) == lower(query_.service)) found.by_name[gateway].source = kRegistration;
    }
    const model::Intentions about = intentions(false);
    std::set<std::string> callers = services_;
    callers.insert(ingresses_.begin(), ingresses_.end());
    add_allowed(found, callers, about, true);
    complete(found, about, true);
    // Only who takes any connection into the mesh speaks to services that it has not named.
    std::set<std::string> free;
    for (const auto& row : found.instances) {
      if (is_transparent(row) || is_native(row)) free.insert(stands_for(row));
    }
    std::erase_if(found.instances, [&](const auto& row) {
      return !is_registered(found, row) && !free.contains(stands_for(row));
    });
    return found;
  }

  const model::GetTopology& query_;
  const Snapshot& snapshot_;
  bool meets_anybody_ = false;  ///< its proxies, or it itself, can reach services that it has not named
  std::set<std::string> services_;
  std::set<std::string> ingresses_;
  std::vector<std::pair<std::string, std::string>> calls_;  ///< who is registered to call whom
  std::vector<std::pair<std::string, std::string>> bound_;  ///< API gateways and what their routes lead to
};

}  // namespace

Evaluation read(const model::GetTopology& query, const Snapshot& snapshot) {
  auto topology = std::make_shared<const model::Topology>(TopologyReader(query, snapshot).read());
  Evaluation result{model::Topologies{std::move(topology)},
                    {0, IndexRule::kNodes | IndexRule::kServices | IndexRule::kChecks | IndexRule::kConfig},
                    {}};
  for (const Topic topic : {Topic::kNodes, Topic::kServices, Topic::kChecks, Topic::kConfig})
    result.touched.add(topic);
  return result;
}

}  // namespace discovery::state
