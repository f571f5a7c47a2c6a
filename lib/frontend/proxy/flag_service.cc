#include "lib/frontend/proxy/flag_service.h"

#include <memory>
#include <set>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"

namespace discovery::proxy {
namespace {

/// Parses "host:port" or ":port". The port is 0 for anything else.
model::ServiceAddress flag_address(const std::string& text, const std::string& default_host) {
  const auto parts = base::split_host_port(text.starts_with(':') ? default_host + text : text);
  return parts.ok() ? model::ServiceAddress{parts->first, parts->second} : model::ServiceAddress();
}

Status bad_flag(const std::string& flag, const std::string& value, const std::string& expected) {
  return invalid_argument(flag + " " + base::go_quote(value) + ": expected " + expected);
}

Result<model::Upstream> flag_upstream(const std::string& text) {
  const std::string name = text.substr(0, text.find(':')), rest = text.substr(name.size());
  const model::ServiceAddress bind =
      flag_address(rest.find(':', 1) == std::string::npos ? rest : rest.substr(1), "127.0.0.1");
  model::Upstream upstream;
  upstream.destination_name = name.substr(0, name.find('.'));
  if (upstream.destination_name.empty() || upstream.destination_name == "*" || bind.port == 0)
    return bad_flag("-upstream", text, "NAME:PORT or NAME:HOST:PORT, with a port from 1 to 65535");
  const std::string type = name.substr(upstream.destination_name.size());
  if (type.size() > 1 && type != ".service" && type != ".query")
    return bad_flag("-upstream", text, "NAME, NAME.service or NAME.query");
  upstream.destination_type = type == ".query" ? "prepared_query" : "service";
  upstream.local_bind_address = bind.address;
  upstream.local_bind_port = bind.port;
  return upstream;
}

}  // namespace

Result<model::ServicePtr> service_from_flags(const ServiceFlags& flags) {
  if (flags.service.empty())
    return invalid_argument("one of -sidecar-for, -proxy-id and -service is required");
  if (flags.listen.empty() != flags.service_addr.empty())
    return invalid_argument("-listen and -service-addr must be used together");
  if (flags.registers && flags.listen.empty()) return invalid_argument("-register needs -listen");
  if (!flags.registers && !flags.register_id.empty()) return invalid_argument("-register-id needs -register");
  if (flags.listen.empty() && flags.upstreams.empty())
    return invalid_argument("-service needs -upstream or -listen");
  model::ServiceInstance service;
  auto proxy = std::make_shared<model::ConnectProxy>();
  service.kind = model::kConnectProxy;
  service.name = flags.service + "-proxy";
  service.id = service.name.str() + (flags.register_id.empty() ? "" : "-" + flags.register_id);
  service.proxy = proxy;
  proxy->destination_service_name = flags.service;
  std::set<std::pair<std::string, std::int64_t>> taken;
  for (const std::string& text : flags.upstreams) {
    Result<model::Upstream> upstream = flag_upstream(text);
    if (!upstream.ok()) return upstream.status();
    if (!taken.emplace(upstream->local_bind_address, upstream->local_bind_port).second)
      return bad_flag("-upstream", text, "a port that no other upstream uses");
    proxy->upstreams.push_back(*std::move(upstream));
  }
  if (!flags.listen.empty()) {
    const model::ServiceAddress listen = flag_address(flags.listen, "0.0.0.0"),
                                local = flag_address(flags.service_addr, "127.0.0.1");
    if (listen.port == 0) return bad_flag("-listen", flags.listen, "HOST:PORT or :PORT");
    if (local.port == 0) return bad_flag("-service-addr", flags.service_addr, "HOST:PORT or :PORT");
    // No address means all interfaces to the proxy, and the node's address to the catalog.
    if (listen.address != "0.0.0.0" && listen.address != "::") service.address = listen.address;
    service.port = listen.port;
    proxy->local_service_address = local.address;
    proxy->local_service_port = local.port;
  }
  return std::make_shared<const model::ServiceInstance>(std::move(service));
}

}  // namespace discovery::proxy
