#include "lib/frontend/envoy/peer_gateway.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/agent/proxycfg/peer_checks.h"
#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/endpoints.h"
#include "lib/frontend/envoy/gateways.h"
#include "lib/frontend/envoy/listeners.h"
#include "lib/frontend/envoy/routes.h"
#include "lib/frontend/envoy/transport.h"
#include "lib/frontend/envoy/upstreams.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::envoy {
namespace {

class PeerRoutes {
 public:
  PeerRoutes(Context& context, std::string_view listener)
      : context_(context), config_(context.config), listener_(listener) {}

  Json add() {
    for (const proxycfg::Upstream& upstream : config_.upstreams) {
      if (!upstream.chain) continue;
      Json earlier = std::exchange(chains_, {});
      const std::string label = "exported service " + base::go_quote(upstream.chain->service);
      if (context_.attempt(label, [&] { add_export(upstream); })) earlier.extend(chains_);
      chains_ = std::move(earlier);
    }
    // These clusters present the gateway's certificate, so no caller may select one by its server name.
    add_chain(authenticated_clusters_, Json::list({tcp_proxy(context_, local_prefix(), "")}));
    add_imports();
    for (const auto& [name, servers] : config_.peering_servers) add_servers(name, servers);
    return chains_;
  }

 private:
  std::string local_prefix() const { return concat({"mesh_gateway_local.", listener_}); }

  void add_chain(const std::set<std::string>& names, const Json& filters, const Json& tls = {}) {
    if (names.empty()) return;
    chains_.push(filter_chain(
        filters, {{"server_names", std::vector<std::string_view>(names.begin(), names.end())}}, tls));
  }

  void warn_of_export(const std::string& service, std::string_view problem) {
    context_.warn(concat({"exported service ", base::go_quote(service), ": ", problem}));
  }

  void add_exported_cluster(const proxycfg::Upstream& upstream, const model::ChainNode& resolver) {
    const model::DiscoveryChain& chain = *upstream.chain;
    const model::ChainTarget& target = chain.targets.at(resolver.target);
    Assignment endpoints{.name = target_cluster(context_, chain, resolver.target)};
    Json cluster{{"alt_stat_name", endpoints.name},
                 {"connect_timeout", if_set(resolver.connect_timeout)},
                 {"outlier_detection", Json::object()}};
    cluster.extend(discovered_endpoints(context_)).extend(protocol_options(chain.protocol));
    cluster.extend(balancing(context_, resolver.load_balancer.part));
    if (!resolver.failover.empty()) warn_of_export(chain.service, "its failover does not apply to peers");
    if (target.datacenter != config_.datacenter || !proxycfg::is_plain_name(target.name)) {
      warn_of_export(chain.service, "a target is outside this datacenter, or its name is not a host name");
      return context_.add_cluster(endpoints.name, cluster, endpoints);
    }
    append_target(context_, upstream, resolver.target, endpoints);
    if (model::is_http_like(chain.protocol)) {
      const std::string uri = model::service_uri(context_.trust_domain, target.datacenter, target.service);
      cluster.set("transport_socket", mesh_client_tls(context_, target.sni, {uri}));
      authenticated_clusters_.insert(endpoints.name);
    }
    context_.add_cluster(endpoints.name, cluster, endpoints);
  }

  void add_export(const proxycfg::Upstream& upstream) {
    const model::DiscoveryChain& chain = *upstream.chain;
    const std::string& service = upstream.definition.destination_name;
    const bool http = model::is_http_like(chain.protocol);
    if (http && config_.identities.empty())
      return warn_of_export(service, "the gateway has no certificate; its token needs mesh:write");
    std::set<std::string> names;
    std::vector<proxycfg::PeerTrust> peers;
    for (const std::string& peer : config_.exports.at(service)) {
      const std::string name =
          base::to_lower(concat({service, ".default.default.", peer, ".external.", context_.trust_domain}));
      if (!proxycfg::is_plain_name(name) || !exported_names_.insert(name).second)
        return warn_of_export(service, "its name is not a host name, or differs from another only in case");
      names.insert(name);
      peers.push_back(config_.peers.at(peer));
    }
    for (const auto& [key, node] : chain.nodes) {
      if (node.type == "resolver") add_exported_cluster(upstream, node);
    }
    const std::string prefix =
        concat({"mesh_gateway_local_peered.", service, ".default.default.", config_.datacenter});
    if (!http) {
      const std::string cluster = shares_of(context_, chain, default_node(chain)).at(0).cluster;
      return add_chain(names, Json::list({tcp_proxy(context_, prefix, cluster)}));
    }
    context_.add_routes(service, Json::list({virtual_host(service, chain_routes(context_, chain))}));
    const Json filter = http_proxy(context_, {.stat_prefix = prefix,
                                              .protocol = chain.protocol,
                                              .routes = discovered_routes(context_, service),
                                              .traced = false,
                                              .from_peers = true});
    add_chain(names, Json::list({filter}), peer_server_tls(context_, peers, chain.protocol));
  }

  void add_imports() {
    for (const auto& [key, imported] : config_.imports) {
      add_external_cluster(context_, {.name = base::to_lower(imported.sni), .lists = {key}},
                           gateway_cluster_options(context_, {}, true));
    }
    std::set<std::string> domains;
    for (const auto& [name, peer] : config_.peers) domains.insert(peer.trust_domain);
    // A chain for each, because Envoy drains the connections of a chain that changes.
    for (const std::string& domain : domains)
      add_chain({"*.external." + domain},
                Json::list({sni_cluster(), tcp_proxy(context_, local_prefix(), "")}));
  }

  void add_servers(const std::string& name, const proxycfg::PeeringServers& servers) {
    Json endpoints;
    bool named = false;
    for (const model::ServiceAddress& server : servers.addresses) {
      const std::string ip = canonical_ip(server.address);
      if (ip.empty() && !is_host_name(server.address)) {
        context_.warn(concat({"a malformed address of ", name, " is left out"}));
        continue;
      }
      named = named || ip.empty();
      endpoints.push(
          {{"endpoint", {{"address", socket_address(ip.empty() ? server.address : ip, server.port)}}}});
    }
    if (endpoints.absent()) return;
    Json cluster{{"type", named ? "STRICT_DNS" : "STATIC"},
                 {"dns_lookup_family", when(named, "V4_PREFERRED")},
                 {"load_assignment",
                  {{"cluster_name", name}, {"endpoints", Json::list({Json{{"lb_endpoints", endpoints}}})}}}};
    context_.add_cluster(name, cluster.extend(gateway_cluster_options(context_, {}, !servers.is_local)));
    const std::string prefix =
        servers.is_local ? concat({"mesh_gateway_local_peering_server.", listener_, ".", config_.datacenter})
                         : "mesh_gateway_remote_peering_servers." + name;
    add_chain({name}, Json::list({tcp_proxy(context_, prefix, name)}));
  }

  Context& context_;
  const proxycfg::ProxyConfig& config_;
  const std::string_view listener_;
  std::set<std::string> exported_names_, authenticated_clusters_;
  Json chains_;
};

}  // namespace

Json add_peer_routes(Context& context, std::string_view listener) {
  return PeerRoutes(context, listener).add();
}

}  // namespace discovery::envoy
