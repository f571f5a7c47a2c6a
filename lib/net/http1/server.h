#pragma once

/// \file
/// The HTTP/1.1 server (RFC 9110, RFC 9112), with the answers of Go's net/http where a request never reaches
/// a handler, as those who know Consul expect them.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/foundation/base/counter.h"
#include "lib/foundation/env/env.h"
#include "lib/net/http1/handler.h"
#include "lib/net/http1/server_group.h"

namespace discovery::http1 {

/// The limits of a server. Each has a counter in ServerCounters.
struct ServerOptions {
  /// In all. For one more, an idle one is closed, or one on which no caller with credentials waits for an
  /// answer; if there is none, the new one.
  std::size_t max_connections = 65536;
  /// Unanswered ones; for one more, the oldest on its loop is cut off. Half of the smallest limit on blocking
  /// queries behind the server.
  std::size_t max_anonymous_requests = 8192;
  /// Consul's limits.http_max_conns_per_client; 0 is no limit. If the handler expects credentials, a surplus
  /// connection serves requests that have them, until such requests occupy this many connections.
  std::size_t max_connections_per_address = 200;
  std::size_t max_header_bytes = (1U << 20) + 4096;  ///< of one request's line and fields; over it 431
  /// What is read, and thrown away, of a refused body, within ServerState::kLingerTimeout in all. Beyond it
  /// the connection ends with bytes unread, which keeps the answer from a client that sends all before it
  /// reads.
  std::size_t max_drain_bytes = 16U << 20;
  /// What all requests that are coming in may take, beyond a small buffer each. Over it, the connection goes
  /// whose request began first; a single one may have all of it.
  std::size_t max_incoming_bytes = 128U << 20;
  /// What all large answers that are going out may take; those that several get count once. For one more,
  /// those go whose clients are slow (kSlowSlice); if that is not enough, it is 503 instead.
  std::size_t max_outgoing_bytes = 256U << 20;
  std::size_t max_refusals = 64;  ///< surplus connections that are not being served; the oldest goes
  Duration header_timeout = std::chrono::seconds(10);  ///< from a request's first byte to its last field
  Duration body_timeout = std::chrono::seconds(30);    ///< between two pieces of a request's body
  Duration idle_timeout = std::chrono::seconds(120);   ///< between two requests, and before the first
  Duration write_timeout = std::chrono::seconds(60);   ///< a client that does not take its answer
};

/// What a server has seen. Gauges go up and down, the others only up.
struct ServerCounters {
  base::Counter open;        ///< gauge: connections
  base::Counter waiting;     ///< gauge: requests that a handler has not yet answered
  base::Counter expendable;  ///< gauge: connections that Server::push_out() may close
  base::Counter accepted;
  base::Counter requests;             ///< handed to the handler
  base::Counter refused_total;        ///< over max_connections, and no other one was idle
  base::Counter pushed_out;           ///< idle, to make room for another one
  base::Counter refused_per_address;  ///< over max_connections_per_address
  base::Counter bad_requests;         ///< answered here: malformed, too long a head, unknown coding
  base::Counter bodies_too_large;
  base::Counter incoming_bytes;   ///< gauge: see max_incoming_bytes
  base::Counter outgoing_bytes;   ///< gauge: see max_outgoing_bytes
  base::Counter cut_incoming;     ///< cut off because of max_incoming_bytes
  base::Counter cut_outgoing;     ///< cut off because of max_outgoing_bytes
  base::Counter refused_answers;  ///< 503 because of max_outgoing_bytes
  base::Counter out_of_memory;    ///< requests that the system had no memory for: 503 or cut off
  base::Counter timed_out;        ///< cut off by one of the four timeouts
  base::Counter disconnects;      ///< clients that went before their answer
  base::Counter unanswered;       ///< Responders destroyed before their client had gone (answered 500)

  /// The gauges of bytes are meaningful only as the sum over a ServerGroup.
  ServerCounters& operator+=(const ServerCounters& other);
};

class ServerState;

/// Another version of HTTP, served with the same handler, limits and counters.
struct AlternateProtocol {
  /// If null, a client selects it by starting with the preface of HTTP/2 and kCleartextSetting.
  bool (*is_spoken_on)(const env::Stream& stream) = nullptr;
  /// Takes over a connection. `surplus`: it is beyond the limit of its address.
  void (*serve)(ServerState& server, std::unique_ptr<env::Stream> stream, bool surplus) = nullptr;
};

/// Serves requests on any number of listeners. Keep-alive, pipelining (one request at a time, answers in
/// order), chunked bodies, Expect: 100-continue, HTTP/1.0. Threads: the loop's. Blocks: never. Owns: its
/// listeners and connections, not `handler` and `env`, which outlive it. Destroying it closes all at once;
/// Responders that are still held elsewhere go on to nowhere, harmlessly.
class Server {
 public:
  /// The limits hold for all servers of `group` together, which outlives them; null: for this one.
  Server(env::Env& env, ServerOptions options, Handler& handler, ServerGroup* group = nullptr);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Serves the connections of a listener as well.
  void serve(std::unique_ptr<env::Listener> listener, const AlternateProtocol& alternate = {});
  /// Serves one connection, which is surplus if its reservation was refused.
  void accept(std::unique_ptr<env::Stream> stream, ServerGroup::Reservation reservation,
              const AlternateProtocol& alternate = {});

  /// Closes a connection as if max_connections were reached.
  void push_out();

  /// Changes the limits, for connections and requests to come.
  void set_options(const ServerOptions& options);

  /// Stops listening, ends idle connections at once and the others after their answer, at the latest after
  /// `grace`. Then calls `done`, from the loop; destroying the server drops it. Call it once.
  void shutdown(Duration grace, UniqueFunction<void()> done);

  /// Threads: any.
  const ServerCounters& counters() const noexcept;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace discovery::http1
