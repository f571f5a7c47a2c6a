#pragma once

/// \file
/// Answers queries from the state: at once, or when the answer moves. Equal questions are evaluated once and
/// share one answer with its rendered bytes, whoever asks and however many wait: ten thousand watchers of a
/// service cost one evaluation a change. A kept answer is thrown away by the first commit that touches what
/// it was made from. The exception is the health of a watched service, which is updated (health_update.h).
///
/// What takes long is evaluated by a worker, on a snapshot of its own, while the loop goes on (a flight). Its
/// answer counts for all who had asked before the flight began; and if no commit has touched it meanwhile,
/// for those who came later too, and it is kept. Otherwise the later ones get a flight of their own: nobody
/// is shown a state older than the one in which it asked.

#include <atomic>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/cluster/query/evaluation.h"
#include "lib/cluster/query/frozen_health.h"
#include "lib/cluster/query/memory_ledger.h"
#include "lib/cluster/state/commit_effects.h"
#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/store.h"
#include "lib/cluster/state/watch_registry.h"
#include "lib/foundation/base/intrusive_list.h"
#include "lib/foundation/env/env.h"
#include "lib/model/acl/share.h"
#include "lib/model/answer.h"
#include "lib/model/query.h"

namespace discovery::query {

/// What limits the engine; a query beyond a limit gets kResourceExhausted.
struct Limits {
  Duration default_wait = std::chrono::minutes(5);
  Duration max_wait = std::chrono::minutes(10);
  std::size_t max_waiting = 100'000;   ///< blocking and long queries at a time
  std::size_t max_long_queries = 256;  ///< distinct questions that workers have, or will have, to do with
  /// How long a long query may take, from when it is given to the workers. One that filters is ended then.
  Duration max_evaluation = std::chrono::seconds(30);
  std::size_t max_kept_answers = 1'024;  ///< answers that nobody waits for but that are still true
  /// Of all answers, with their small rendered forms. Over it, those without waiters are evicted.
  std::size_t max_answer_bytes = 64U << 20;
  std::size_t max_form_bytes = 64U << 20;  ///< of the large rendered forms of all answers
};

/// Counters for metrics. Grow only, but for those that say how many there are.
struct Statistics {
  std::uint64_t evaluations = 0;
  std::uint64_t long_evaluations = 0;  ///< those of them that a worker made
  std::uint64_t updates = 0;           ///< those of them that read only the changed instances
  std::uint64_t shared = 0;            ///< answered without an evaluation
  std::uint64_t wakeups = 0;
  std::uint64_t refused = 0;  ///< because too many wait, or workers had too much to do
  std::uint64_t ended = 0;    ///< because they took longer than max_evaluation
  std::size_t waiting = 0;
  std::size_t answer_bytes = 0;  ///< that answers take
};

/// The answer to a read of one key. Threads: any.
model::Answer answer_key(const model::GetKey& query, const state::Snapshot& snapshot, const Meta& meta);

/// Threads: the loop's.
class Engine {
 public:
  using Done = UniqueFunction<void(Result<model::Answer>)>;

  Engine(env::Env& env, const state::Store& store, const Limits& limits);
  /// Answers all who wait with kCancelled. Blocks while a worker ends its evaluation, for the time of one at
  /// most.
  ~Engine();
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  /// Answers a query about the state. `meta` is what the answer's meta starts from; its index is filled in
  /// here. kInvalidArgument (filter), kResourceExhausted, kCancelled (read.call.stop, or the engine ends).
  Async<model::Answer> query(model::Query query, model::Read read, const Meta& meta);

  /// Whether one more query may wait. query() asks this itself, for the read's viewer. kResourceExhausted.
  Status admit_waiter(acl::Share share);

  /// How the server takes part in queries that have to wait.
  struct Owner {
    /// Brings the metadata up to date when such a query is answered.
    UniqueFunction<void(Meta&)> update_meta{};
    /// Whether this state is still the right one to wait on.
    UniqueFunction<bool(Consistency)> serves{};
    /// Takes over a blocking query for which it is not, with the rest of its wait.
    UniqueFunction<void(model::Query, model::Read, Done)> reroute{};
  };
  void set_owner(Owner owner) { owner_ = std::move(owner); }
  /// Hands the blocking queries that the owner no longer serves back to it, a few in each turn.
  void reroute_unserved();
  /// Ends the wait of the others. Also supersedes all kept answers, and so the caches made from them.
  void end_waits();
  /// Ends the waits for results that freeze or resume. Those for a frozen one last model::kMaxLag.
  void freeze_health(FrozenHealth::Scope scope, Duration since);
  /// Threads: any.
  const FrozenHealth& frozen_health() const noexcept { return frozen_health_; }

  /// Wakes whom a commit concerns. Answers that it made untrue are marked so before this returns.
  void on_commit(const state::Touched& touched);
  /// The state was replaced by a snapshot at `index`: all who wait get what there is now, in the new `epoch`.
  void on_restore(std::uint64_t epoch, Index index);

  /// The index rule of `answer` if that is kept under this canonical form, and so will be superseded; or
  /// null.
  const state::IndexRule* index_of_kept(std::string_view canonical, const model::SharedAnswer& answer) const;

  Statistics statistics() const noexcept;

 private:
  class Shared;
  struct Flight;
  struct Waiter;
  struct Waiters;
  struct Guard;
  struct Disposal;
  using Deadlines = std::map<Duration, base::IntrusiveList<Waiter>>;
  using AnswerPtr = std::shared_ptr<const model::SharedAnswer>;

  bool takes_long(const Shared& shared) const;
  void catch_up(Shared& shared);
  Status refresh(Shared& shared);
  Result<model::Answer> answer_now(Shared& shared, const Meta& meta);
  Shared& shared_for(const model::Query& query, const model::Read& read);
  void forget(Shared& shared);
  void keep(Shared& shared);
  void use(Shared& shared);
  void evict();
  void invalidate();

  Status launch(Shared& shared, acl::Share share = acl::Share::kWhole);
  void launch_or_queue(Shared& shared);
  void launch_queued();
  void refuse_waiters(Shared& shared, Status why);
  void land(Shared& shared);
  void catch_up_with(Flight& flight, Shared& shared);
  AnswerPtr make_long_answer(Evaluated& evaluated);

  struct Asked;
  void wait(const Asked& asked, Done done);
  void wait_for_flight(Shared& shared, const model::Read& read, const Meta& meta, Done done);
  Waiter& park(Shared& shared, const model::Read& read, const Meta& meta, Done done);
  void wait_at_most(Waiter& waiter, Duration wait);
  void limit_obsolete_wait(Waiter& waiter, Index index);
  void limit_wait(Waiter& waiter, const model::Answer& answer);
  void shorten_wait(Waiter& waiter, Duration wait);
  void leave_slot(Waiter& waiter);
  void finish(Waiter& waiter, Result<model::Answer> result);
  void reroute(Waiter& waiter);
  Done remove(Waiter& waiter);
  void schedule_wake(Shared& shared);
  void post_wake();
  void wake();
  void wake(Shared& shared);
  void hand_out(const Result<model::Answer>& answer, std::vector<std::uint64_t> woken, std::size_t from = 0);
  void arm_timer();
  void on_timer();
  void cancel_soon(std::uint64_t waiter);
  void post_cancels();
  void cancel_some();

  env::Env& env_;
  const state::Store& store_;
  Limits limits_;
  Owner owner_;
  FrozenHealth frozen_health_{store_, env_.clock()};
  Index restored_at_ = 0;  ///< the index of the last snapshot that was loaded
  Duration restore_time_{};
  std::size_t in_flight_ = 0;  // evaluations that workers have
  Statistics statistics_;
  const std::shared_ptr<MemoryLedger> ledger_;
  state::WatchRegistry registry_;
  std::unordered_map<std::string_view, std::shared_ptr<Shared>> shared_;  ///< by their canonical forms
  std::list<Shared*> idle_;  ///< kept though nobody waits, the longest unused first
  std::list<Shared*> to_wake_;
  bool wake_posted_ = false;
  std::list<Shared*> to_launch_;    ///< waiting for a worker, in order of arrival
  std::vector<Flight*> recording_;  ///< the flights that were launched with Flight::changes
  const std::unique_ptr<Waiters> waiters_;
  std::uint64_t next_waiter_ = 1;
  std::deque<std::uint64_t> to_cancel_;
  Deadlines deadlines_;  ///< each list's time, when those in it have waited long enough
  Duration timer_at_{};
  std::unique_ptr<env::Timer> timer_;
  std::shared_ptr<Guard> guard_;  ///< tells posted tasks whether the engine is still there
  std::unique_ptr<env::Workers> workers_;
};

}  // namespace discovery::query
