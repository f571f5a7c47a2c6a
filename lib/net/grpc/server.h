#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/base/intrusive_list.h"
#include "lib/foundation/env/env.h"
#include "lib/net/grpc/call.h"

namespace discovery::grpc {

struct ServerOptions {
  /// For one more, the connection that has had no authorized call for longest is closed, or else the new one.
  std::size_t max_connections = 16384;
  std::size_t max_calls = 16384;  ///< for one more, the oldest unauthorized call is reset
  std::uint32_t max_calls_per_connection = 2048;
  std::size_t max_metadata_bytes = std::size_t{16} << 10;
  std::size_t max_message_bytes = std::size_t{4} << 20;  ///< of a client's message
  /// \name Buffered and retained memory. Over a limit, the call that holds most is reset.
  /// @{
  std::size_t max_call_bytes = std::size_t{64} << 20;
  std::size_t max_connection_bytes = std::size_t{128} << 20;
  std::size_t max_server_bytes = std::size_t{256} << 20;
  /// @}
  Duration handshake_timeout = std::chrono::seconds(10);
  Duration write_timeout = std::chrono::seconds(60);  ///< for a client that reads nothing
  Duration keepalive_interval = std::chrono::seconds(30);
  Duration keepalive_timeout = std::chrono::seconds(20);
};

/// What the client of one connection may do.
struct ConnectionPolicy {
  std::string_view path_prefix{};  ///< static text; other methods get PERMISSION_DENIED
  std::size_t max_message_bytes = 0;
  std::uint32_t stream_window_bytes = NGHTTP2_INITIAL_WINDOW_SIZE;
  StatusCode truncated_status = StatusCode::kInternal;  ///< for a request that ends inside a message
};

/// A gRPC server. Every method is a bidirectional stream; a unary one answers its only message and finishes.
/// Destroying it closes all connections. Threads: the loop's, but not inside a handler. Blocks: never.
class Server {
 public:
  /// Creates the handler of a call. May return null after finishing the call.
  using Method = std::function<std::unique_ptr<CallHandler>(ServerCall& call)>;
  struct Usage {
    std::size_t connections = 0, calls = 0, bytes = 0;
  };

  Server(env::Env& env, const ServerOptions& options);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// `path` is "/package.Service/Method", or "/package.Service/" for that service's other methods, or "/" for
  /// all others. A call that matches none gets UNIMPLEMENTED.
  void add_method(std::string path, Method method);
  /// Also finishes the method's calls with UNAVAILABLE and destroys their handlers.
  void remove_method(std::string_view path);
  /// Serves the connections of a listener as well.
  void serve(std::unique_ptr<env::Listener> listener);
  /// Serves one connection under its own policy.
  void accept(std::unique_ptr<env::Stream> stream, const ConnectionPolicy& policy);
  /// Stops listening, removes all methods, and closes each connection once its output is sent.
  void shutdown();

  Usage usage() const { return {connections_.size(), calls_, bytes_}; }
  /// How many connections have no authorized call.
  std::size_t expendable() const { return connections_.size() - authorized_connections_; }
  /// Closes the oldest of them. False if there is none.
  bool push_out();

 private:
  class Connection;
  class ActiveCall;

  const Method* find_method(std::string_view path) const;
  void enforce_memory_limit();

  env::Env& env_;
  const ServerOptions options_;
  std::map<std::string, Method, std::less<>> methods_;
  std::size_t calls_ = 0, bytes_ = 0, unauthorized_bytes_ = 0, authorized_connections_ = 0;
  std::uint64_t last_connection_ = 0;
  base::IntrusiveList<Connection> expendable_;  ///< without an authorized call
  base::IntrusiveList<ActiveCall> unauthorized_;
  std::map<std::uint64_t, std::unique_ptr<Connection>> connections_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
};

}  // namespace discovery::grpc
