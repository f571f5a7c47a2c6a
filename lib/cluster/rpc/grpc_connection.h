#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/cluster/rpc/server_connection.h"
#include "lib/net/http2/client.h"

namespace discovery::rpc {

/// Unary gRPC calls to one server's port. They share a connection, which is opened on demand and closed when
/// idle. Threads: the loop's. Blocks: never. It outlives its tickets, and `dial` outlives it.
class GrpcConnection {
 public:
  GrpcConnection(env::Env& env, const ServerConnection::Dial& dial, std::string address,
                 const ServerConnection::Limits& limits);

  /// As ServerConnection::call().
  [[nodiscard]] std::unique_ptr<ServerConnection::Ticket> call(std::string path,
                                                               std::vector<http2::Field> metadata,
                                                               std::string_view message, Duration timeout,
                                                               ServerConnection::Done done);
  /// How many calls are under way.
  std::size_t calls() const noexcept { return calls_.size(); }

 private:
  class UnaryCall;

  void dial();
  void on_greeted();
  /// Fails all calls.
  void close(const Status& why);

  env::Env& env_;
  const ServerConnection::Dial& dial_;
  const std::string address_;
  const ServerConnection::Limits limits_;
  const std::unique_ptr<env::Timer> idle_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, UnaryCall*> calls_;
  bool dialing_ = false;
  std::unique_ptr<env::Stream> stream_;  // until its first byte is written
  std::unique_ptr<http2::ClientConnection> connection_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::rpc
