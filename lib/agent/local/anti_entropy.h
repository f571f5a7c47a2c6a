#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/agent/local/local_state.h"
#include "lib/agent/local/own_requests.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"

namespace discovery::agent {

/// Whether the servers rejected a change, so that repeating it does not help.
bool is_refusal(const Status& status) noexcept;
/// An outage or overload, which all agents would report at once.
bool is_transient(const Status& status) noexcept;

/// Makes the catalog follow the agent's services and checks: tells it of each change at once, and compares
/// everything now and then (https://developer.hashicorp.com/consul/docs/architecture/anti-entropy).
///
/// Pushes of one unit go one after another and show what is true when they start, so a slow backend sees only
/// the latest; those of different units go side by side, at most kMaxPushes.
///
/// Threads: one, the loop of `env`, where the backend's results must come as well. Blocks: never. Nothing is
/// called after destruction.
class AntiEntropy {
 public:
  /// Each pause is lengthened at random by up to as much again, so that agents don't act in step.
  struct Options {
    Duration sync_interval = std::chrono::seconds(60);
    Duration retry_interval = std::chrono::seconds(15);
    const AclTokensConfig* tokens = nullptr;  ///< outlives it, and may change on the loop
  };
  static constexpr std::size_t kMaxPushes = 256;
  static constexpr Duration kPatience = std::chrono::seconds(2);

  /// All three must outlive this.
  AntiEntropy(env::Env& env, model::Backend& backend, LocalState& state, std::string node_name,
              const Options& options);
  ~AntiEntropy();
  AntiEntropy(const AntiEntropy&) = delete;
  AntiEntropy& operator=(const AntiEntropy&) = delete;

  /// Tells the catalog what it has yet to hear of this unit: now, or when what is under way is over. What
  /// fails is tried again with the unit's next change, or by the next comparison, which then comes soon.
  void push(SyncUnit& unit);
  /// Writes several services in one transaction per token, so that readers see all of them or none, also
  /// after a retry. If the catalog rejects the transaction, later retries write them one by one.
  void push_together(const std::vector<SyncUnit*>& units);
  /// Calls `done`, perhaps at once, when the catalog has heard what it is to hear by now, or when telling it
  /// has failed; after kPatience in any case, and when this goes.
  void when_told(UniqueFunction<void()> done);
  /// Compares everything now; a comparison that is under way will do.
  void compare();

  /// Which changes of a unit are of interest.
  enum class Scope : std::uint8_t { kService, kWithChecks };
  struct Progress {
    bool pending = false;    ///< a change has yet to be committed
    bool in_flight = false;  ///< its push is under way or queued
    Status failure{};        ///< of the last push; final unless `pending`
  };
  /// How far the catalog is with a service, or (empty ID) the node.
  Progress progress(const std::string& id, Scope scope) const;
  /// Ok if the node and its services are in the catalog, else the last cause.
  Status status() const;
  /// Repeats a failed push of a service, and of the node, without waiting for the next comparison.
  void retry(const std::string& id);
  /// `settled` is called with the unit's ID after each push. It must change nothing.
  void on_settled(UniqueFunction<void(const std::string&)> settled) { settled_ = std::move(settled); }

 private:
  struct Failure {
    Status status;
    bool whole = false;         ///< of the service or node itself, not only of checks
    std::uint64_t version = 0;  ///< of the state at that time
  };
  struct Waiter {
    std::uint64_t last_push;  ///< that is waited for
    Duration due;
    UniqueFunction<void()> done;
  };

  bool waits_for_node(const SyncUnit& unit) const { return !node_denied_ && state_.needs_node_first(unit); }
  Status first_refusal() const;
  void start_pushes();
  void start_push(SyncUnit& unit, Push&& push);
  /// Has the state keep the service's central maintenance, if any, which a withdrawal would erase.
  void save_central_maintenance(SyncUnit& unit, UniqueFunction<void(const Status&)> done);
  void send_push(SyncUnit& unit, Push push, std::uint64_t number);
  /// Tries the other of the two tokens, the agent's and the registration's, after `first`.
  void repeat_push(SyncUnit& unit, Push push, bool as_agent, std::uint64_t number, Status first);
  Async<model::Outcome> send(model::Command command, const std::string& token, bool as_agent);
  void note_denial(SyncUnit& unit, const Push& push);
  /// Does nothing while an earlier push of one of its services is under way; the end of that push resumes it.
  void start_batch(SyncUnit& member);
  void start_transaction(const std::vector<SyncUnit*>& units);
  void record(const SyncUnit& unit, const Push& push, const Status& status);
  void enqueue(SyncUnit& unit);
  /// Counts a push in, and out.
  std::uint64_t begin_push();
  void end_push(std::uint64_t number);
  void answer_waiters();
  /// The push is over: notes how it ended, and lets the unit go on.
  void settle(SyncUnit& unit, Push& push, const Status& status);
  void compare_checks(const model::Answer& services, std::uint64_t since);
  void finish_compare(const model::Answer& services, const model::Answer& checks, std::uint64_t since);
  void fail_compare(const Status& status);
  void note_success();
  void note_failure(const Status& status);
  void schedule(Duration pause);
  /// `result` is called only while this lives.
  template <class T, class F>
  void await(Async<T> operation, F result);

  env::Env& env_;
  env::BackgroundTask task_{env_, "sync", [this] { return first_refusal(); }};
  model::Backend& backend_;
  LocalState& state_;
  const std::string node_name_;
  const Options options_;
  const OwnRequests own_{backend_, options_.tokens};
  std::unique_ptr<env::Timer> timer_;
  std::optional<Duration> scheduled_;  // when the timer fires
  std::deque<SyncUnit*> queue_;
  std::vector<SyncUnit*> held_;     ///< queued until the node is in the catalog
  bool node_denied_ = false;        ///< the agent's token may not write the node; services try with their own
  std::set<std::uint64_t> pushes_;  ///< those under way, by their numbers
  std::uint64_t begun_ = 0;
  std::deque<Waiter> waiters_;
  std::unique_ptr<env::Timer> patience_;
  std::map<std::string, Failure> failures_;  ///< by unit, until a push or a comparison shows it in sync
  Status compare_failure_;
  bool node_known_ = false;  ///< the node has been compared or written
  UniqueFunction<void(const std::string&)> settled_;
  bool starting_pushes_ = false;
  bool comparing_ = false;
  bool failing_ = false;
  env::DelayedTasks later_{env_};
  base::Lifetime lifetime_;
};

}  // namespace discovery::agent
