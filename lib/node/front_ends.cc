#include "lib/node/front_ends.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "lib/agent/local/connection_limits.h"
#include "lib/foundation/env/stream_bridge.h"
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
        handshakes(on.env(), per_loop(agent::connection_limits(parts.config).handshakes, parts.loops.count()),
                   parts.tls.warnings()) {
    dns::TcpServer::Limits limits;
    limits.max_connections = per_loop(agent::connection_limits(parts.config).dns, parts.loops.count());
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

void FrontEnds::start(std::function<dns::ResponderSetup()> dns) {
  dns_setup_ = std::move(dns);
  parts_.loops.set_up_each([this](env::Loop& loop) {
    by_loop_[loop.number()] = std::make_unique<Servers>(loop, parts_, group_, dns_setup_());
    configure(*started_.emplace_back(by_loop_[loop.number()].get()));
  });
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
  auto reservation = group_.reserve(stream->remote(), per_client_limit(parts_.config));
  http_dealer_.deal(std::move(stream),
                    [this, reservation = std::move(reservation)](env::Loop& loop, StreamPtr dealt) mutable {
                      by_loop_[loop.number()]->http.accept(std::move(dealt), std::move(reservation));
                    });
}

void FrontEnds::serve_https(StreamPtr stream) {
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
