#include "lib/node/serving/listeners.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "lib/agent/local/remedy.h"
#include "lib/foundation/base/process.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/validation.h"
#include "lib/node/settings.h"
#include "lib/node/telemetry/gauges.h"

namespace discovery::node {
namespace {

using agent::Config;
using env::Endpoint;

/// Threads that answer DNS over UDP: one for each processor that may be used, but no more than this, as each
/// keeps answers of its own.
constexpr unsigned kMaxDnsThreads = 4;

/// Where a service listens: at its own addresses, or the client addresses; nowhere if its port is off.
std::vector<Endpoint> endpoints(const std::vector<std::string>& own, const std::vector<std::string>& client,
                                int port) {
  std::vector<Endpoint> result;
  if (port == agent::kPortOff) return result;
  constexpr std::string_view kUnix = "unix://";
  for (const std::string& address : own.empty() ? client : own) {
    if (address.starts_with(kUnix)) {
      result.push_back({address.substr(kUnix.size()), 0});
    } else {
      result.push_back({address, static_cast<std::uint16_t>(port)});
    }
  }
  return result;
}

/// Whether a wildcard among a service's addresses serves both IP families: not if they name both.
bool is_dual_stack(const std::vector<std::string>& own, const std::vector<std::string>& client) {
  bool v4 = false, v6 = false;
  for (const std::string& address : own.empty() ? client : own) {
    if (!address.starts_with("unix://")) (address.find(':') == std::string::npos ? v4 : v6) = true;
  }
  return !(v4 && v6);
}

std::uint32_t octal(const std::string& digits) {
  std::uint32_t value = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), value, 8);
  return value;
}

env::ListenOptions listen_options(const Config& config, const std::vector<std::string>& addresses) {
  return {.unix_mode = octal(config.unix_sockets.mode),
          .unix_user = config.unix_sockets.user,
          .unix_group = config.unix_sockets.group,
          .dual_stack = is_dual_stack(addresses, config.client_addr)};
}

bool is_default_grpc_port(const Config& config, bool secured) {
  return secured ? config.ports.grpc_tls_is_default : config.ports.grpc_is_default;
}

/// Opens a gRPC port at all of its addresses. A default port that cannot be opened yields a warning and none.
Result<std::vector<std::unique_ptr<env::Listener>>> open_grpc_port(env::Env& env, const Config& config,
                                                                   bool secured) {
  const std::vector<std::string>& addresses = secured ? config.addresses.grpc_tls : config.addresses.grpc;
  std::vector<std::unique_ptr<env::Listener>> listeners;
  for (const Endpoint& at :
       endpoints(addresses, config.client_addr, secured ? config.ports.grpc_tls : config.ports.grpc)) {
    auto listener = env.listen(at, listen_options(config, addresses));
    if (listener.ok()) {
      listeners.push_back(*std::move(listener));
      continue;
    }
    const std::string cause = (secured ? "ports.grpc_tls: " : "ports.grpc: ") + listener.status().message();
    if (!is_default_grpc_port(config, secured)) return Status(listener.status().code(), cause);
    env.log().write(Level::kWarn, "agent", "this default gRPC port is disabled: " + cause);
    listeners.clear();
    break;
  }
  return listeners;
}

/// Names the listener and the keys that configure it.
Status listen_error(const std::string& listener, const Status& cause, bool is_unix_socket = false) {
  const std::string key = base::to_lower(listener);
  const std::string keys = is_unix_socket
                               ? "addresses." + key + ", and the user, group and mode in unix_sockets"
                               : "ports." + key + ", addresses." + key + " and client_addr";
  return {cause.code(), agent::with_remedy(listener + ": " + cause.message(), "check " + keys)};
}

}  // namespace

void drop_unusable_grpc_defaults(env::Env& env, Config& config, bool serves) {
  for (const bool secured : {false, true}) {
    if (is_default_grpc_port(config, secured) && (!serves || open_grpc_port(env, config, secured)->empty()))
      (secured ? config.ports.grpc_tls : config.ports.grpc) = agent::kPortOff;
  }
}

grpc::ServerOptions grpc_options(const Config& config) {
  constexpr Duration kShortest = std::chrono::seconds(1);
  grpc::ServerOptions options;
  options.max_connections = std::min(options.max_connections, config.limits.http_max_conns);
  options.keepalive_interval = std::max(config.grpc_keepalive_interval, kShortest);
  options.keepalive_timeout = std::max(config.grpc_keepalive_timeout, kShortest);
  return options;
}

Status Listeners::start() {
  parts_.front_ends.start([this] { return dns_setup(); }, forwarder_);
  if (Status status = listen_http(); !status.ok()) return status;
  for (const bool secured : {false, true}) {
    if (Status status = listen_grpc(secured); !status.ok()) return status;
  }
  return listen_dns();
}

void Listeners::serve(std::unique_ptr<env::Listener> socket, env::Listener::Accepted accepted) {
  env::set_gate(*socket, parts_.front_ends.gate());
  sockets_.emplace_back(std::move(socket))->start(std::move(accepted));
}

void Listeners::stop() {
  sockets_.clear();
  udp_.clear();
  parts_.front_ends.stop_dns();
}

void Listeners::set_zone(std::shared_ptr<const dns::Zone> zone) {
  zone_ = std::move(zone);
  for (const auto& server : udp_) server->set_zone(zone_);
}

/// A recursor that is this very agent would be asked for ever what it asks itself: it is left out.
Result<std::shared_ptr<const dns::Zone>> Listeners::make_zone(const Config& config) const {
  dns::Options options = dns_options(config);
  const std::vector<Endpoint> own = endpoints(config.addresses.dns, config.client_addr, config.ports.dns);
  std::erase_if(options.recursors.servers, [&](const dns::ServerAddress& server) {
    const std::string address = server.ip.to_text();
    const bool here =
        address == advertised_address(parts_.config) || address == "::1" || address.starts_with("127.");
    const bool is_own = std::any_of(own.begin(), own.end(), [&](const Endpoint& at) {
      return at.port == server.port && (at.address == address || (here && model::is_any_address(at.address)));
    });
    if (is_own)
      parts_.env.log().write(Level::kWarn, "dns",
                             "recursor " + address + " is ignored, because it is this agent's own address");
    return is_own;
  });
  Result<dns::Zone> zone = dns::Zone::make(std::move(options));
  if (!zone.ok()) return zone.status();
  return std::make_shared<const dns::Zone>(*std::move(zone));
}

Status Listeners::listen_http() {
  env::ListenOptions options = listen_options(parts_.config, parts_.config.addresses.http);
  for (const Endpoint& at :
       endpoints(parts_.config.addresses.http, parts_.config.client_addr, parts_.config.ports.http)) {
    auto listener = parts_.env.listen(at, options);
    if (!listener.ok()) return listen_error("HTTP", listener.status(), at.is_unix());
    http_endpoints_.push_back((*listener)->local());
    serve(*std::move(listener), std::bind_front(&FrontEnds::serve_http, &parts_.front_ends));
  }
  options.dual_stack = is_dual_stack(parts_.config.addresses.https, parts_.config.client_addr);
  for (const Endpoint& at :
       endpoints(parts_.config.addresses.https, parts_.config.client_addr, parts_.config.ports.https)) {
    if (!parts_.tls.serves_https()) {
      parts_.env.log().write(Level::kWarn, "agent",
                             "HTTPS is not served at " + at.to_string() + ": tls.https.cert_file is not set");
      continue;
    }
    auto listener = parts_.env.listen(at, options);
    if (!listener.ok()) return listen_error("HTTPS", listener.status(), at.is_unix());
    serve(*std::move(listener), std::bind_front(&FrontEnds::serve_https, &parts_.front_ends));
  }
  return {};
}

Status Listeners::listen_grpc(bool secured) {
  const bool for_peers = secured && accepts_peers(parts_.config);
  if (!parts_.has_grpc_services && !for_peers) return {};
  if (secured && !for_peers && !parts_.tls.serves_grpc()) {
    if (parts_.config.ports.grpc_tls != agent::kPortOff)
      parts_.env.log().write(Level::kWarn, "agent",
                             "ports.grpc_tls is not served: tls.grpc.cert_file is not set");
    return {};
  }
  auto listeners = open_grpc_port(parts_.env, parts_.config, secured);
  if (!listeners.ok()) return listeners.status();
  for (std::unique_ptr<env::Listener>& listener : *listeners)
    serve(std::move(listener),
          [this, secured](auto stream) { parts_.front_ends.serve_grpc(std::move(stream), secured); });
  return {};
}

dns::ResponderSetup Listeners::dns_setup() {
  return {zone_,          &parts_.backend, &parts_.env.clock(), &forwarder_, parts_.env.random().next(),
          &parts_.metrics};
}

Status Listeners::listen_dns() {
  for (const Endpoint& at :
       endpoints(parts_.config.addresses.dns, parts_.config.client_addr, parts_.config.ports.dns)) {
    auto listener = parts_.env.listen(
        at, {.dual_stack = is_dual_stack(parts_.config.addresses.dns, parts_.config.client_addr)});
    if (!listener.ok()) return listen_error("DNS", listener.status());
    dns_endpoints_.push_back((*listener)->local());
    serve(*std::move(listener), std::bind_front(&FrontEnds::serve_dns, &parts_.front_ends));
  }
  return parts_.dns_over_udp ? listen_udp() : Status();
}

Status Listeners::listen_udp() {
  for (const Endpoint& at : dns_endpoints_) {
    dns::UdpServer::Setup setup;
    setup.at = at;
    setup.metrics = &parts_.metrics;
    setup.dual_stack = is_dual_stack(parts_.config.addresses.dns, parts_.config.client_addr);
    setup.threads = std::min(base::usable_processors(), kMaxDnsThreads);
    setup.zone = zone_;
    setup.backend = &parts_.backend;
    setup.clock = &parts_.env.clock();
    setup.recursor = &forwarder_;
    setup.log = &parts_.env.log();
    setup.seed = parts_.env.random().next();
    auto server = dns::UdpServer::start(setup);
    if (!server.ok()) return listen_error("DNS", server.status());
    udp_.push_back(*std::move(server));
  }
  return {};
}

void Listeners::collect_metrics() {
  show_dns(parts_.metrics, parts_.front_ends.dns_counters());
  dns::UdpServer::Counters udp;
  for (const auto& server : udp_) udp += server->counters();
  show_dns(parts_.metrics, udp);
  show_dns(parts_.metrics, forwarder_.counters());
}

}  // namespace discovery::node
