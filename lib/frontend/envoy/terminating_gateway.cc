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
#include "lib/frontend/envoy/upstreams.h"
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

/// Adds the clusters and routes of a linked service, and returns the clusters.
std::vector<TerminatedCluster> add_linked_service(Context& context, const std::string& service,
                                                  const Part& link) {
  const proxycfg::LinkedService& linked = context.config.linked_services.at(service);
  const Part defaults = context.entry(model::kServiceDefaults, service);
  const Part resolver = context.entry(model::kServiceResolver, service);
  const Part destination = defaults.record("Destination");
  const std::string protocol = linked_protocol(context, defaults);
  context.identity(service);
  for (const Part& extension : defaults.records("EnvoyExtensions"))
    check_remote_extension(context, extension, service);
  Json options = gateway_cluster_options(context, resolver, true);
  options.extend(protocol_options(protocol)).extend(balancing(context, resolver.record("LoadBalancer")));
  if (linked.link) options.set("transport_socket", linked_service_tls(*linked.link));

  std::vector<TerminatedCluster> clusters;
  for (const auto& [subset, key] : linked.subsets) {
    clusters.push_back({context.service_sni(service, subset), service, protocol});
    add_external_cluster(context, subset_assignment(context, service, subset), options);
  }
  for (const std::string_view address : destination.texts("Addresses")) {
    const std::string name = context.destination_sni(service, address);
    clusters.push_back({name, service, protocol});
    context.add_cluster(name,
                        fixed_endpoint(context, name, address, destination.integer("Port")).extend(options));
  }
  if (!model::is_http_like(protocol)) return clusters;
  for (const TerminatedCluster& cluster : clusters) {
    Json action = route_action({RouteShare{cluster.name}}, resolver.record("LoadBalancer"));
    action.set("auto_host_rewrite", when(!destination && !link.flag("DisableAutoHostRewrite"), true));
    action.set("timeout", if_set(resolver.duration("RequestTimeout")));
    Json host = virtual_host(cluster.name, single_route(action));
    context.add_routes(cluster.name,
                       Json::list({host.extend(hide_client_certificate(context, service, protocol))}));
  }
  return clusters;
}

/// Adds the clusters and routes of all linked services, and returns the clusters by server name.
std::map<std::string, TerminatedCluster> add_terminated_clusters(Context& context) {
  std::map<std::string, Part> links;
  for (const Part& link :
       context.entry(model::kTerminatingGateway, context.config.name()).records("Services"))
    links[base::to_lower(link.text("Name"))] = link;
  std::map<std::string, TerminatedCluster> clusters;
  for (const auto& linked : context.config.linked_services) {
    const std::string& service = linked.first;
    const Part link = links[links.contains(base::to_lower(service)) ? base::to_lower(service) : "*"];
    std::vector<TerminatedCluster> own;
    if (!context.attempt("linked service " + base::go_quote(service),
                         [&] { own = add_linked_service(context, service, link); }))
      continue;
    // Like its cluster, a name that two services share goes to the last one.
    for (TerminatedCluster& cluster : own) clusters[base::to_lower(cluster.name)] = cluster;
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
  add_gateway_listeners(context, "INBOUND", [&](const std::string& name) {
    Json chains;
    for (const auto& [sni, cluster] : clusters) {
      const Json chain =
          filter_chain(terminating_filters(context, cluster), {{"server_names", Json::list({sni})}},
                       mesh_server_tls(context, cluster.service, "tcp"));
      chains.push(switchable({"linked service " + base::go_quote(cluster.service), sni}, chain));
    }
    // Counts and closes all other connections, and keeps the port open while no service is linked.
    return chains.push(filter_chain(Json::list({tcp_proxy(context, "terminating_gateway." + name, "")})));
  });
}

}  // namespace discovery::envoy
