#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <utility>

#include <discovery/async.h>
#include <discovery/env.h>
#include <discovery/types.h>

#include "lib/agent/stack/stack.h"
#include "lib/foundation/base/fork_mark.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/sdk/runtime/call_budget.h"
#include "lib/sdk/runtime/call_gate.h"
#include "lib/sdk/runtime/completion.h"
#include "lib/sdk/runtime/simulator.h"

namespace discovery::api {

/// What hangs on a running agent and must end before it does.
class Attached {
 public:
  virtual ~Attached() = default;
  /// The agent stops. Threads: the loop's.
  virtual void end() = 0;
  /// The agent's token may have changed. Must not call the host. Threads: the loop's.
  virtual void on_settings_changed() {}
};

/// What all handles of one agent or RaftNode share: the way to its loop, as long as there is one.
class LoopCore : public std::enable_shared_from_this<LoopCore> {
 public:
  using Parts = node::Parts;

  /// Completions run on `host`; without one, on the loop.
  static std::shared_ptr<LoopCore> create(std::shared_ptr<Executor> host);
  virtual ~LoopCore();
  LoopCore(const LoopCore&) = delete;
  LoopCore& operator=(const LoopCore&) = delete;

  /// The agent is there. Threads: the loop's.
  void attach(Parts parts, bool has_own_thread = false);
  /// The agent goes: begins the calls that are queued, and ends what hangs on it. Threads: the loop's.
  void detach();
  /// Whether this is a child of the agent's process, which has none of its threads. What the agent owns is
  /// then left alone: its descriptors are the parent's as well. Threads: any.
  bool forked() const noexcept;

  /// Runs `task` on the loop, where it finds the parts; false, and nothing, once the agent has gone. If it
  /// goes before the task's turn, that is destroyed without having run. Threads: any.
  bool post(UniqueFunction<void()> task) { return enqueue({std::move(task), false}); }
  /// The same for a task that detach() runs rather than drops. It must not call the host.
  bool post_essential(UniqueFunction<void()> task) { return enqueue({std::move(task), true}); }
  /// Runs a callback of the host on the loop; at once, if there is none any more. Threads: any, without a
  /// lock that the callback may want.
  void call_back(std::function<void()> callback);
  /// Runs `task` on the loop after a while, unless the agent goes before. Threads: the loop's.
  void post_after(Duration delay, UniqueFunction<void()> task) {
    delayed_->run_after(delay, std::move(task));
  }
  /// Until detach(), completions get a turn of their own too, instead of running inside the state machine.
  /// Threads: the loop's.
  void defer_completions() { defers_completions_ = host_ == nullptr; }
  /// Whether the loop is running a callback in a turn of its own. Threads: the loop's.
  bool in_callback() const noexcept { return in_callback_; }
  bool on_loop() const;
  /// The loop's monotonic clock; nothing where there is no loop. Threads: any.
  std::optional<Duration> monotonic() const;
  /// Whether the state is in this process. Threads: any.
  bool in_process() const noexcept { return in_process_; }
  /// Whether the loop runs without the host's help. Threads: any.
  bool has_own_thread() const noexcept { return has_own_thread_; }
  /// Whether a write to the state in this process has not completed yet. Threads: any.
  bool is_writing() const noexcept { return in_process_ && writes_ > 0; }
  /// Null outside of a testing::Simulation, which sets it before there are handles. Threads: any.
  std::shared_ptr<Simulator> simulator() const noexcept { return simulator_.lock(); }
  void set_simulator(std::weak_ptr<Simulator> simulator) noexcept { simulator_ = std::move(simulator); }
  /// Where callbacks run. Threads: any.
  const std::shared_ptr<Executor>& executor() const noexcept { return executor_; }

  /// They outlive detach() by what the agent still lets end. Threads: the loop's.
  const Parts& parts() const noexcept { return parts_; }
  void add(Attached& attached) { attached_.insert(&attached); }
  void remove(Attached& attached) { attached_.erase(&attached); }
  void announce_settings() {
    for (Attached* attached : attached_) attached->on_settings_changed();
  }
  /// Whether more may hang on the agent.
  bool attached() const noexcept { return is_attached_; }

  /// A call: runs `work(parts, completion)` on the loop, and limits how long it may take. `cost` is its
  /// share of the CallBudget; 0 exempts it, so that a flood of other calls cannot starve it. Unless
  /// `may_queue`, it skips the CallGate.
  template <class T, class Work>
  Async<T> ask(const Call& call, CallKind kind, Work work, std::size_t cost = 0, bool may_queue = true) {
    std::stop_source stop;
    auto begin = [core = shared_from_this(), call, kind, stop, cost, may_queue,
                  work = std::move(work)](typename Async<T>::Callback done) mutable {
      const SimulatedWait wait(done);
      if (call.stop.stop_requested() || stop.stop_requested()) return done(base::call_cancelled());
      Completion<T> completion(core->host_, core, std::move(done));
      CallGate* const gate = (kind == CallKind::kRead ? core->read_gate_ : core->write_gate_).get();
      if (cost > 0 && core->budget_ && !completion.charge(*core->budget_, cost, may_queue ? gate : nullptr) &&
          !core->forked())
        return (void)core->post(
            [refused = std::move(completion)]() mutable { refused(CallBudget::refusal()); });
      core->begin<T>(call, kind, std::move(stop), std::move(work), std::move(completion));
    };
    return Async<T>::stoppable(std::move(begin), stop, executor_);
  }

 protected:
  explicit LoopCore(std::shared_ptr<Executor> host);
  /// Completes the construction, once a shared_ptr owns this object.
  void init_executor();

 private:
  struct Task {
    UniqueFunction<void()> run;
    bool essential;
  };

  /// Called by attach(), before any task can be posted.
  virtual void on_attach() {}
  /// Called by detach(), before and after it ends the Attached objects.
  virtual void before_attached_end() {}
  virtual void after_attached_end() {}

  bool enqueue(Task task);
  void run_next();
  void run_queued();
  void queue_callback(UniqueFunction<void()> callback) const;
  bool run_next_callback() const;

  template <class T, class Work>
  void begin(const Call& call, CallKind kind, std::stop_source stop, Work work, Completion<T> completion) {
    if (forked())
      return completion(Status(Code::kCancelled,
                               "the agent cannot be used after fork(): it belongs to the parent process"));
    (void)post([core = this, self = shared_from_this(), call, kind, stop = std::move(stop),
                work = std::move(work), completion = std::move(completion)]() mutable {
      Completion<T>::run(std::move(completion), *core->parts_.env, call, kind, std::move(stop),
                         [core, work = std::move(work)](Completion<T> done) mutable {
                           work(core->parts_, std::move(done));
                         });
    });
  }

  friend void count_writes(const LoopCore& core, int change) noexcept;
  friend bool defers_completions(const LoopCore& core);
  friend void defer_completion(const LoopCore& core, UniqueFunction<void()> completion);

  const base::ForkMark process_;
  mutable std::atomic<int> writes_ = 0;
  std::optional<CallBudget> budget_;                  // none if the state is only in this process's memory
  std::unique_ptr<CallGate> read_gate_, write_gate_;  // null in remote mode too, which has its own queues
  const std::shared_ptr<Executor> host_;
  std::shared_ptr<Executor> executor_;
  std::weak_ptr<Simulator> simulator_;
  bool defers_completions_ = false;
  mutable bool in_callback_ = false;
  bool in_process_ = true;                                // as attach() has said, before there were handles
  bool has_own_thread_ = false;                           // likewise
  bool is_attached_ = false;                              // the loop's
  mutable std::mutex mutex_;                              ///< guards the next three
  env::Env* env_ = nullptr;                               ///< null: there is no loop (any more)
  std::deque<Task> tasks_;                                ///< the loop has a turn for each
  mutable std::deque<UniqueFunction<void()>> callbacks_;  ///< likewise
  Parts parts_;
  std::set<Attached*> attached_;
  std::optional<env::DelayedTasks> delayed_;
};

}  // namespace discovery::api
