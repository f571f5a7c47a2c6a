#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "lib/foundation/env/env.h"
#include "lib/net/dial/dial.h"
#include "lib/net/http1/parser.h"
#include "lib/net/http1/proxy.h"
#include "lib/net/tls/connection.h"

namespace discovery::health {

/// How a target is reached.
struct Route {
  std::string host;
  std::uint16_t port = 0;
  bool tls = false;
  bool tls_skip_verify = false;
  std::string tls_server_name{};  ///< empty: the host's
  std::string_view protocol{};    ///< tls::Server::protocol
  /// With `tls` or a `protocol`, a tunnel is opened through it. Otherwise the stream ends at the proxy.
  std::optional<http1::Proxy> proxy{};
  Refused* refused = nullptr;  ///< see Dialer::find()
};

/// A connection that is being made: TCP, then a proxy's tunnel (RFC 9110, section 9.3.6) and TLS if the route
/// has them. Destroying it cancels it: its callback then never runs. Threads: the loop's.
class Opening {
 public:
  using Done = UniqueFunction<void(Result<std::unique_ptr<env::Stream>>)>;

  /// Begins at once. `done` is called from the loop, never inside this call. Errors: those of Dialer::dial()
  /// and tls::connect(); kUnavailable if the proxy refuses, or if TLS is needed and `context` is null.
  Opening(env::Env& env, Dialer& dialer, std::shared_ptr<const tls::Context> context, Route route,
          Duration timeout, Done done);
  Opening(const Opening&) = delete;
  Opening& operator=(const Opening&) = delete;

  /// Whether the target was reached, so that a failure is one of TLS.
  bool has_dialed() const noexcept { return has_dialed_; }

 private:
  using Step = void (Opening::*)();
  struct Tunnel {
    std::string request, response;
    http1::HeadScanner scanner;
    char byte = 0;
    std::unique_ptr<env::Timer> timer;
  };

  /// A callback that keeps the stream and continues with `next`, or fails.
  Done then(Step next);
  void on_dialed();
  void open_tunnel();
  void read_tunnel_response();
  void on_target_reached();
  void start_tls(tls::Server server, Step next);
  void succeed();
  void fail(const Status& why);
  Duration left() const;

  env::Env& env_;
  const std::shared_ptr<const tls::Context> context_;
  const Route route_;
  const Duration deadline_;
  Done done_;
  bool has_dialed_ = false;
  std::unique_ptr<Tunnel> tunnel_;
  std::unique_ptr<env::Stream> stream_;
  std::unique_ptr<tls::Handshake> handshake_;
  std::unique_ptr<Dialer::Attempt> attempt_;
};

}  // namespace discovery::health
