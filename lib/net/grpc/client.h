#pragma once

/// \file
/// A gRPC client for bidirectional streams. Threads: the loop's. Blocks: never.

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/env/env.h"
#include "lib/net/grpc/framing.h"

namespace discovery::grpc {

/// Receives one call's events from the loop, never inside a function of ClientCall. It may destroy the call.
class ClientHandler {
 public:
  virtual ~ClientHandler() = default;
  /// `message` is valid until this returns.
  virtual void on_message(std::string_view message) = 0;
  virtual void on_writable() {}
  /// The last event. A broken connection is kUnavailable, and an oversized message kResourceExhausted.
  virtual void on_end(StatusCode code, std::string_view message) = 0;
};

/// The client's side of one call. Destroying it cancels the call and drops unsent messages.
class ClientCall {
 public:
  virtual ~ClientCall() = default;
  /// Queues a message. More than 64 MiB of unsent messages end the call with kResourceExhausted.
  virtual void send(std::string_view message) = 0;
  /// Whether the server keeps up. If not, ClientHandler::on_writable() follows when it has.
  virtual bool writable() const = 0;
  /// Tells the server that the queued messages are the last.
  virtual void half_close() = 0;
  /// While paused, no message is delivered, and flow control stops the server.
  virtual void set_paused(bool paused) = 0;
};

struct CallOptions {
  std::string authority;
  std::string path;     ///< "/package.Service/Method"
  bool secure = false;  ///< whether the stream is TLS
  std::vector<http2::Field> metadata{};
  std::size_t max_message_bytes = std::size_t{4} << 20;  ///< of a server's message
  Duration keepalive_interval = std::chrono::seconds(30);
  Duration keepalive_timeout = std::chrono::seconds(10);
};

/// Starts a call that has a connected stream to itself. `handler` outlives the call.
std::unique_ptr<ClientCall> start_call(env::Env& env, std::unique_ptr<env::Stream> stream,
                                       const CallOptions& options, ClientHandler& handler);

}  // namespace discovery::grpc
