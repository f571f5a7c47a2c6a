// A mesh gateway forwards TLS connections by their server name, without decrypting them. Only the HTTP
// services that it exports to peers are an exception; see peer_gateway.h.

#include <string_view>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/gateways.h"
#include "lib/frontend/envoy/kinds.h"
#include "lib/frontend/envoy/listeners.h"
#include "lib/frontend/envoy/peer_gateway.h"

namespace discovery::envoy {
namespace {

void add_mesh_gateway_clusters(Context& context) {
  for (const auto& [datacenter, gateways] : context.config.remote_gateways) {
    add_external_cluster(context,
                         {.name = context.datacenter_sni(datacenter),
                          .lists = {gateways},
                          .datacenter = context.config.datacenter},
                         gateway_cluster_options(context, {}, true));
  }
  for (const auto& linked : context.config.linked_services) {
    const std::string& service = linked.first;
    context.attempt("service " + base::go_quote(service), [&] {
      const Part resolver = context.entry(model::kServiceResolver, service);
      Json options = gateway_cluster_options(context, resolver, false).extend(gateway_endpoints(context));
      // There is no request to hash.
      if (const Part policy = resolver.record("LoadBalancer"); !is_hash_based(policy))
        options.extend(balancing(context, policy));
      for (const auto& [subset, key] : linked.second.subsets) {
        Assignment instances = subset_assignment(context, service, subset);
        instances.name = base::to_lower(instances.name);  // as Envoy reports server names
        context.add_cluster(instances.name, options, instances);
      }
    });
  }
}

Json datacenter_match(const Context& context, std::string_view datacenter) {
  return {{"server_names", Json::list({"*." + context.datacenter_sni(datacenter)})}};
}

}  // namespace

void add_mesh_gateway(Context& context) {
  if (const base::Text* federation = context.config.service->meta.find("consul-wan-federation");
      federation != nullptr && *federation == "1")
    context.warn("consul-wan-federation is not applied: the gateway carries no traffic between servers");
  add_mesh_gateway_clusters(context);
  add_gateway_listeners(context, "", [&](const std::string& name) {
    Json chains = add_peer_routes(context, name);
    for (const auto& [datacenter, gateways] : context.config.remote_gateways) {
      const Json proxy = tcp_proxy(context, concat({"mesh_gateway_remote.", name, ".", datacenter}),
                                   context.datacenter_sni(datacenter));
      chains.push(filter_chain(Json::list({proxy}), datacenter_match(context, datacenter)));
    }
    // The server name selects any cluster, so it is limited to services: the bootstrap has one for the agent.
    const Json local = tcp_proxy(context, "mesh_gateway_local." + name, "");
    chains.push(filter_chain(Json::list({sni_cluster(), local}),
                             datacenter_match(context, context.config.datacenter)));
    return chains.push(filter_chain(Json::list({local})));
  });
}

}  // namespace discovery::envoy
