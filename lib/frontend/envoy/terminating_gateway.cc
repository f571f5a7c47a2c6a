// A terminating gateway ends mutual TLS and enforces intentions for services outside the mesh.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/gateways.h"
#include "lib/frontend/envoy/kinds.h"
#include "lib/frontend/envoy/listeners.h"
#include "lib/frontend/envoy/rbac.h"
#include "lib/frontend/envoy/routes.h"
#include "lib/frontend/envoy/transport.h"
#include "lib/model/mesh/topology.h"

namespace discovery::envoy {
namespace {

/// A subset of a service, or an address of a Destination.
struct TerminatedCluster {
  std::string name;
  std::string service;
  std::string protocol;
};

std::string linked_protocol(const Context& context, const Part& defaults) {
  if (defaults.has("Protocol")) return std::string(defaults.text("Protocol"));
  const model::ConfigEntryPtr global = context.config.entry(model::kProxyDefaults, "global");
  return global ? model::default_protocol(*global) : "tcp";
}

/// Adds the clusters and routes of all linked services, and returns the clusters by server name.
std::map<std::string, TerminatedCluster> add_terminated_clusters(Context& context) {
  std::map<std::string_view, Part> links;
  for (const Part& link :
       context.entry(model::kTerminatingGateway, context.config.name()).records("Services"))
    links[link.text("Name")] = link;
  std::map<std::string, TerminatedCluster> clusters;
  for (const auto& [service, linked] : context.config.linked_services) {
    const Part defaults = context.entry(model::kServiceDefaults, service);
    const Part resolver = context.entry(model::kServiceResolver, service);
    const Part destination = defaults.record("Destination");
    const std::string protocol = linked_protocol(context, defaults);
    Json options = gateway_cluster_options(context, resolver, true);
    options.extend(protocol_options(protocol)).extend(balancing(context, resolver.record("LoadBalancer")));
    if (linked.link) options.set("transport_socket", linked_service_tls(*linked.link));
    std::vector<std::string> names;
    for (const auto& [subset, key] : linked.subsets) {
      names.push_back(context.service_sni(service, subset));
      add_external_cluster(context, subset_assignment(context, service, subset), options);
    }
    for (const std::string_view address : destination.texts("Addresses")) {
      const std::string& name = names.emplace_back(context.destination_sni(service, address));
      context.add_cluster(
          name, fixed_endpoint(context, name, address, destination.integer("Port")).extend(options));
    }
    const Part link = links.contains(service) ? links[service] : links["*"];
    for (const std::string& name : names) {
      // Like its cluster, a name that two services share goes to the last one.
      clusters[base::to_lower(name)] = {name, service, protocol};
      if (!model::is_http_like(protocol)) continue;
      Json action = route_action({RouteShare{name}}, resolver.record("LoadBalancer"));
      action.set("auto_host_rewrite", when(!destination && !link.flag("DisableAutoHostRewrite"), true));
      action.set("timeout", if_set(resolver.duration("RequestTimeout")));
      Json host = virtual_host(name, single_route(action));
      context.add_routes(name,
                         Json::list({host.extend(hide_client_certificate(context, service, protocol))}));
    }
  }
  return clusters;
}

Json terminating_filters(Context& context, const TerminatedCluster& cluster) {
  const std::string stat_prefix =
      concat({"upstream.", cluster.service, ".default.default.", context.config.datacenter});
  const bool exported = !context.identity(cluster.service).peers.empty();
  if (exported && !model::is_http_like(cluster.protocol))
    context.warn(concat({"peers cannot reach ", base::go_quote(cluster.service),
                         ": behind a terminating gateway, it needs an HTTP protocol"}));
  if (!model::is_http_like(cluster.protocol))
    return Json::list(
        {connection_authorization(context, cluster.service), tcp_proxy(context, stat_prefix, cluster.name)});
  return Json::list({http_proxy(context, {.stat_prefix = stat_prefix,
                                          .protocol = cluster.protocol,
                                          .routes = discovered_routes(context, cluster.name),
                                          .filters = request_authorization(context, cluster.service),
                                          .from_mesh = true,
                                          .from_peers = exported})});
}

}  // namespace

void add_terminating_gateway(Context& context) {
  const std::map<std::string, TerminatedCluster> clusters = add_terminated_clusters(context);
  for (const auto& [name, bind] : gateway_addresses(context)) {
    Json chains;
    for (const auto& [sni, cluster] : clusters) {
      chains.push(filter_chain(terminating_filters(context, cluster), {{"server_names", Json::list({sni})}},
                               mesh_server_tls(context, cluster.service, "tcp")));
    }
    // Counts and closes all other connections, and keeps the port open while no service is linked.
    chains.push(filter_chain(Json::list({tcp_proxy(context, "terminating_gateway." + name, "")})));
    add_tcp_listener(context, name, bind.address, bind.port, "INBOUND",
                     {{"listener_filters", Json::list({tls_inspector()})}, {"filter_chains", chains}});
  }
}

}  // namespace discovery::envoy
