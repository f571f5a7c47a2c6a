#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "lib/foundation/base/counter.h"
#include "lib/foundation/base/rate_limiter.h"
#include "lib/net/tls/connection.h"

namespace discovery::node {

/// How a port accepts TLS at one moment. A value, so that it can go with a connection to another loop.
struct PortTls {
  std::shared_ptr<const tls::Context> context{};  ///< null: there is no certificate
  Duration timeout{};
  /// For cluster peers, who ask for `peering_name`.
  std::shared_ptr<const tls::Context> peering{};
  std::string peering_name{};
};

/// The incoming TLS handshakes of one event loop. Failures are logged. Threads: that loop's.
class TlsAcceptor {
 public:
  /// `is_peer`: the client was shown the peering certificate, and is not authenticated.
  using Secured = std::function<void(std::unique_ptr<env::Stream>, bool is_peer)>;

  /// For one handshake more than `limit`, the oldest is dropped. `env` and `warnings` outlive it.
  TlsAcceptor(env::Env& env, std::size_t limit, base::RateLimiter& warnings)
      : env_(env), limit_(limit), warnings_(warnings) {}

  void accept(std::unique_ptr<env::Stream> stream, const PortTls& port, Secured secured);
  void warn(const env::Endpoint& remote, const std::string& cause);
  /// How many handshakes are under way. Threads: any.
  std::size_t pending() const { return pending_; }
  /// Drops the oldest, if there is one.
  void push_out();

 private:
  void shake_hands(std::unique_ptr<env::Stream> stream, const PortTls& port, bool is_peer, Secured secured);
  /// The key of a new handshake, for which it makes room.
  std::uint64_t next_number();
  void end(std::uint64_t number);

  env::Env& env_;
  const std::size_t limit_;
  base::RateLimiter& warnings_;
  std::uint64_t last_number_ = 0;
  base::Counter pending_;
  std::map<std::uint64_t, std::unique_ptr<tls::Handshake>> handshakes_;
};

}  // namespace discovery::node
