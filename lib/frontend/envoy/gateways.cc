#include "lib/frontend/envoy/gateways.h"

#include <cstddef>
#include <optional>

#include "lib/foundation/base/strings.h"
#include "lib/frontend/envoy/clusters.h"
#include "lib/frontend/envoy/endpoints.h"
#include "lib/frontend/envoy/listeners.h"

namespace discovery::envoy {

std::map<std::string, model::ServiceAddress> gateway_addresses(Context& context) {
  const Settings& settings = context.settings;
  const auto key = [&](std::string_view name) {
    const std::string current = concat({"envoy_gateway_", name});
    return settings.has(current) ? current : concat({"envoy_mesh_gateway_", name});
  };
  const model::ServiceInstance& service = *context.config.service;
  std::map<std::string, model::ServiceAddress> addresses;
  if (settings.flag(key("bind_tagged_addresses"))) addresses = service.tagged_addresses;
  // Virtual IPs are among the tagged addresses, but belong to no interface.
  std::erase_if(addresses, [](const auto& named) { return named.first.starts_with(model::kVirtualTag); });
  if (!settings.flag(key("no_default_bind")))
    addresses["default"] = {service.address.empty() ? "0.0.0.0" : service.address.str(), service.port};
  const Settings extra = settings.block(key("bind_addresses"));
  for (std::string name : extra.keys()) {
    const Settings bind = extra.block(name);
    const std::string host = bind.text("address");
    while (addresses.contains(name)) name.push_back('_');
    addresses[name] = {host.empty() ? "127.0.0.1" : host,
                       bind.number("port", Settings::kMaxPort).value_or(0)};
  }
  std::set<std::string> seen;
  std::erase_if(addresses, [&](const auto& named) {
    return !seen.insert(concat({named.second.address, ":", std::to_string(named.second.port)})).second;
  });
  return addresses;
}

void add_gateway_listeners(Context& context, std::string_view direction,
                           const std::function<Json(const std::string& name)>& chains_of) {
  for (const auto& named : gateway_addresses(context)) {
    context.attempt("listener " + base::go_quote(named.first), [&] {
      add_tcp_listener(
          context, named.first, named.second.address, named.second.port, direction,
          {{"listener_filters", Json::list({tls_inspector()})}, {"filter_chains", chains_of(named.first)}});
    });
  }
}

std::set<std::string> gateway_hosts(Context& context) {
  std::set<std::string> hosts;
  for (const auto& [name, bind] : gateway_addresses(context)) hosts.insert(bind.address);
  return hosts;
}

std::map<std::string_view, const proxycfg::Upstream*> upstreams_by_service(const Context& context) {
  std::map<std::string_view, const proxycfg::Upstream*> upstreams;
  for (const proxycfg::Upstream& upstream : context.config.upstreams)
    upstreams[upstream.definition.destination_name] = &upstream;
  return upstreams;
}

Json gateway_cluster_options(const Context& context, const Part& resolver, bool remote) {
  const Settings& settings = context.settings;
  const Duration timeout = resolver.duration("ConnectTimeout");
  Json options{
      {"connect_timeout", timeout.count() > 0 ? timeout : connect_timeout(settings, "connect_timeout_ms")},
      {"outlier_detection", Json::object()}};
  if (!remote || !settings.flag("envoy_gateway_remote_tcp_enable_keepalive")) return options;
  Json keepalive = Json::object();
  for (const char* field : {"keepalive_time", "keepalive_interval", "keepalive_probes"})
    keepalive.set(field, if_set(settings.number(concat({"envoy_gateway_remote_tcp_", field})).value_or(0)));
  return options.set("upstream_connection_options", {{"tcp_keepalive", keepalive}});
}

Assignment subset_assignment(const Context& context, const std::string& service, const std::string& subset) {
  const Part resolver = context.entry(model::kServiceResolver, service);
  const auto& lists = context.config.linked_services.at(service).subsets;
  const std::string effective(subset.empty() ? resolver.text("DefaultSubset") : subset);
  Assignment assignment{.name = context.service_sni(service, subset),
                        .datacenter = context.config.datacenter};
  if (const auto list = lists.find(effective); list != lists.end()) assignment.lists.push_back(list->second);
  if (const hcl::Value* subsets = resolver.find("Subsets")) {
    const Part definition(*resolver.shape()->find("Subsets")->shape, subsets->find(effective));
    assignment.only_passing.push_back(definition.flag("OnlyPassing"));
  }
  return assignment;
}

Json named_endpoint(Context& context, const Assignment& instances) {
  const bool only_passing = !instances.only_passing.empty() && instances.only_passing.front();
  std::optional<InstanceEndpoint> named;
  std::size_t count = 0;
  for (const proxycfg::InstanceKey& key : instances.lists) {
    for (const model::CheckServiceNode& instance : context.instances(key)) {
      const InstanceEndpoint endpoint = endpoint_of(instance, instances.datacenter, only_passing);
      if (is_host_name(endpoint.address) && endpoint.port >= 0 && endpoint.port <= Settings::kMaxPort &&
          !(named && named->healthy))
        named = endpoint;
      ++count;
    }
  }
  if (!named) return {};
  if (count > 1)
    context.warn(
        concat({"cluster ", instances.name, " uses only the instance with the host name ", named->address}));
  return fixed_endpoint(context, instances.name, named->address, named->port, named->healthy);
}

void add_external_cluster(Context& context, const Assignment& instances, Json options) {
  if (const Json named = named_endpoint(context, instances); !named.absent())
    return context.add_cluster(instances.name, options.extend(named));
  context.add_cluster(instances.name, options.extend(gateway_endpoints(context)), instances);
}

}  // namespace discovery::envoy
