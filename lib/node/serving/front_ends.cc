#include "lib/node/serving/front_ends.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "lib/agent/config/connection_limits.h"
#include "lib/foundation/env/stream_bridge.h"
#include "lib/foundation/os/process.h"
#include "lib/net/http2/handler_connection.h"
#include "lib/node/settings.h"

namespace discovery::node {
namespace {

/// Peers present no certificate, so they reach only the service that authenticates them by a secret.
constexpr grpc::ConnectionPolicy kPeerPolicy{
    .path_prefix = "/hashicorp.consul.internal.peerstream.PeerStreamService/",
    .max_message_bytes = std::size_t{50} << 20,
    .stream_window_bytes = grpc::kWanWindowBytes};
constexpr grpc::ConnectionPolicy kClientPolicy{.max_message_bytes = grpc::ServerOptions().max_message_bytes};
constexpr std::size_t kMaxFrontEndHandshakes = 1024;

bool negotiated_http2(const env::Stream& stream) { return tls::negotiated_protocol(stream) == "h2"; }

std::size_t per_client_limit(const agent::Config& config) {
  return connection_options(config).max_connections_per_address;
}

std::size_t per_loop(std::size_t limit, std::size_t loops) { return std::max<std::size_t>(limit / loops, 1); }

}  // namespace

/// What serves on one loop. Connections are dealt evenly, so DNS and TLS get equal shares of their limits.
struct FrontEnds::Servers {
  Servers(env::Loop& on, const Parts& parts, http1::ServerGroup& group, dns::ResponderSetup setup)
      : loop(on),
        api(on.is_main() ? nullptr : std::make_unique<LoopApi>(on, parts.api)),
        http(on.env(), {}, api ? static_cast<http1::Handler&>(*api) : parts.api.main, &group),
        handshakes(on.env(), per_loop(kMaxFrontEndHandshakes, parts.loops.count()), parts.tls.warnings()) {
    dns::TcpServer::Limits limits;
    limits.max_connections = per_loop(limits.max_connections, parts.loops.count());
    if (parts.config.ports.dns != agent::kPortOff) tcp_dns.emplace(on.env(), limits, std::move(setup));
  }

  env::Loop& loop;
  const std::unique_ptr<LoopApi> api;  ///< null on the main loop
  http1::Server http;
  TlsAcceptor handshakes;
  std::optional<dns::TcpServer> tcp_dns;
};

FrontEnds::FrontEnds(const Parts& parts) : parts_(parts), by_loop_(parts.loops.count() + 1) {}
FrontEnds::~FrontEnds() = default;

void FrontEnds::start(std::function<dns::ResponderSetup()> dns, dns::Forwarder& forwarder) {
  forwarder_ = &forwarder;
  if (config::ranks_connections(parts_.config))
    forwarder.set_budget([this] { return admit_outbound(forwarder_->under_way()); });
  dns_setup_ = std::move(dns);
  parts_.loops.set_up_each([this](env::Loop& loop) {
    by_loop_[loop.number()] = std::make_unique<Servers>(loop, parts_, group_, dns_setup_());
    configure(*started_.emplace_back(by_loop_[loop.number()].get()));
    add_to_budget(*started_.back());
  });
}

void FrontEnds::add_to_budget(Servers& servers) {
  using Kind = DescriptorBudget::Kind;
  using Closing = DescriptorBudget::Closing;
  env::Loop& loop = servers.loop;
  budget_.add(Kind::kHttp, {loop, [&http = servers.http] { return http.counters().expendable; },
                            [&http = servers.http](const Closing&) { http.push_out(); }});
  budget_.add(Kind::kHandshake, {loop, [&tls = servers.handshakes] { return tls.pending(); },
                                 [&tls = servers.handshakes](const Closing&) { tls.push_out(); }});
  budget_.add(Kind::kDns,
              {loop, [&dns = servers.tcp_dns] { return dns ? dns->counters().open : base::Counter(); },
               [&dns = servers.tcp_dns](const Closing&) {
                 if (dns) dns->push_out();
               }});
  if (!loop.is_main()) return;
  const auto push_out_grpc = [this](const Closing& closing) {
    parts_.grpc.push_out();
    // The socket is closed on one of the serving loops, ahead of this task.
    for (Servers* const each : started_) each->loop.send([closing] {});
  };
  budget_.add(Kind::kGrpc, {loop, [this] { return parts_.grpc.expendable(); }, push_out_grpc});
  if (rpc::Port* const port = parts_.server_port) {
    budget_.add(Kind::kServerPort,
                {loop, [port] { return port->expendable(); }, [port](const Closing&) { port->push_out(); }});
    port->set_budget([this] { return has_descriptor(Claimant::kServerPort); }, gate(Claimant::kServerPort));
  }
  if (parts_.logins != nullptr && config::ranks_connections(parts_.config))
    parts_.logins->set_budget([this] { return admit_outbound(parts_.logins->under_way()); });
}

env::AcceptGate FrontEnds::gate(Claimant claimant) {
  if (!config::ranks_connections(parts_.config)) return {};
  return {.must_wait = [this, claimant] { return budget_.must_wait(descriptor_usage(), claimant); },
          .on_exhausted =
              [this, claimant] {
                measure_at_ = {};
                has_descriptor(claimant);
              }};
}

DescriptorBudget::Usage FrontEnds::descriptor_usage() {
  std::uint64_t held =
      http_dealer_.seated() + grpc_dealer_.seated() + dns_dealer_.seated() + forwarder_->under_way();
  if (parts_.server_port != nullptr) held += parts_.server_port->connections();
  const std::uint64_t logins = parts_.logins != nullptr ? parts_.logins->under_way() : 0;
  if (const Duration now = parts_.env.clock().monotonic(); now >= measure_at_) {
    file_limit_ = os::open_file_limit();
    if (file_limit_ == 0) file_limit_ = std::numeric_limits<std::uint64_t>::max();
    // It is unknown how many logins have their socket yet, so the earlier value stays if it is possible.
    const std::uint64_t rest = std::min(std::max(os::open_file_count(), held) - held, file_limit_);
    other_files_ = std::clamp(other_files_, rest - std::min(rest, logins), rest);
    // Older kernels have to list the descriptors, so measuring gets a fixed part of the loop's time.
    constexpr int kIntervalPerCost = 50;
    // The lower of two costs, or being preempted once would keep this count for 50 times as long.
    const Duration cost = parts_.env.clock().monotonic() - now;
    measure_at_ = now + std::min(cost, std::exchange(measure_cost_, cost)) * kIntervalPerCost;
  }
  // Each new peer takes up to five, which a fraction of a low limit would not cover.
  constexpr std::uint64_t kForNewPeers = 32;
  const std::uint64_t left = file_limit_ - other_files_;
  return {.held = held + logins,
          .available = left - (parts_.server_port != nullptr ? std::min(kForNewPeers, left / 16) : 0)};
}

/// These sockets cannot give way, so they get only a part of the descriptors.
bool FrontEnds::admit_outbound(std::size_t under_way) {
  const DescriptorBudget::Usage usage = descriptor_usage();
  // Room is made later, since it could close the connection that is being served.
  if (DescriptorBudget::is_tight(usage))
    parts_.env.post(lifetime_.guard([this] { budget_.admit(descriptor_usage(), Claimant::kOutbound); }));
  return under_way < file_limit_ / 4 && budget_.fits_outbound(usage);
}

bool FrontEnds::has_descriptor(Claimant claimant) {
  if (!config::ranks_connections(parts_.config)) return true;
  const DescriptorBudget::Usage usage = descriptor_usage();
  if (budget_.admit(usage, claimant)) return true;
  if (warnings_.allow(parts_.env.clock().monotonic()))
    parts_.env.log().write(Level::kWarn, "agent",
                           "refusing connections: callers hold " + std::to_string(usage.held) + " of " +
                               std::to_string(file_limit_) +
                               " file descriptors, and the rest of the process " +
                               std::to_string(other_files_) + "; raise the open file limit (ulimit -n)");
  return false;
}

void FrontEnds::configure(Servers& servers) {
  servers.http.set_options(connection_options(parts_.config));
  if (servers.api) servers.api->set_default_token(parts_.config.acl.tokens.default_token);
  if (servers.tcp_dns) servers.tcp_dns->set_zone(dns_setup_().zone);
}

void FrontEnds::reconfigure() {
  for (Servers* const servers : started_) servers->loop.run_and_wait([&] { configure(*servers); });
}

/// The reservation is made here, so that of a client's connections the latest is refused.
void FrontEnds::serve_http(StreamPtr stream) {
  if (!has_descriptor()) return;
  auto reservation = group_.reserve(stream->remote(), per_client_limit(parts_.config));
  http_dealer_.deal(std::move(stream),
                    [this, reservation = std::move(reservation)](env::Loop& loop, StreamPtr dealt) mutable {
                      by_loop_[loop.number()]->http.accept(std::move(dealt), std::move(reservation),
                                                           {.serve = http2::serve_handler});
                    });
}

void FrontEnds::serve_https(StreamPtr stream) {
  if (!has_descriptor()) return;
  auto take = [this, port = parts_.tls.https(), limit = per_client_limit(parts_.config)](env::Loop& loop,
                                                                                         StreamPtr dealt) {
    Servers& servers = *by_loop_[loop.number()];
    servers.handshakes.accept(std::move(dealt), port, [this, &servers, limit](StreamPtr secured, bool) {
      auto reservation = group_.reserve(secured->remote(), limit);
      servers.http.accept(std::move(secured), std::move(reservation),
                          {negotiated_http2, http2::serve_handler});
    });
  };
  http_dealer_.deal(std::move(stream), std::move(take));
}

void FrontEnds::serve_grpc(StreamPtr stream, bool secured) {
  if (!has_descriptor()) return;
  grpc_dealer_.deal(
      std::move(stream), [this, secured, port = parts_.tls.grpc()](env::Loop& loop, StreamPtr dealt) {
        if (!secured) return take_grpc(loop, std::move(dealt), false);
        by_loop_[loop.number()]->handshakes.accept(
            std::move(dealt), port, std::bind_front(&FrontEnds::take_grpc, this, std::ref(loop)));
      });
}

/// Calls are served on the main loop, which owns the watches that feed them.
void FrontEnds::take_grpc(env::Loop& loop, StreamPtr stream, bool is_peer) {
  env::bridge_to_main(loop, std::move(stream), [this, is_peer](StreamPtr bridged) {
    if (!closing_) parts_.grpc.accept(std::move(bridged), is_peer ? kPeerPolicy : kClientPolicy);
  });
}

void FrontEnds::serve_dns(StreamPtr stream) {
  if (!has_descriptor()) return;
  dns_dealer_.deal(std::move(stream), [this](env::Loop& loop, StreamPtr dealt) {
    if (auto& server = by_loop_[loop.number()]->tcp_dns) server->accept(std::move(dealt));
  });
}

void FrontEnds::stop_dns() {
  for (Servers* const servers : started_) servers->loop.run_and_wait([servers] { servers->tcp_dns.reset(); });
}

void FrontEnds::shutdown(Duration grace, UniqueFunction<void()> done) {
  closing_ = true;
  if (started_.empty()) return parts_.env.post(std::move(done));
  const auto remaining =
      std::make_shared<std::pair<std::size_t, UniqueFunction<void()>>>(started_.size(), std::move(done));
  const auto one_done = [remaining] {
    if (--remaining->first == 0) std::exchange(remaining->second, nullptr)();
  };
  for (Servers* const servers : started_) {
    servers->loop.send([servers, grace, one_done] {
      servers->http.shutdown(grace, [servers, one_done] { servers->loop.send_to_main(one_done); });
    });
  }
}

http1::ServerCounters FrontEnds::http_counters() const {
  http1::ServerCounters sum;
  for (const Servers* const servers : started_) sum += servers->http.counters();
  return sum;
}

dns::TcpServer::Counters FrontEnds::dns_counters() const {
  dns::TcpServer::Counters sum;
  for (const Servers* const servers : started_) {
    if (servers->tcp_dns) sum += servers->tcp_dns->counters();
  }
  return sum;
}

void FrontEnds::flush_metrics() {
  for (Servers* const servers : started_) {
    if (servers->api) servers->api->flush_metrics();
  }
}

}  // namespace discovery::node
