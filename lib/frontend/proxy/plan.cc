#include "lib/frontend/proxy/plan.h"

#include <utility>

#include "lib/foundation/base/go_number.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/model/config/envoy_checks.h"
#include "lib/model/mesh/intention.h"

namespace discovery::proxy {
namespace {

Result<env::Endpoint> port_or_socket(const std::string& host, std::int64_t port, const std::string& path) {
  if (port > 0 && port <= UINT16_MAX)
    return env::Endpoint{host.empty() ? "127.0.0.1" : host, static_cast<std::uint16_t>(port)};
  if (path.starts_with('/')) return env::Endpoint{path};
  return invalid_argument("needs a port from 1 to 65535 or an absolute socket path");
}

void add_listener(Plan& plan, ListenerPlan listener, const Result<env::Endpoint>& bind) {
  const std::string name = listener.name;
  if (!bind.ok()) return void(plan.warnings.insert(name + ": not opened: it " + bind.status().message()));
  listener.bind = *bind;
  const auto [owner, added] = plan.listeners.try_emplace(bind->to_string(), std::move(listener));
  if (!added) plan.warnings.insert(name + ": not opened: " + owner->second.name + " has the same address");
}

Result<env::Endpoint> local_address(const model::ConnectProxy& proxy, const std::string& configured) {
  if (configured.empty())
    return port_or_socket(proxy.local_service_address,
                          proxy.local_service_socket_path.empty() ? proxy.local_service_port : 0,
                          proxy.local_service_socket_path);
  const auto parts = base::split_host_port(configured);
  return parts.ok() ? port_or_socket(parts->first, parts->second, {}) : port_or_socket({}, 0, configured);
}

void add_public_listener(Plan& plan, const model::ServiceInstance& service) {
  Settings settings(service.proxy->config, "proxy", plan.warnings);
  ListenerPlan listener{
      .name = "public listener",
      .max_connections = settings.number("max_inbound_connections", kDefaultMaxConnections),
      .handshake_timeout = settings.milliseconds("handshake_timeout_ms", std::chrono::seconds(10)),
      .idle_timeout = settings.milliseconds("local_idle_timeout_ms", {})};
  const Result<env::Endpoint> local = local_address(*service.proxy, settings.text("local_service_address"));
  listener.local = {local.ok() ? *local : env::Endpoint(),
                    settings.milliseconds("local_connect_timeout_ms", std::chrono::seconds(1))};
  if (!local.ok()) listener.refusal = "the local service " + local.status().message();
  const std::string host =
      settings.text("bind_address", service.address.empty() ? "0.0.0.0" : service.address.str());
  std::int64_t port = settings.number("bind_port", 0, UINT16_MAX);
  if (port == 0) port = service.port;
  if (const std::string protocol = base::to_lower(settings.text("protocol", "tcp")); protocol != "tcp")
    plan.warnings.insert(
        "proxy: the protocol " + base::go_quote(protocol) +
        " is forwarded as TCP, so headers such as x-forwarded-client-cert are neither set nor removed");
  settings.report_unread();
  if (port != 0 || !service.socket_path.empty())
    add_listener(plan, std::move(listener), port_or_socket(host, port, service.socket_path.str()));
}

void add_upstream_listener(Plan& plan, const proxycfg::Snapshot& snapshot, const proxycfg::Upstream& upstream,
                           EndpointCache& cache) {
  const model::Upstream& definition = upstream.definition;
  ListenerPlan listener{.name = "upstream " + base::go_quote(definition.destination_name)};
  Settings settings(definition.config, listener.name, plan.warnings);
  Settings limits = settings.object("limits");
  listener.max_connections = limits.number("max_connections", kDefaultMaxConnections);
  auto routes =
      resolve_routes(snapshot, upstream, settings.milliseconds("connect_timeout_ms", kDefaultConnectTimeout),
                     listener.name, plan.warnings, cache);
  listener.refusal = routes.status().message();
  if (routes.ok()) listener.routes = *std::move(routes);
  for (const char* compiled_into_chain : {"protocol", "mesh_gateway"}) settings.skip(compiled_into_chain);
  settings.report_unread();
  limits.report_unread();

  Result<env::Endpoint> bind = port_or_socket(definition.local_bind_address, definition.local_bind_port,
                                              definition.local_bind_socket_path);
  if (!definition.local_bind_socket_mode.empty()) {
    const Result<std::uint64_t> mode = base::parse_go_uint(definition.local_bind_socket_mode, 8);
    if (mode.ok() && *mode <= 0777) {
      listener.socket_mode = static_cast<std::uint32_t>(*mode);
    } else {
      bind = invalid_argument("needs an octal local_bind_socket_mode, such as 0600");
    }
  }
  add_listener(plan, std::move(listener), bind);
}

void report_envoy_features(Plan& plan, const proxycfg::ProxyConfig& config) {
  const model::ConnectProxy& proxy = *config.service->proxy;
  const auto report = [&](const std::string& feature) {
    plan.warnings.insert("proxy: " + feature + " needs Envoy and has no effect");
  };
  if (proxy.mode == "transparent") report("transparent mode, including permissive mutual TLS,");
  if (proxy.expose.checks || !proxy.expose.paths.empty()) report("exposing paths and checks");
  if (proxy.access_logs.enabled) report("the access log");
  for (const model::EnvoyExtension& extension : proxy.envoy_extensions) {
    const model::ExtensionEffect effect = model::effect_of(extension, model::kConnectProxy);
    if (!effect.blocks_inbound && !effect.blocks_outbound)
      report("the extension " + base::go_quote(extension.name));
    for (auto& [address, listener] : plan.listeners) {
      if (listener.local ? effect.blocks_inbound : effect.blocks_outbound)
        listener.refusal =
            "the extension " + base::go_quote(extension.name) + " is not supported, and fails closed";
    }
  }
  for (const auto& [service, identity] : config.identities) {
    for (const model::IntentionPtr& intention : identity.intentions) {
      if (!intention->source_peer.empty())
        plan.warnings.insert("intentions: callers from peer " + base::go_quote(intention->source_peer) +
                             " need Envoy and are refused");
      if (!intention->permissions.empty() || !intention->jwt.empty())
        plan.warnings.insert("intention " + intention->source + " => " + intention->destination +
                             ": HTTP permissions and JWT requirements need Envoy; they deny the connection");
    }
  }
}

}  // namespace

Plan make_plan(const proxycfg::Snapshot& snapshot, EndpointCache& cache) {
  Plan plan;
  add_public_listener(plan, *snapshot.config->service);
  for (const proxycfg::Upstream& upstream : snapshot.config->upstreams)
    add_upstream_listener(plan, snapshot, upstream, cache);
  cache.sweep();
  report_envoy_features(plan, *snapshot.config);
  plan.warnings.insert(snapshot.config->warnings.begin(), snapshot.config->warnings.end());
  for (const auto& [address, listener] : plan.listeners) {
    if (!listener.refusal.empty())
      plan.warnings.insert(listener.name + ": refuses all connections: " + listener.refusal);
  }
  return plan;
}

}  // namespace discovery::proxy
