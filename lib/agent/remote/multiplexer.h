#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "lib/agent/remote/connector.h"
#include "lib/net/http1/client.h"

namespace discovery::remote {

/// The HTTP/2 connection that concurrent calls share. It carries no call until the peer has answered a ping,
/// so trying it on an agent or proxy that only speaks HTTP/1.1 is harmless.
///
/// Threads: the loop's. Blocks: never.
class Multiplexer {
  struct Connection;

 public:
  using Done = UniqueFunction<void(Result<http1::ClientResponse>&&)>;

  /// One request. Destroying it resets its stream, and its callbacks then never run.
  class Stream {
   public:
    Stream() = default;
    ~Stream();
    Stream(const Stream&) = delete;
    Stream& operator=(const Stream&) = delete;

   private:
    friend class Multiplexer;
    std::shared_ptr<Connection> connection_;
    std::int32_t id_ = 0;
    base::Lifetime lifetime_;
  };

  /// `on_change` is called from the loop when an attempt to connect has ended, or another may begin.
  /// `on_reached` gets the address that an attempt has reached, and returns whether to go on with it.
  Multiplexer(env::Env& env, const Limits& limits, Connector& connector, std::function<void()> on_change,
              std::function<bool(const std::string&)> on_reached);

  /// Whether a request is valid in HTTP/2, and too small to delay others.
  static bool can_carry(const http1::ClientRequest& request);

  /// Connects, unless it is connected, connecting or waiting to retry. `url` must outlive this.
  void connect(const ServerUrl& url, const health::Preference& preference);
  /// Stops using the connection, which closes after its last stream, and forgets what the peer supports.
  void reset();
  /// How many streams the connection allows; 0 if there is none that is known to work.
  std::size_t capacity(Duration now);
  /// Whether the last peer that was reached did not speak HTTP/2.
  bool unsupported() const noexcept { return rejections_ > 0; }

  /// Starts `stream`. The errors and `on_sent` are those of http2::ClientConnection::ask().
  /// REQUIRES: can_carry(request), and capacity() is not 0.
  void send(Stream& stream, const http1::ClientRequest& request, std::function<void()> on_sent, Done done);

 private:
  void on_connected(Result<std::unique_ptr<env::Stream>> stream);
  void on_rejected();
  void end_attempt(Duration pause);

  env::Env& env_;
  const Limits& limits_;
  Connector& connector_;
  const std::function<void()> on_change_;
  const std::function<bool(const std::string&)> on_reached_;
  const std::unique_ptr<env::Timer> timer_;
  const ServerUrl* url_ = nullptr;
  bool may_connect_ = true;
  std::uint32_t rejections_ = 0;  // in a row
  std::unique_ptr<Connector::Attempt> attempt_;
  std::shared_ptr<Connection> candidate_;  // awaits the response to its ping
  std::shared_ptr<Connection> connection_;
};

}  // namespace discovery::remote
