#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/net/dial/dial.h"
#include "lib/net/http1/client.h"
#include "lib/net/tls/connection.h"

namespace discovery::remote {

/// What bounds the traffic with a remote agent; a call over a limit gets kResourceExhausted.
struct Limits {
  std::size_t max_connections = 8;  ///< for what is answered at once
  /// Blocking queries that wait at a time, each on a connection of its own. If there are more, they take
  /// turns of kTurn, the longest waiting first.
  std::size_t max_waiting = 64;
  std::size_t max_queued = 16384;                        ///< requests that wait for a connection
  std::size_t max_answer_bytes = std::size_t{64} << 20;  ///< of one answer's body
  std::size_t max_cached_answers = 256;                  ///< files below cache_dir
  std::size_t max_cached_bytes = std::size_t{4} << 20;   ///< of one of them; a longer answer is not kept
  std::size_t max_txn_operations = 128;                  ///< as Consul's servers have it
  Duration connect_timeout = std::chrono::seconds(5);    ///< for one address, TLS included
  Duration call_timeout = std::chrono::seconds(30);      ///< where Call::timeout is 0
  Duration wait = std::chrono::minutes(5);               ///< of the blocking query behind a watch
  Duration poll = std::chrono::seconds(10);  ///< what cannot be waited for is asked again after this
  /// When nothing was heard for so long while something is watched, the agent is asked for a sign of life. It
  /// has pulse_timeout to give it.
  Duration pulse = std::chrono::seconds(10);
  Duration pulse_timeout = std::chrono::seconds(5);
  Duration min_retry = std::chrono::milliseconds(100);  ///< after a failure; doubled with each further one
  Duration max_retry = std::chrono::seconds(10);
  Duration grace =
      std::chrono::seconds(1);  ///< so long a first answer is waited for before an old one is shown

  static constexpr Duration kTurn = std::chrono::seconds(2);
};

/// How long a blocking query waits at an agent of Consul's kind
/// (https://developer.hashicorp.com/consul/api-docs/features/blocking).
inline constexpr Duration kDefaultWait = std::chrono::minutes(5);
inline constexpr Duration kMaxWait = std::chrono::minutes(10);

/// When the answer to one that waits for `wait` is overdue: an agent adds up to a sixteenth.
constexpr Duration patience(Duration wait) { return wait + wait / 16 + std::chrono::seconds(10); }

/// Which agent is asked, and how.
struct Options {
  /// "http://host:port", "https://host:port" or "unix:///path", perhaps with a path below which the API lies.
  /// The first that can be reached is asked until it cannot be.
  std::vector<std::string> urls{"http://127.0.0.1:8500"};
  std::string token{};       ///< where Call::token is empty
  std::string datacenter{};  ///< where Call::datacenter is empty; empty: the agent's own
  tls::Context::Options tls{};
  std::string tls_server_name{};  ///< whose certificate an https server must show; empty: that of its host
  /// Where the latest answers are kept for the time after a restart; empty: nowhere. One process at a time
  /// may use a directory.
  std::string cache_dir{};
  Limits limits{};
};

// --- server URL --------------------------------------------------------------------------------------------

/// Where an agent serves its HTTP API.
struct ServerUrl {
  bool tls = false;
  std::string host{};  ///< empty: a Unix socket
  std::uint16_t port = 0;
  std::string socket{};     ///< the path of a Unix socket
  std::string authority{};  ///< the Host field
  std::string prefix{};     ///< what comes before "/v1", without a slash at the end
  std::string text{};       ///< as it was written
};

/// Reads "http://host:port/prefix", "https://..." or "unix:///path". kInvalidArgument, also for a URL with a
/// user or a query. Pure.
Result<ServerUrl> parse_server_url(std::string_view text);

// --- connections -------------------------------------------------------------------------------------------

/// One request to the agent.
struct Request {
  http1::ClientRequest message{};  ///< its target begins with "/v1"; the host is filled in
  bool repeatable = true;          ///< doing it twice is as good as doing it once
  bool waits = false;              ///< a blocking query, which may be answered much later
  bool binds_session = false;      ///< creates a session that the agent may end when the connection closes
  Duration timeout{};              ///< for all of it; of one that waits, from when it has a connection
};

/// How a request ended.
struct Ending {
  Result<http1::ClientResponse> response;
  bool sent = false;         ///< the agent may have got it
  bool interrupted = false;  ///< others wait for its connection; it may be asked again
};

/// Keep-alive connections to one agent, or to the first of several that can be reached. A kept connection
/// that turns out to be closed is replaced, and the request repeated, where that does no harm.
///
/// Threads: the loop's. Blocks: never. What it hands out must be gone before it.
class Connections {
 public:
  using Done = UniqueFunction<void(Ending)>;

  /// A request on its way. Destroying it cancels it: its callback then never runs.
  class Ticket {
   public:
    virtual ~Ticket() = default;
    /// Whether the agent may have got it.
    virtual bool sent() const noexcept = 0;
  };

  /// `urls` has at least one; `tls` may be null if none is https. All of it outlives this.
  Connections(env::Env& env, const Options& options, std::vector<ServerUrl> urls,
              std::shared_ptr<const tls::Context> tls);
  ~Connections();
  Connections(const Connections&) = delete;
  Connections& operator=(const Connections&) = delete;

  /// Sends a request as soon as there is a connection for it. `done` is called from the loop, never inside
  /// this call. Failures: kUnavailable (no connection, or it broke), kDeadlineExceeded, kResourceExhausted
  /// (Limits), kInvalidArgument (no HTTP request can be made of it).
  [[nodiscard]] std::unique_ptr<Ticket> send(Request request, Done done);

  /// Whether blocking queries have to take turns.
  bool crowded() const noexcept { return !waiting_.queue.empty(); }
  /// How many blocking queries are with the agent.
  std::size_t waiting() const noexcept { return waiting_.active.size(); }
  /// Ends all blocking queries with `why`, and forgets the connections that nobody uses: the agent does not
  /// answer.
  void break_off(const Status& why);
  /// The next URL's turn, if there are several.
  void try_next_url();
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
  };
  struct Idle {
    std::size_t url = 0;
    std::unique_ptr<http1::ClientConnection> connection;
  };

  /// A connection that sessions are bound to. Closing it would end them all, so it outlives requests that are
  /// cancelled or time out.
  struct Bound {
    std::size_t url = 0;
    http1::EncodedRequest request{};
    std::unique_ptr<http1::ClientConnection> connection{};
    bool busy = false;
  };

  Lane& lane(bool waits) noexcept { return waits ? waiting_ : short_; }
  void begin_next(Lane& lane);
  std::unique_ptr<http1::ClientConnection> take_idle();
  void keep(std::size_t url, std::unique_ptr<http1::ClientConnection> connection);
  void arm_turns();
  void end_turns();

  env::Env& env_;
  const Options& options_;
  const std::vector<ServerUrl> urls_;
  const std::shared_ptr<const tls::Context> tls_;
  health::Dialer dialer_;
  http1::BufferPool buffers_;
  std::size_t current_ = 0;  // the URL that was reached last
  Lane short_;
  Lane waiting_;
  std::list<Idle> idle_;  // the latest used last
  std::list<Bound> bound_;
  UniqueFunction<void()> idle_closed_;
  std::unique_ptr<env::Timer> turns_;
};

// --- link --------------------------------------------------------------------------------------------------

/// The way to the remote agent, and whether it answers. While somebody watches, a silent agent is asked for
/// a sign of life; one that does not give it is down, and tried again at growing, jittered intervals until it
/// does. So an outage is noticed once for all watches, and one probe at a time looks for its end.
///
/// Threads: the loop's. Blocks: never.
class Link {
 public:
  /// Who must know how it stands. Calls come from the loop.
  class Observer {
   public:
    virtual ~Observer() = default;
    /// The agent answers, after there was reason to doubt it.
    virtual void on_up() = 0;
    /// The agent cannot be reached, or has fallen silent.
    virtual void on_down(const Status& why) = 0;
  };
  using Done = Connections::Done;
  using Ticket = Connections::Ticket;

  Link(env::Env& env, const Options& options, std::vector<ServerUrl> urls,
       std::shared_ptr<const tls::Context> tls);
  /// Ends all calls with kCancelled.
  ~Link();
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  /// As Connections::send(). `token` is who asks; empty: Options::token.
  [[nodiscard]] std::unique_ptr<Ticket> send(Request request, const std::string& token, Done done);
  /// The same as part of a call: its timeout counts unless the request has one, and its stop ends it with
  /// kCancelled. `done` is called exactly once, perhaps when the link ends.
  void call(Request request, const Call& call, Done done);
  /// Calls `done` from the loop once no call is under way that changes something.
  void when_settled(UniqueFunction<void()> done);

  bool up() const noexcept { return state_ != State::kDown; }
  /// Why it is not up.
  const Status& why_down() const noexcept { return why_; }
  /// There is reason to doubt that the agent answers: finds out, and tells the observers.
  void suspect();

  /// What an observer needs.
  enum class Interest : std::uint8_t {
    kWatch,   ///< to know soon: the agent is asked for signs of life
    kNotice,  ///< to be told what others find out
  };
  void observe(Observer& observer, Interest interest = Interest::kWatch);
  void forget(Observer& observer);

  Connections& connections() noexcept { return connections_; }
  env::Env& env() noexcept { return env_; }
  const Options& options() const noexcept { return options_; }
  /// How long to wait before the next attempt after so many failures: jittered, growing, bounded.
  Duration retry_delay(std::uint32_t failures);

 private:
  enum class State : std::uint8_t { kUp, kSuspect, kDown };
  struct Calling;

  void note(const Status& failure, bool sent);
  void come_up();
  void go_down(const Status& why);
  void arm_pulse(Duration delay);
  void on_pulse_time();
  void send_pulse();
  void on_pulse(const Ending& ending);
  void finish(std::uint64_t id, Ending ending);
  void tell_if_settled();
  void cancel(std::uint64_t id);
  template <class Tell>
  void tell(Tell tell);

  env::Env& env_;
  const Options& options_;
  Connections connections_;
  State state_ = State::kUp;
  Status why_;
  std::uint32_t failures_ = 0;  // pulses in a row
  Duration heard_at_{};
  bool watched() const noexcept { return watchers_ > 0; }

  struct Observing {
    Observer* observer;
    Interest interest;
  };
  std::map<std::uint64_t, Observing> observers_;  // by the order of their coming
  std::size_t watchers_ = 0;                      // those that need to know soon
  std::uint64_t observed_ = 0;
  std::unique_ptr<env::Timer> pulse_timer_;
  std::unique_ptr<Ticket> pulse_;  // under way
  std::map<std::uint64_t, std::unique_ptr<Calling>> calls_;
  std::uint64_t called_ = 0;
  UniqueFunction<void()> settled_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::remote
