// An ingress gateway has a listener for each port of its entry that leads to a service.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/gateways.h"
#include "lib/frontend/envoy/kinds.h"
#include "lib/frontend/envoy/listeners.h"
#include "lib/frontend/envoy/matchers.h"
#include "lib/frontend/envoy/routes.h"
#include "lib/frontend/envoy/transport.h"
#include "lib/frontend/envoy/upstreams.h"
#include "lib/model/mesh/topology.h"

namespace discovery::envoy {
namespace {

class IngressListener {
 public:
  IngressListener(Context& context, const Part& gateway, const Part& listener)
      : context_(context),
        gateway_(gateway),
        listener_(listener),
        port_(listener.integer("Port")),
        protocol_(listener.text("Protocol")),
        name_(protocol_) {
    for (const Part& service : listener.records("Services")) {
      services_[service.text("Name")] = service;
      for (const std::string& host : hosts_with_port(service)) domains_.insert(host);
    }
  }

  void add_service(const proxycfg::Upstream& upstream) {
    const std::string& name = upstream.definition.destination_name;
    auto found = services_.find(name);
    if (found == services_.end()) found = services_.find("*");
    if (found == services_.end()) return;  // the list of services lags behind the entry
    const Part& service = found->second;
    Settings limits(context_, "ingress service " + base::go_quote(name));
    Settings health = limits;
    for (const Part& level : {gateway_.record("Defaults"), service}) {
      limits.overlay(level.content());
      health.overlay(level.find("PassiveHealthCheck"));
    }
    UpstreamResources resources(context_, upstream);
    context_.attempt(resources.label(), [&] { resources.add_clusters(limits, health); });
    if (model::is_http_like(protocol_)) return add_host(name, service, resources.routes());
    name_ = name;
    tcp_filter_ = resources.tcp_filter();
  }

  void add_listener(std::string_view host) {
    Json chains;
    for (const auto& [routes, service] : own_certificates_) {
      std::set<std::string> names;
      for (const std::string_view name : service.texts("Hosts"))
        names.insert(base::to_lower(name.substr(0, name.find(':'))));
      const Json match{{"server_names", std::vector<std::string_view>(names.begin(), names.end())}};
      const PartName part("ingress service " + base::go_quote(service.text("Name")),
                          hcl::to_json(*service.content()));
      Json chain;
      const auto build = [&, &own_routes = routes, &own = service] {
        chain = filter_chain(http_filters(own_routes), match, transport_socket(own));
      };
      if (context_.attempt(part.label, build)) chains.push(switchable(part, chain));
    }
    if (!shared_hosts_.absent()) {
      context_.add_routes(std::to_string(port_), shared_hosts_);
      chains.push(filter_chain(http_filters(std::to_string(port_)), {}, transport_socket({})));
    }
    if (!tcp_filter_.absent())
      chains.push(filter_chain(Json::list({tcp_filter_}), {}, transport_socket(services_.begin()->second)));
    if (chains.absent()) return;
    add_tcp_listener(context_, name_, host, port_, "OUTBOUND",
                     {{"listener_filters", when(!own_certificates_.empty(), Json::list({tls_inspector()}))},
                      {"filter_chains", chains}});
  }

 private:
  /// These are reserved for their service, since a host without a port would also claim them.
  static std::vector<std::string> hosts_with_port(const Part& service) {
    std::vector<std::string> hosts;
    for (const std::string_view host : service.texts("Hosts")) {
      if (host.find(':') != std::string_view::npos && !host.ends_with(']'))
        hosts.push_back(base::to_lower(host));
    }
    return hosts;
  }

  void add_host(const std::string& name, const Part& service, const Json& routes) {
    for (const std::string& host : hosts_with_port(service)) {
      if (released_.insert(host).second) domains_.erase(host);
    }
    const std::vector<std::string_view> given = service.texts("Hosts");
    std::vector<std::string> hosts(given.begin(), given.end());
    if (hosts.empty()) hosts.push_back(name + ".ingress.*");
    const Json domains = host_domains(hosts, port_, domains_);
    if (domains.absent())
      return context_.warn(
          concat({"all hosts of ingress service ", base::go_quote(name), " belong to other services"}));
    const std::string label = "ingress service " + base::go_quote(name);
    const Json closed = virtual_host(name, Json::list({closed_route(route_match())}), domains);
    const Json headers = HeaderChanges::of(service).fields();
    Json host = switchable({label, headers.text() + (has_parts(routes.text()) ? "" : routes.text())},
                           virtual_host(name, routes, domains).extend(headers), closed);
    if (!context_.attempt(label, [&] { context_.check(service); })) host = closed;
    host = switchable({"the hosts of " + label, domains.text()}, host);
    if (service.record("TLS").record("SDS").has("CertResource")) {
      const std::string own = concat({std::to_string(port_), "_", name});
      context_.add_routes(own, Json::list({host}));
      own_certificates_[own] = service;
    } else {
      shared_hosts_.push(host);
    }
  }

  Json http_filters(const std::string& routes) {
    return Json::list({http_proxy(context_, {.stat_prefix = "ingress_upstream_" + routes,
                                             .protocol = protocol_,
                                             .routes = discovered_routes(context_, routes),
                                             .traced = false})});
  }

  /// A service's settings replace the listener's, and those the gateway's. Absent for plain text.
  Json transport_socket(const Part& service) {
    const Part outer = gateway_.record("TLS"), inner = listener_.record("TLS");
    std::string_view cluster, resource;
    for (const Part& tls : {outer, inner, service.record("TLS")}) {
      const Part sds = tls.record("SDS");
      if (sds.has("ClusterName")) cluster = sds.text("ClusterName");
      if (sds.has("CertResource")) resource = sds.text("CertResource");
    }
    if (cluster.empty() != resource.empty())
      context_.fail(concat({"TLS.SDS of the listener on port ", std::to_string(port_),
                            " needs both ClusterName and CertResource"}));
    if (resource.empty() && !outer.flag("Enabled") && !inner.flag("Enabled")) return {};
    const Json certificate = resource.empty() ? leaf_certificate(context_, context_.config.name())
                                              : sds_certificate(cluster, resource);
    return public_server_tls(context_, certificate, TlsParameters().overlay(outer).overlay(inner), protocol_);
  }

  Context& context_;
  const Part gateway_, listener_;
  const std::int64_t port_;
  const std::string_view protocol_;
  std::string name_;
  std::map<std::string_view, Part> services_;
  std::map<std::string, Part> own_certificates_;  ///< services, by the name of their routes
  std::set<std::string> domains_, released_;
  Json shared_hosts_, tcp_filter_;
};

}  // namespace

void add_ingress_gateway(Context& context) {
  const auto upstreams = upstreams_by_service(context);
  std::map<std::int64_t, std::vector<const proxycfg::Upstream*>> by_port;
  for (const model::GatewayServicePtr& row : context.config.ingress_services) {
    if (const auto found = upstreams.find(row->service); found != upstreams.end())
      by_port[row->port].push_back(found->second);
  }
  const std::set<std::string> hosts = gateway_hosts(context);
  const Part gateway = context.entry(model::kIngressGateway, context.config.name());
  for (const Part& definition : gateway.records("Listeners")) {
    IngressListener listener(context, gateway, definition);
    for (const proxycfg::Upstream* upstream : by_port[definition.integer("Port")])
      listener.add_service(*upstream);
    for (const std::string& host : hosts) {
      context.attempt(concat({"port ", std::to_string(definition.integer("Port")), " of ", host}),
                      [&] { listener.add_listener(host); });
    }
  }
}

}  // namespace discovery::envoy
