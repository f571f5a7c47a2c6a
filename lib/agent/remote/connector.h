#pragma once

#include <memory>
#include <string>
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
    std::string address;  ///< that has accepted the connection; empty until then
    base::Lifetime lifetime;
  };

  /// `tls` may be null if no URL is https.
  Connector(env::Env& env, const Options& options, std::shared_ptr<const tls::Context> tls)
      : env_(env), options_(options), tls_(std::move(tls)), dialer_(env) {}

  const std::shared_ptr<const tls::Context>& tls() const noexcept { return tls_; }
  void set_tls(std::shared_ptr<const tls::Context> tls) { tls_ = std::move(tls); }

  /// Calls `done` from the loop. `timeout` applies to connecting, and again to the handshake, which offers
  /// `protocols` by ALPN. The URL and the protocols must outlive the attempt.
  [[nodiscard]] std::unique_ptr<Attempt> connect(const ServerUrl& url, const health::Preference& preference,
                                                 std::string_view protocols, Duration timeout, Done done);

 private:
  env::Env& env_;
  const Options& options_;
  std::shared_ptr<const tls::Context> tls_;
  health::Dialer dialer_;
};

}  // namespace discovery::remote
