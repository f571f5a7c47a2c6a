#pragma once

#include <string_view>

#include "lib/net/grpc/client.h"

namespace discovery::peering {

/// Either end of a gRPC stream. Threads: the loop's.
class Channel {
 public:
  virtual ~Channel() = default;
  virtual void send(std::string_view message) = 0;
  /// No message follows.
  virtual void finish_sending() = 0;
  virtual bool writable() const = 0;
  virtual void set_paused(bool paused) = 0;
  /// Ends the stream. Only a dialer is told why.
  virtual void close(grpc::StatusCode code, std::string_view reason) = 0;

  /// Null: events are dropped.
  void set_handler(grpc::ClientHandler* handler) { handler_ = handler; }
  grpc::ClientHandler* handler() const { return handler_; }

 private:
  grpc::ClientHandler* handler_ = nullptr;
};

}  // namespace discovery::peering
