// Resources for gRPC's own xDS client (gRFC A27 and A28), which dials instances in plain text.

#include <string>
#include <string_view>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/kinds.h"
#include "lib/frontend/envoy/listeners.h"
#include "lib/frontend/envoy/routes.h"
#include "lib/frontend/envoy/upstreams.h"
#include "lib/model/config/field_checks.h"

namespace discovery::envoy {
namespace {

void warn_of_grpc_gaps(Context& context, const model::DiscoveryChain& chain, const model::ChainNode& node) {
  const auto warn = [&](std::string_view setting) {
    context.warn(
        concat({setting, " of service ", base::go_quote(chain.service), " is not applied by gRPC clients"}));
  };
  for (const model::ChainBranch& branch : node.branches) {
    const Part part =
        node.type == "router" ? branch.definition.part.record("Destination") : branch.definition.part;
    for (const char* field : {"RequestHeaders", "ResponseHeaders", "PrefixRewrite", "IdleTimeout",
                              "RetryOnStatusCodes", "RetryOnConnectFailure"}) {
      if (part && part.content()->find(field) != nullptr) warn(field);
    }
  }
  const std::string_view policy = node.load_balancer.part.text("Policy");
  if (model::checks::is_one_of(policy, {"random", "least_request"}))
    warn(concat({"the balancing policy ", policy}));
  for (const Part& hash : node.load_balancer.part.records("HashPolicies")) {
    if (hash.text("Field") != "header") warn("a hash policy other than header");
  }
}

/// Failover targets are priorities of one assignment, so the client also fails over if it cannot connect.
void add_grpc_cluster(Context& context, const proxycfg::Upstream& upstream,
                      const model::ChainNode& resolver) {
  const Part& policy = resolver.load_balancer.part;
  Assignment endpoints{.name = target_cluster(context, *upstream.chain, resolver.target),
                       .layout = is_hash_based(policy) ? Assignment::Layout::kGrpcRingHash
                                                       : Assignment::Layout::kGrpcRoundRobin};
  for (const std::string& target : targets_in_order(context, resolver))
    append_target(context, upstream, target, endpoints);
  Json cluster = discovered_endpoints(context);
  if (policy.text("Policy") == "ring_hash") cluster.extend(balancing(context, policy));
  if (policy.text("Policy") == "maglev") cluster.set("lb_policy", "RING_HASH");
  cluster.extend(circuit_breakers(UpstreamResources(context, upstream).settings().block("limits")));
  context.add_cluster(endpoints.name, cluster, endpoints);
}

Json add_grpc_clusters(Context& context, const proxycfg::Upstream& upstream) {
  if (!upstream.chain)
    return single_route({{"cluster", add_unavailable_cluster(context, upstream.definition)}});
  for (const auto& [key, node] : upstream.chain->nodes) {
    warn_of_grpc_gaps(context, *upstream.chain, node);
    if (node.type == "resolver") add_grpc_cluster(context, upstream, node);
  }
  return chain_routes(context, *upstream.chain);
}

}  // namespace

void add_grpc_client(Context& context) {
  for (const proxycfg::Upstream& upstream : context.config.upstreams) {
    const std::string& name = upstream.definition.destination_name;
    Json routes;
    if (!context.attempt(upstream_label(upstream.definition),
                         [&] { routes = add_grpc_clusters(context, upstream); }))
      routes = single_route({{"cluster", add_unavailable_cluster(context, upstream.definition)}});
    context.add_routes(name, Json::list({virtual_host(name, routes)}));
    Json manager{{"stat_prefix", name}, {"http_filters", Json::list({router_filter()})}};
    manager.extend(discovered_routes(context, name));
    context.add_listener(name, {{"api_listener", {{"api_listener", packed(kConnectionManager, manager)}}}});
  }
}

}  // namespace discovery::envoy
