// The upstreams and downstreams of a service.

#include "lib/model/mesh/topology.h"

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/cluster/state/config_entries.h"
#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/mesh_reads.h"
#include "lib/cluster/state/reads.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/field_checks.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/intention.h"

namespace discovery::state {
namespace {

using model::Part;
using model::checks::kAnyName;

using model::IntentionDecision;
using model::Neighbours;

constexpr std::string_view kRegistration = "proxy-registration";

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
        for (const model::CheckServiceNode& row : instances_of(name, role)) {
          if (seen.emplace(row.node->name.str(), row.service->id.str()).second)
            neighbours.instances.push_back(row);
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
    erase_if(found.instances, [&](const auto& row) { return !meets_anybody_ && !is_registered(found, row); });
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
    erase_if(found.instances,
             [&](const auto& row) { return !is_registered(found, row) && !free.contains(stands_for(row)); });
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
