#pragma once

/// \file
/// The leader loop: runs a function while this process leads an election.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include <discovery/agent.h>
#include <discovery/async.h>
#include <discovery/export.h>
#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::recipes {
class LeaderLoop;
struct TermState;
}  // namespace discovery::recipes

namespace discovery::inline v0 {

/// The options of lead(). Only `key` is required.
struct LeaderOptions {
  std::string key{};    ///< as for LeaderElection, whose candidates and observers can share it
  std::string value{};  ///< what observers see while this process leads, such as its address
  /// A term ends this long after the last confirmed renewal of its session; see SessionSpec::ttl.
  Duration ttl = std::chrono::seconds(10);
  /// How long nobody can lead after a session has ended without a handover; at most 60 s. The default is a
  /// second more than `ttl`, so that a leader that cannot be told has stopped by then. Lower it only if the
  /// resource checks fences.
  std::optional<Duration> lock_delay{};
  /// The agent monitors this process, and releases the key as soon as the process has exited. Needs remote
  /// mode and a discoveryd 0.3 or later in the same network namespace. Opens a UDP port on 127.0.0.1.
  bool fast_failover = false;
  std::string token{};       ///< as Call::token
  std::string datacenter{};  ///< as Call::datacenter
  std::string node{};        ///< as SessionSpec::node
  /// Called on the executor with each failed attempt, lost term and exception. These are also logged.
  /// Must not block: it would hold up the agent's other callbacks, and the stop signals of other terms.
  std::function<void(const Status&)> on_error{};
};

/// One period of leadership. A cheap, copyable handle that may outlive the term.
///
/// Threads: safe. Only sleep_for() blocks.
class DISCOVERY_EXPORT Term {
 public:
  /// The fencing token: greater than that of every earlier term of the key.
  std::uint64_t fence() const noexcept;
  /// The ID of the session that holds the key, for a Require.
  const std::string& session() const noexcept;
  /// Whether work may continue. Accurate even before stop() is signaled, as after the process was paused.
  bool alive() const noexcept;
  /// A stop is requested when leadership is lost or is to be handed over. Stop callbacks must not block.
  std::stop_token stop() const noexcept;
  /// Completes on the executor once a stop is requested.
  Async<Unit> stopped() const;
  /// Sleeps, at most until a stop is requested; in the simulator, in virtual time. Returns alive().
  bool sleep_for(Duration span) const;

 private:
  friend class recipes::LeaderLoop;
  explicit Term(std::shared_ptr<recipes::TermState> state);
  std::shared_ptr<recipes::TermState> state_;
};

/// A running leader loop. Destroy it before its Agent: an agent that stops first ends the term without
/// waiting for the function, and without a handover.
///
/// Threads: safe. Only the destructor and assignment block.
class [[nodiscard]] DISCOVERY_EXPORT Leadership {
 public:
  Leadership(Leadership&&) noexcept;
  Leadership& operator=(Leadership&& other) noexcept;
  /// Requests a stop, and waits for the function and then up to 4 s for the handover. In a callback and in
  /// the function itself it does not wait; the handover then continues in the background. In the simulator
  /// it waits only for the function of lead(), in virtual time.
  /// Elsewhere on the executor's thread it waits for the function for at most `ttl`.
  /// Neither the function nor `on_error` is called again afterwards.
  ~Leadership();

  /// Whether a term is alive.
  bool leading() const noexcept;
  /// Ends the loop: stops the current term, and releases the key once the function has returned.
  void request_stop() noexcept;
  /// Completes when the loop has ended. Succeeds after a requested stop. Fails with kCancelled if the agent
  /// has stopped, and with a mistake that is found before the loop has first led or waited: kInvalidArgument,
  /// kUnauthenticated, kPermissionDenied or kFailedPrecondition (the key has another use, or a feature is
  /// unsupported). Later errors are reported and retried.
  Async<Unit> finished() const;

 private:
  friend class recipes::LeaderLoop;
  explicit Leadership(std::shared_ptr<recipes::LeaderLoop> loop);
  std::shared_ptr<recipes::LeaderLoop> loop_;
};

/// Campaigns until it is stopped, and calls `work` on a thread of its own for each term. `work` may block,
/// and must return soon after the term has ended. When it returns or throws, the key is released, and this
/// process campaigns again after a pause. Calls never overlap. The thread has the signal mask of the caller.
///
/// Fails with kInvalidArgument, which names the option. kFailedPrecondition: `fast_failover` outside of
/// remote mode.
///
/// In the simulator, `work` may block only in Term::sleep_for() and in get() of the agent's operations.
DISCOVERY_EXPORT Result<Leadership> lead(const Agent& agent, LeaderOptions options,
                                         std::function<void(const Term&)> work);

/// The same for event loops. `work` runs on the executor and must not block. The key is
/// held until the operation that it returns has completed, such as Term::stopped().
DISCOVERY_EXPORT Result<Leadership> lead_async(const Agent& agent, LeaderOptions options,
                                               std::function<Async<Unit>(const Term&)> work);

}  // namespace discovery::inline v0
