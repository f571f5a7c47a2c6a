#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include <discovery/async.h>

#include "lib/agent/remote/options.h"
#include "lib/agent/remote/server_url.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/net/dial/dial.h"
#include "lib/net/tls/connection.h"

namespace discovery::remote {

/// Opens connections to an agent's URL: TCP or a Unix socket, with or without TLS. Threads: the loop's.
class Connector {
 public:
  using Done = UniqueFunction<void(Result<std::unique_ptr<env::Stream>>)>;

  /// Destroying it cancels the attempt. Its callback may do that.
  struct Attempt {
    std::unique_ptr<health::Dialer::Attempt> dial;
    std::unique_ptr<tls::Handshake> handshake;
    base::Lifetime lifetime;
  };

  /// `tls` may be null if no URL is https.
  Connector(env::Env& env, const Options& options, std::shared_ptr<const tls::Context> tls)
      : env_(env), options_(options), tls_(std::move(tls)), dialer_(env) {}

  const std::shared_ptr<const tls::Context>& tls() const noexcept { return tls_; }
  void set_tls(std::shared_ptr<const tls::Context> tls) { tls_ = std::move(tls); }

  /// The peer is the agent in use. A name's other addresses are tried after it, or first once it has
  /// accepted a probe's connection without answering.
  void set_peer(const env::Endpoint& peer) {
    peer_ = peer;
    avoids_peer_ = false;
  }
  void avoid_peer() noexcept { avoids_peer_ = true; }
  bool is_other_peer(const env::Endpoint& remote) const { return !peer_.address.empty() && remote != peer_; }

  /// Calls `done` from the loop. `timeout` applies to connecting, and again to the handshake, which offers
  /// `protocols` by ALPN. The URL and the protocols must outlive the attempt.
  [[nodiscard]] std::unique_ptr<Attempt> connect(const ServerUrl& url, std::string_view protocols,
                                                 Duration timeout, Done done);

 private:
  env::Env& env_;
  const Options& options_;
  std::shared_ptr<const tls::Context> tls_;
  health::Dialer dialer_;
  env::Endpoint peer_;
  bool avoids_peer_ = false;
};

}  // namespace discovery::remote
