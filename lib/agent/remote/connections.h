#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/remote/abandoned_changes.h"
#include "lib/agent/remote/agent_address.h"
#include "lib/agent/remote/call_window.h"
#include "lib/agent/remote/connector.h"
#include "lib/agent/remote/multiplexer.h"
#include "lib/agent/remote/options.h"
#include "lib/agent/remote/server_url.h"
#include "lib/foundation/env/env.h"
#include "lib/net/http1/client.h"
#include "lib/net/tls/connection.h"

namespace discovery::remote {

/// Each kind has its own queue and connections, so that none waits behind another.
enum class Traffic : std::uint8_t {
  kProgram,       ///< the program's reads and writes
  kBulk,          ///< those of them that the Multiplexer cannot carry; chosen by Connections
  kLongPoll,      ///< its raw blocking queries
  kWatch,         ///< the first read of a watch
  kLock,          ///< opening and closing sessions, acquiring and releasing
  kRegistration,  ///< with health reports and leases
  kRenewal,       ///< of sessions
  kSpare,         ///< probes that open further connections for kProgram
  kProbe,         ///< whether the agent is alive, and which it is
};

/// One request to the agent.
struct Request {
  http1::ClientRequest message{};  ///< its target begins with "/v1"; the host is filled in
  bool repeatable = true;          ///< doing it twice is as good as doing it once
  bool waits = false;              ///< a blocking query, which may be answered much later
  bool binds_session = false;      ///< creates a session that the agent may end when the connection closes
  Duration timeout{};              ///< for all of it; of one that waits, from when it has a connection
  bool precedes_change = false;    ///< a read that a change depends on; Link::when_settled() waits for it
  /// It is not retransmitted after a timeout or a cancellation. Not for a request that should take effect
  /// even if the program exits before it can repeat it.
  bool must_not_arrive_late = false;
  /// The ID of the service that it changes. Sending it discards that service's AbandonedChanges at its agent.
  std::string service{};
  /// Makes it a stream, which has a connection of its own outside of all limits: takes the body of a response
  /// with status 200 as it arrives, and returns whether to read on. It must not destroy the ticket.
  std::function<bool(std::string_view)> on_body{};
  Traffic traffic = Traffic::kProgram;  ///< unless it waits or is a stream
  /// Called for each agent that may receive the request; a repeatable one can go to several.
  std::function<void(const AgentAddress&)> on_sent{};
};

/// A request that any agent answers without asking a server. Any status will do: Consul answers 404.
Request probe(Traffic traffic, Duration timeout);

/// How a request ended.
struct Ending {
  Result<http1::ClientResponse> response;
  bool sent = false;         ///< the agent may have got it
  bool interrupted = false;  ///< others wait for its connection; it may be asked again
};

/// Keep-alive connections to one agent, or to the first of several that can be reached. A kept connection
/// that turns out to be closed is replaced, and the request repeated, where that does no harm.
///
/// When Traffic::kProgram outgrows its connections, it moves to one HTTP/2 connection, or gets more
/// connections if the agent has no HTTP/2. Each of those answers a probe first, because a proxy at its limit
/// may accept a connection and never read from it.
///
/// Threads: the loop's. Blocks: never. What it hands out must be gone before it.
class Connections {
 public:
  using Done = UniqueFunction<void(Ending&&)>;

  /// A request on its way. Destroying it cancels it: its callback then never runs.
  class Ticket {
   public:
    virtual ~Ticket() = default;
    /// Whether the agent may have got it.
    virtual bool sent() const noexcept = 0;
    /// Call before destroying it to cancel the request; see Request::must_not_arrive_late and
    /// AbandonedChanges.
    virtual void give_up() = 0;
  };

  /// `urls` has at least one; `tls` may be null if none is https. All of it outlives this.
  Connections(env::Env& env, const Options& options, std::vector<ServerUrl> urls,
              std::shared_ptr<const tls::Context> tls);
  ~Connections();
  Connections(const Connections&) = delete;
  Connections& operator=(const Connections&) = delete;

  bool uses_tls() const noexcept { return connector_.tls() != nullptr; }
  /// For connections that are opened from now on.
  void set_tls(std::shared_ptr<const tls::Context> tls) { connector_.set_tls(std::move(tls)); }

  /// Sends a request as soon as there is a connection for it. `done` is called from the loop, never inside
  /// this call. Failures: kUnavailable (no connection, or it broke), kDeadlineExceeded, kResourceExhausted
  /// (Limits), kInvalidArgument (no HTTP request can be made of it).
  [[nodiscard]] std::unique_ptr<Ticket> send(Request request, Done done);

  /// Whether blocking queries have to take turns.
  bool crowded() const noexcept { return !waiting_.queue.empty(); }
  /// How many blocking queries and streams are with the agent.
  std::size_t waiting() const noexcept { return waiting_.active.size() + streams_.active.size(); }
  /// Ends all blocking queries and streams with `why`, and forgets the connections that nobody uses: the
  /// agent does not answer.
  void break_off(const Status& why);
  /// Ends the watches, session renewals and reads of registrations that another agent than the one in use
  /// has yet to answer, so that their owners repeat them.
  void end_stranded();
  /// Leaves the connections to the agent in use, except those with a request.
  void disconnect();
  /// The next URL's turn, if there are several.
  void try_next_url();
  /// Whether there are several URLs, or a name that may have several addresses.
  bool has_alternatives() const;
  /// Says what to do when a new connection has gone to another agent than the previous one.
  void on_moved(UniqueFunction<void()> moved) { moved_ = std::move(moved); }
  /// The agent in use. It has no address until a connection to its URL has succeeded.
  const AgentAddress& current() const noexcept { return current_; }
  const ServerUrl& url(const AgentAddress& agent) const { return urls_.at(agent.url); }
  /// Separate connections to one agent, without failover.
  std::unique_ptr<Connections> to(const AgentAddress& agent) const;
  AbandonedChanges& abandoned() noexcept { return abandoned_; }
  /// Says what to do when the agent closes a connection that nobody uses.
  void on_idle_closed(UniqueFunction<void()> closed) { idle_closed_ = std::move(closed); }
  /// How many connections are open and used by nobody.
  std::size_t idle() const noexcept { return idle_.size(); }

 private:
  class Sending;
  /// Requests of one sort.
  struct Lane {
    std::size_t limit = 0;
    std::list<Sending*> active{};  ///< in the order of their beginning
    std::list<Sending*> queue{};
    bool stalled = false;  ///< the last request that ended has timed out
  };
  struct Idle {
    std::unique_ptr<http1::ClientConnection> connection;
    Duration since{};
    bool reserved = false;  ///< for renewals and the like, in case the agent accepts no new connection
  };

  /// A connection that sessions are bound to. Closing it would end them all, so it outlives requests that are
  /// cancelled or time out.
  struct Bound {
    AgentAddress agent{};
    http1::EncodedRequest request{};
    std::unique_ptr<http1::ClientConnection> connection{};
    bool busy = false;
  };

  Lane& lane(const Request& request) noexcept {
    if (request.on_body) return streams_;
    return request.waits ? waiting_ : by_traffic_[static_cast<std::size_t>(request.traffic)];
  }
  Lane& program() noexcept { return by_traffic_[static_cast<std::size_t>(Traffic::kProgram)]; }
  /// How many of the program's calls may be in flight, once they exceed Lane::limit.
  std::size_t program_capacity();
  bool has_room(const Lane& lane);
  void open_spare();
  /// Now and then opens a connection: only a refused one shows that other programs on the host are running
  /// out of them.
  void test_limit(Duration now);
  /// Whether calls beyond Lane::limit may have caused a refusal that has just arrived.
  bool explains_refusal();
  void note_refusal();
  /// A new connection has reached this agent. Returns whether that is a move.
  bool use(const AgentAddress& agent);
  /// It has accepted a probe's connection without answering, so its URL's other addresses are tried first.
  void avoid(const AgentAddress& agent) { preferences_[agent.url] = {agent.address, /*is_avoided=*/true}; }
  static void interrupt(std::initializer_list<const Lane*> lanes, const Status& why, bool only_stranded);
  void log_crowding();
  void begin_next(Lane& lane);
  std::unique_ptr<http1::ClientConnection> take_idle(bool urgent);
  void keep(const AgentAddress& agent, std::unique_ptr<http1::ClientConnection> connection, bool urgent);
  /// Closes the idle connections beyond Limits::max_connections that have been idle for `age`.
  void trim_idle(Duration age);
  void arm_turns();
  void end_turns();

  env::Env& env_;
  const Options& options_;
  const std::vector<ServerUrl> urls_;
  std::vector<health::Preference> preferences_;  // by URL
  Connector connector_;
  Multiplexer multiplexer_;
  CallWindow window_;
  Duration next_limit_test_{};
  Duration explained_until_{};
  std::optional<Duration> spare_latency_;  // of the last spare connection, if it was answered
  bool peer_keeps_alive_ = true;           // as of the last spare connection
  http1::BufferPool buffers_;
  AgentAddress current_;
  bool has_connected_ = false;
  std::array<Lane, static_cast<std::size_t>(Traffic::kProbe) + 1> by_traffic_;
  Lane waiting_;
  Lane streams_{.limit = SIZE_MAX};
  std::optional<Duration> crowding_logged_at_;
  std::list<Idle> idle_;  // the latest used last
  std::list<Bound> bound_;
  AbandonedChanges abandoned_{env_};
  UniqueFunction<void()> idle_closed_;
  UniqueFunction<void()> moved_;
  std::unique_ptr<env::Timer> turns_;
  std::unique_ptr<env::Timer> trimmer_;        // null unless it is running
  std::list<std::unique_ptr<Ticket>> spares_;  // the probes in flight
};

}  // namespace discovery::remote
