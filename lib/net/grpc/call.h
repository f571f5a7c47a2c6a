#pragma once

/// \file
/// The interface between the gRPC server and its services. Threads: the loop's. Blocks: never.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "lib/net/grpc/framing.h"

namespace discovery::grpc {

/// The server's side of one call. It outlives its handler. After the call's end, all of this does nothing.
class ServerCall {
 public:
  virtual ~ServerCall() = default;

  /// "/package.Service/Method".
  virtual std::string_view path() const = 0;
  virtual const std::vector<http2::Field>& all_metadata() const = 0;
  /// The first value of a lower-case metadata key; empty if there is none.
  virtual std::string_view metadata(std::string_view key) const = 0;
  /// Queues a message. A handler that ignores writable() is eventually reset by the memory limits.
  void send(std::string_view message) { send_framed(frame(message)); }
  /// The same for one or more results of frame(), joined.
  virtual void send_framed(std::string_view messages) = 0;
  /// Adds to the response's header section. No effect after the first message.
  virtual void add_response_metadata(http2::Field field) = 0;
  /// Whether the client keeps up. If not, CallHandler::on_writable() follows when it has.
  virtual bool writable() const = 0;
  /// Ends the call after the queued messages.
  virtual void finish(StatusCode code, std::string_view message) = 0;
  /// While paused, no message is delivered, and flow control stops the client.
  virtual void set_paused(bool paused) = 0;
  /// Declares the memory that the handler holds at the client's request, which counts toward the limits.
  virtual void set_retained_bytes(std::size_t bytes) = 0;
  /// The caller has shown credentials, or needs none. Until then the call gives way to others at any limit.
  virtual void set_authorized() = 0;
  /// The client's IP address, if it has one.
  virtual std::string_view remote_address() const = 0;
  virtual std::uint16_t remote_port() const = 0;
};

/// Serves one call, and is destroyed when that ends for any reason. It is called and destroyed from the loop,
/// never inside a function of ServerCall.
class CallHandler {
 public:
  virtual ~CallHandler() = default;
  /// `message` is valid until this returns.
  virtual void on_message(std::string_view message) = 0;
  /// The client has sent its last message.
  virtual void on_half_close() = 0;
  virtual void on_writable() {}
};

}  // namespace discovery::grpc
