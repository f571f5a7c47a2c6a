#include "lib/frontend/proxy/routes.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/best_address.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/discovery_chain.h"

namespace discovery::proxy {
namespace {

/// 0: the instance gets no connections.
std::uint32_t usable_weight(const model::CheckServiceNode& row, bool only_passing) {
  std::int64_t weight = std::max<std::int64_t>(row.service->weights.passing, 1);
  for (const model::CheckPtr& check : row.checks) {
    const bool fails = model::is_failing(check->status) || (only_passing && check->status != model::kPassing);
    if (fails && !row.is_protected) return 0;
    if (check->status == model::kWarning) weight = row.service->weights.warning;
  }
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(weight, 0, UINT16_MAX));
}

model::ServiceAddress dialed_address(const model::CheckServiceNode& row, bool wan) {
  const model::BestAddress best = model::best_address(row, wan);
  return {std::string(best.host), best.port};
}

/// Keeps only the unaddressed rows that the views will not convert again for `rows`.
void forget_changed(EndpointCache::Entry& entry, const model::CheckServiceNodes& rows) {
  const model::CheckServiceNodes before = std::exchange(entry.rows, rows);
  if (entry.unaddressed.empty()) return;
  const std::optional<model::HealthEdits> change = model::find_edits(before, rows);
  if (!change) return entry.unaddressed.clear();
  for (const model::ListEdit& edit : change->edits) {
    for (std::size_t at = edit.at; at < edit.at + edit.removed; ++at)
      std::erase_if(entry.unaddressed,
                    [&gone = before[at]](const auto& row) { return model::same_records(row, gone); });
  }
}

struct RouteResolver {
  const proxycfg::Snapshot& snapshot;
  const proxycfg::Upstream& upstream;
  const std::string& owner;
  Warnings& warnings;
  EndpointCache& cache;

  void warn(const std::string& text) const { warnings.insert(owner + ": " + text); }

  void warn_of(const std::vector<model::CheckServiceNode>& unaddressed) const {
    for (const model::CheckServiceNode& row : unaddressed)
      warn("the instance " + base::go_quote(row.service->id) + " has no TCP address and is left out");
  }

  /// Adds the row to `unaddressed` if it is left out for its address.
  std::optional<Instance> endpoint(const model::CheckServiceNode& row, bool only_passing,
                                   std::string_view service, std::string_view datacenter,
                                   std::vector<model::CheckServiceNode>& unaddressed) const {
    const std::uint32_t weight = usable_weight(row, only_passing);
    if (weight == 0) return std::nullopt;
    const std::string_view location = row.node->datacenter;
    model::ServiceAddress at =
        dialed_address(row, !location.empty() && location != snapshot.config->datacenter);
    if (at.port <= 0 || at.port > UINT16_MAX || at.address.starts_with('/')) {
      unaddressed.push_back(row);
      return std::nullopt;
    }
    return Instance{.node = row.node->name.str(),
                    .id = row.service->id.str(),
                    .name = std::string(service),
                    .datacenter = std::string(datacenter),
                    .address = std::move(at.address),
                    .port = static_cast<std::uint16_t>(at.port),
                    .weight = weight};
  }

  std::shared_ptr<const Instances> usable(const proxycfg::InstanceKey& list, bool only_passing,
                                          const model::ChainTarget& target) const {
    EndpointCache::Entry& entry =
        cache.entries[{list, only_passing, target.service, target.datacenter, snapshot.config->datacenter}];
    entry.used = true;
    const model::CheckServiceNodes& rows = *snapshot.instances.at(list);
    forget_changed(entry, rows);
    auto endpoints = entry.views.next(rows, [&](const model::CheckServiceNode& row) {
      return endpoint(row, only_passing, target.service, target.datacenter, entry.unaddressed);
    });
    warn_of(entry.unaddressed);
    return endpoints;
  }

  Target of_query(Duration timeout) const {
    const proxycfg::InstanceKey& key = upstream.targets.at("");
    auto endpoints = std::make_shared<Instances>();
    std::vector<model::CheckServiceNode> unaddressed;
    for (const model::CheckServiceNode& row : *snapshot.instances.at(key)) {
      if (row.service->kind == model::kTerminatingGateway) {
        warn("a prepared query cannot be routed through a terminating gateway");
        continue;
      }
      if (auto found = endpoint(row, false, proxycfg::represented_service(*row.service),
                                row.node->datacenter.empty() ? key.datacenter : row.node->datacenter.view(),
                                unaddressed))
        endpoints->push_back(std::make_shared<const Instance>(*std::move(found)));
    }
    warn_of(unaddressed);
    return {.sni = key.service + ".default." + key.datacenter + ".query." +
                   snapshot.config->authority->trust_domain(),
            .connect_timeout = timeout,
            .endpoints = std::move(endpoints)};
  }

  std::shared_ptr<const Instances> endpoints_of(const std::string& id,
                                                const model::ChainTarget& target) const {
    auto endpoints = usable(upstream.targets.at(id), target.only_passing, target);
    const auto gateways = upstream.gateways.find(id);
    if (gateways == upstream.gateways.end() || endpoints->empty()) return endpoints;
    endpoints = usable(gateways->second, false, target);
    if (endpoints->empty())
      warn(gateways->second.datacenter +
           " has no healthy mesh gateway with the service name \"mesh-gateway\"");
    return endpoints;
  }

  /// A peer's instances are its mesh gateways, at the addresses that it exports.
  Target of_peer(const std::string& id, Duration timeout) const {
    const proxycfg::InstanceKey& key = upstream.targets.at(id);
    Target target{
        .id = id, .connect_timeout = timeout, .endpoints = std::make_shared<Instances>(), .peer = key.peer};
    const auto imported = snapshot.config->imports.find(key);
    if (imported == snapshot.config->imports.end()) {
      warn("peer " + base::go_quote(key.peer) + " does not export " + base::go_quote(key.service) +
           ", or its trust bundle cannot be read");
      return target;
    }
    model::ChainTarget imported_as;
    imported_as.service = key.service;
    target.sni = imported->second.sni;
    target.uris = imported->second.uris;
    target.endpoints = endpoints_of(id, imported_as);
    return target;
  }

  Route of_resolver(const model::ChainNode& node, double weight) const {
    const std::string policy(node.load_balancer.part ? node.load_balancer.part.text("Policy") : "");
    if (!policy.empty() && policy != "round_robin" && policy != "random" && policy != "least_request")
      warn("the load balancing policy " + policy + " needs Envoy; using round_robin");
    if (node.request_timeout > Duration::zero()) warn("RequestTimeout needs Envoy and has no effect");
    std::vector<std::string> ids = node.failover;
    ids.insert(ids.begin(), node.target);
    Route route{weight};
    for (const std::string& id : ids) {
      const model::ChainTarget& target = upstream.chain->targets.at(id);
      const Duration timeout =
          node.connect_timeout > Duration::zero() ? node.connect_timeout : kDefaultConnectTimeout;
      route.targets.push_back(target.peer.empty()
                                  ? Target{id, target.sni, policy, timeout, endpoints_of(id, target)}
                                  : of_peer(id, timeout));
      route.targets.back().policy = policy;
    }
    return route;
  }

  /// A compiled chain has at most one router and one splitter before each resolver.
  std::vector<Route> of_chain() const {
    const auto& nodes = upstream.chain->nodes;
    const model::ChainNode* node = &nodes.at(upstream.chain->start);
    if (node->type == "router") {
      warn("the service-router needs Envoy; all connections take the default route");
      node = &nodes.at(node->branches.back().next);
    }
    if (node->type == "resolver") return {of_resolver(*node, 100)};
    warn("the service-splitter divides connections, not requests, and changes no headers");
    std::vector<Route> routes;
    for (const model::ChainBranch& split : node->branches) {
      const model::ChainNode& next = nodes.at(split.next);
      if (split.weight > 0 && next.type == "resolver") routes.push_back(of_resolver(next, split.weight));
    }
    return routes;
  }
};

}  // namespace

void EndpointCache::sweep() {
  std::erase_if(entries, [](const auto& each) { return !each.second.used; });
  for (auto& [key, entry] : entries) entry.used = false;
}

Result<std::vector<Route>> resolve_routes(const proxycfg::Snapshot& snapshot,
                                          const proxycfg::Upstream& upstream, Duration query_timeout,
                                          const std::string& owner, Warnings& warnings,
                                          EndpointCache& cache) {
  const RouteResolver resolver{snapshot, upstream, owner, warnings, cache};
  if (!upstream.definition.destination_peer.empty())
    return std::vector{Route{.targets = {resolver.of_peer("", query_timeout)}}};
  if (upstream.definition.destination_type == "prepared_query")
    return std::vector{Route{.targets = {resolver.of_query(query_timeout)}}};
  if (!upstream.chain) return Status(Code::kFailedPrecondition, "its discovery chain cannot be read");
  std::vector<Route> routes = resolver.of_chain();
  if (routes.empty()) return Status(Code::kFailedPrecondition, "its discovery chain has no target");
  return routes;
}

}  // namespace discovery::proxy
