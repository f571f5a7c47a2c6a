// The outbound listener, which tells redirected connections apart by their original destination.

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/endpoints.h"
#include "lib/frontend/envoy/kinds.h"
#include "lib/frontend/envoy/listeners.h"
#include "lib/frontend/envoy/routes.h"
#include "lib/frontend/envoy/transport.h"
#include "lib/frontend/envoy/upstreams.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::envoy {
namespace {

constexpr std::int64_t kDefaultOutboundPort = 15001;

Json original_destination_cluster(Duration timeout) {
  return {{"type", "ORIGINAL_DST"}, {"lb_policy", "CLUSTER_PROVIDED"}, {"connect_timeout", if_set(timeout)}};
}

/// Envoy rejects a listener in which two filter chains match alike, so each address goes to its first claim.
class OutboundListener {
 public:
  explicit OutboundListener(Context& context) : context_(context) {}

  void add_virtual_addresses(const std::vector<const proxycfg::Upstream*>& upstreams) {
    // Addresses that the servers have assigned come before those that instances declare.
    std::vector<Json> ranges(upstreams.size());
    for (std::size_t i = 0; i < upstreams.size(); ++i) {
      if (!upstreams[i]->chain) continue;
      for (const std::string& address : upstreams[i]->chain->virtual_addresses)
        ranges[i].push(claim(address));
      for (const std::string& address : upstreams[i]->chain->manual_addresses) ranges[i].push(claim(address));
    }
    for (std::size_t i = 0; i < upstreams.size(); ++i) {
      const proxycfg::Upstream& upstream = *upstreams[i];
      if (upstream.chain) ranges[i].extend(tagged_ranges(upstream));
      Json filter;
      const bool ok = context_.attempt(upstream_label(upstream.definition), [&] {
        UpstreamResources resources(context_, upstream);
        resources.add_clusters();
        if (const auto* imported = resources.imported()) ranges[i].push(claim(imported->virtual_address));
        if (!ranges[i].absent()) filter = resources.filter();
      });
      // Without a chain, its connections would be passed through in plain text.
      if (!ranges[i].absent())
        by_address_.emplace_back(ranges[i], ok ? filter : tcp_proxy(context_, "upstream.unavailable", ""));
    }
  }

  void add_direct_addresses() {
    struct Service {
      const model::ChainTarget* target = nullptr;
      Json ranges;
    };
    std::map<std::string, Service> services;
    for (const auto& [address, owner] : direct_addresses()) {
      const model::ChainTarget& target = *owner.target;
      Service& service =
          services[concat({target.service, ".default.", context_.datacenter_sni(target.datacenter)})];
      service.target = &target;
      service.ranges.push(claim(address));
    }
    for (const auto& [sni, service] : services) {
      if (service.ranges.absent()) continue;
      const model::ChainTarget& target = *service.target;
      const std::string name = "passthrough~" + sni;
      const Json tls = mesh_client_tls(
          context_, sni, {model::service_uri(context_.trust_domain, target.datacenter, target.service)});
      context_.add_cluster(name,
                           original_destination_cluster(target.connect_timeout).set("transport_socket", tls));
      by_address_.emplace_back(
          service.ranges,
          tcp_proxy(context_, concat({"upstream.", target.service, ".default.default.", target.datacenter}),
                    name));
    }
  }

  void add_destination(const std::string& service, const proxycfg::InstanceKey& gateways) {
    const Part defaults = context_.entry(model::kServiceDefaults, service);
    const std::string_view protocol = defaults.text("Protocol");
    const std::int64_t number = defaults.record("Destination").integer("Port");
    const std::string uri = model::service_uri(context_.trust_domain, context_.config.datacenter, service);
    for (const std::string_view address : defaults.record("Destination").texts("Addresses")) {
      const std::string name = context_.destination_sni(service, address);
      Json cluster{{"alt_stat_name", name},
                   {"connect_timeout", kDefaultConnectTimeout},
                   {"outlier_detection", Json::object()},
                   {"transport_socket", mesh_client_tls(context_, name, {uri})}};
      cluster.extend(discovered_endpoints(context_)).extend(protocol_options(protocol));
      context_.add_cluster(
          name, cluster,
          Assignment{.name = name, .lists = {gateways}, .datacenter = context_.config.datacenter});
      Port& port = ports_[number];
      const std::string ip = canonical_ip(address);
      const std::string host = ip.empty() ? base::to_lower(address) : ip;
      if (claimed_.contains(host) || !port.addresses.insert(host).second) {
        context_.warn(concat({"address ", address, " of Destination ", base::go_quote(service),
                              " already leads to another service"}));
      } else if (model::is_http_like(protocol)) {
        const Json domains = host_domains({ip.find(':') == std::string::npos ? host : concat({"[", ip, "]"})},
                                          number, port.domains);
        port.protocol = protocol;
        port.virtual_hosts.push(virtual_host(name, single_route({{"cluster", name}}), domains));
      } else {
        Json match{{"destination_port", number}};
        match.set(ip.empty() ? "server_names" : "prefix_ranges",
                  Json::list({ip.empty() ? Json(host) : host_range(ip)}));
        port.needs_sni = port.needs_sni || ip.empty();
        chains_.push(filter_chain(Json::list({tcp_proxy(context_, "upstream." + name, name)}), match));
      }
    }
  }

  void finish() {
    add_address_chains(0);
    for (const auto& [number, port] : ports_) {
      // Envoy matches the port first and never backtracks, so a Destination would hide the mesh on its port.
      add_address_chains(number);
      if (port.virtual_hosts.absent()) continue;
      const std::string name = context_.destination_sni("~http", std::to_string(number));
      context_.add_routes(name, port.virtual_hosts);
      const Json filter =
          http_proxy(context_, {"upstream." + name, port.protocol, discovered_routes(context_, name)});
      chains_.push(filter_chain(Json::list({filter}), {{"destination_port", number}}));
    }
    Json fallback;
    if (!context_.mesh.record("TransparentProxy").flag("MeshDestinationsOnly")) {
      const std::string name = "original-destination";
      context_.add_cluster(name, original_destination_cluster(kDefaultConnectTimeout));
      fallback = filter_chain(Json::list({tcp_proxy(context_, "upstream." + name, name)}));
    }
    if (chains_.absent() && fallback.absent()) return;
    const std::int64_t port = context_.proxy.transparent_proxy.outbound_listener_port;
    add_tcp_listener(context_, "outbound_listener", "127.0.0.1", port != 0 ? port : kDefaultOutboundPort,
                     "OUTBOUND",
                     {{"listener_filters", Json::list({original_destination(), sni_inspector()})},
                      {"filter_chains", chains_},
                      {"default_filter_chain", fallback}});
  }

 private:
  /// The Destinations on one port.
  struct Port {
    std::set<std::string> addresses, domains;
    std::string_view protocol;
    Json virtual_hosts;
    bool needs_sni = false;
  };
  struct AddressOwner {
    const model::ChainTarget* target = nullptr;
    Index index = 0;
  };

  Json claim(std::string_view address) {
    const std::string ip = canonical_ip(address);
    return !ip.empty() && claimed_.insert(ip).second ? host_range(ip) : Json();
  }

  Json tagged_ranges(const proxycfg::Upstream& upstream) {
    const model::DiscoveryChain& chain = *upstream.chain;
    const std::string gateway_tag = concat({model::kVirtualTag, ":", chain.service});
    std::set<std::string> addresses;
    for (const auto& [id, key] : upstream.targets) {
      if (key.service != chain.service || key.datacenter != chain.datacenter) continue;
      for (const model::CheckServiceNode& instance : context_.instances(key)) {
        const bool gateway = instance.service->kind == model::kTerminatingGateway;
        for (const auto& [tag, tagged] : instance.service->tagged_addresses) {
          if (gateway ? tag == gateway_tag : tag == model::kVirtualTag || tag == "virtual")
            addresses.insert(tagged.address);
        }
      }
    }
    Json ranges;
    for (const std::string& address : addresses) ranges.push(claim(address));
    return ranges;
  }

  /// An address that was reused belongs to the latest registration.
  std::map<std::string_view, AddressOwner> direct_addresses() {
    std::map<std::string_view, AddressOwner> owners;
    for (const proxycfg::Upstream& upstream : context_.config.upstreams) {
      if (!upstream.chain) continue;
      for (const auto& [id, target] : upstream.chain->targets) {
        const auto key = upstream.targets.find(id);
        if (key == upstream.targets.end() || !target.peer.empty()) continue;
        for (const model::CheckServiceNode& instance : context_.instances(key->second)) {
          const model::ServiceInstance& service = *instance.service;
          if (!target.dialed_directly && !(service.proxy && service.proxy->transparent_proxy.dialed_directly))
            continue;
          AddressOwner& owner = owners[endpoint_of(instance, context_.config.datacenter, false).address];
          if (service.index.modify >= owner.index) owner = {&target, service.index.modify};
        }
      }
    }
    return owners;
  }

  void add_address_chains(std::int64_t port) {
    constexpr std::size_t kMaxChainBytes = std::size_t{64} << 20;
    for (const auto& [ranges, filter] : by_address_) {
      if (chains_.text().size() > kMaxChainBytes)
        return context_.fail(
            "the outbound listener exceeds 64 MiB: too many upstreams and Destination ports");
      chains_.push(filter_chain(Json::list({filter}),
                                {{"destination_port", if_set(port)}, {"prefix_ranges", ranges}}));
    }
  }

  /// Runs only on the ports that need it, since it stalls protocols in which the server speaks first.
  Json sni_inspector() const {
    Json rules, enabled;
    for (const auto& [number, port] : ports_) {
      if (!port.needs_sni) continue;
      const Json rule{{"destination_port_range", {{"start", number}, {"end", number + 1}}}};
      enabled = when(rules.absent(), rule);
      rules.push(rule);
    }
    if (rules.absent()) return {};
    if (enabled.absent()) enabled.set("or_match", {{"rules", rules}});  // it needs at least two
    return tls_inspector().set("filter_disabled", {{"not_match", enabled}});
  }

  Context& context_;
  std::set<std::string> claimed_;
  std::vector<std::pair<Json, Json>> by_address_;  ///< address ranges and their filter
  std::map<std::int64_t, Port> ports_;
  Json chains_;
};

}  // namespace

void add_transparent_proxy(Context& context, const std::vector<const proxycfg::Upstream*>& upstreams) {
  OutboundListener listener(context);
  listener.add_virtual_addresses(upstreams);
  listener.add_direct_addresses();
  for (const auto& [service, gateways] : context.config.destinations)
    listener.add_destination(service, gateways);
  listener.finish();
}

}  // namespace discovery::envoy
