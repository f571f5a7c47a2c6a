#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include <discovery/async.h>
#include <discovery/env.h>
#include <discovery/types.h>

#include "lib/foundation/base/exiting.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/env/env.h"
#include "lib/sdk/runtime/call_budget.h"
#include "lib/sdk/runtime/call_gate.h"
#include "lib/sdk/runtime/host_callback.h"

namespace discovery::api {

/// How a call that was given up ends.
enum class CallKind : std::uint8_t {
  kRead,   ///< kDeadlineExceeded or kCancelled: nothing was changed
  kWrite,  ///< kUnknownOutcome: it may still happen
  kFlush,  ///< as kWrite, for a call that waits for the writes
};

class LoopCore;

using base::agent_stopped;

/// A callback of the host has thrown, right now: the log is told. `core` may be null.
void report_thrown(const LoopCore* core) noexcept;

/// Changes the number of the agent's writes that have begun and not completed.
void count_writes(const LoopCore& core, int change) noexcept;

/// See LoopCore::defer_completions().
bool defers_completions(const LoopCore& core);
/// REQUIRES: defers_completions(core).
void defer_completion(const LoopCore& core, UniqueFunction<void()> completion);

/// The right and the duty to answer one call: its callback runs exactly once, on the executor of who called.
/// Dropping it unanswered says that the agent has stopped. Threads: the loop's, but for that.
template <class T>
class Completion {
 public:
  using Callback = typename Async<T>::Callback;

  /// The answer comes on `host`, or, if that is null, where it is given.
  Completion(std::shared_ptr<Executor> host, std::shared_ptr<const LoopCore> core, Callback done)
      : state_(std::make_shared<State>(std::move(host), std::move(core), std::move(done))) {}
  Completion(Completion&&) noexcept = default;
  Completion& operator=(Completion&&) = delete;
  ~Completion() {
    if (!state_) return;
    state_->release();
    state_->finish(agent_stopped());
  }

  void operator()(Result<T> result) {
    const std::shared_ptr<State> state = std::exchange(state_, nullptr);
    state->release();
    // The backend has seen the stop first, but its kCancelled does not mean that a write was not sent.
    if (result.status().code() == Code::kCancelled &&
        (state->source.stop_requested() || state->caller.stop_requested()))
      return state->finish(state->stopped());
    state->finish(std::move(result));
  }

  /// Holds `bytes` of `budget` until the work is over, which can be after a timeout, and likewise a place in
  /// `gate` unless that is null. False if the budget has no room.
  bool charge(CallBudget& budget, std::size_t bytes, CallGate* gate) {
    if (!budget.acquire(bytes)) return false;
    state_->budget = &budget;
    state_->charged = bytes;
    state_->gate = gate;
    return true;
  }

  /// Is told, on the loop, when the caller has got its answer before by a timeout or a stop.
  void on_given_up(UniqueFunction<void()> told) { state_->given_up = std::move(told); }

  /// Requested by Call::stop and by the operation's Async::stop_source(). For passing on to a backend.
  std::stop_token stop_token() const noexcept { return state_->source.get_token(); }
  /// What the wait at a CallGate has taken of Call::timeout. A backend must get only the rest.
  Duration waited() const noexcept { return state_->waited; }

  /// Runs `work(completion)`, and answers in its place after a timeout or a stop.
  template <class Work>
  static void run(Completion completion, env::Env& env, const Call& call, CallKind kind,
                  std::stop_source&& stop, Work work) {
    const std::shared_ptr<State> state = completion.state_;
    state->begun = true;
    state->write = kind != CallKind::kRead;
    state->counted = kind == CallKind::kWrite;
    if (state->counted) count_writes(*state->core, 1);
    state->source = std::move(stop);
    state->stop.emplace(state->source.get_token(), GiveUp{state, &env});
    state->caller = call.stop;
    if (call.stop.stop_possible()) state->forward.emplace(call.stop, Forward{state->source});
    const bool timed = call.timeout > Duration::zero();
    if (timed && !state->write) start_timer(state, env, call.timeout);
    state->entered = state->gate != nullptr && state->gate->try_enter();
    if (state->gate == nullptr || state->entered) {
      work(std::move(completion));
    } else {
      wait_at_gate(std::move(completion), env, call.timeout, std::move(work));
    }
    limit_write(state, env, call.timeout);
  }

 private:
  struct State;
  struct GiveUp {
    std::weak_ptr<State> weak;
    env::Env* env;
    void operator()() const {
      env->post([target = weak] {
        if (const auto state = target.lock()) state->give_up(state->stopped());
      });
    }
  };
  struct Forward {
    std::stop_source to;
    void operator()() { to.request_stop(); }
  };

  /// The backend's timer for the same timeout fires first, because only it knows whether a write was sent.
  static void limit_write(const std::shared_ptr<State>& state, env::Env& env, Duration timeout) {
    constexpr Duration kMargin = std::chrono::milliseconds(1);
    if (timeout > Duration::zero() && state->write && state->done)
      start_timer(state, env, std::min(timeout, Duration::max() - kMargin) + kMargin);
  }

  static void wait_at_gate(Completion completion, env::Env& env, Duration timeout,
                           UniqueFunction<void(Completion)> work) {
    State& state = *completion.state_;
    if (timeout <= Duration::zero()) start_timer(completion.state_, env, CallGate::kMaxWait);
    state.place =
        state.gate->wait([&state, &env, since = env.clock().monotonic(), timeout,
                          waiting = std::move(completion), work = std::move(work)](bool entered) mutable {
          state.place.reset();
          state.entered = entered;
          if (!entered) return;  // dropping it says that the agent has stopped
          if (timeout <= Duration::zero()) {
            state.timer.reset();
          } else if (state.waited = env.clock().monotonic() - since;
                     state.waited > timeout - timeout / 4) {  // its outcome would probably be unknown
            return waiting(Status(Code::kResourceExhausted, "the call waited too long behind other calls"));
          }
          const std::shared_ptr<State> started = waiting.state_;
          work(std::move(waiting));
          limit_write(started, env, timeout - started->waited);
        });
  }

  static void start_timer(const std::shared_ptr<State>& timed, env::Env& env, Duration timeout) {
    timed->timer = env.make_timer();
    timed->timer->start(timeout, [weak = std::weak_ptr(timed)] {
      if (const auto state = weak.lock())
        state->give_up(Status(state->may_take_effect() ? Code::kUnknownOutcome : Code::kDeadlineExceeded,
                              "deadline exceeded"));
    });
  }

  static void invoke(const LoopCore* core, Callback& callback, Result<T> result) {
    if (base::loop_is_exiting() && !callback.allows_any_thread()) return;
    try {
      callback(std::move(result));
    } catch (...) {
      report_thrown(core);
    }
  }

  struct State {
    State(std::shared_ptr<Executor> executor, std::shared_ptr<const LoopCore> agent, Callback callback)
        : host(std::move(executor)), core(std::move(agent)), done(std::move(callback)) {}

    void finish(Result<T> result) {
      if (!done) return;
      Callback callback = std::move(done);
      done = nullptr;
      if (counted) count_writes(*core, -1);
      if (place) gate->cancel(*place);
      timer.reset();
      forward.reset();
      stop.reset();
      if (begun && defers_completions(*core)) {
        return defer_completion(
            *core, [agent = core.get(), callback = std::move(callback),
                    result = std::move(result)]() mutable { invoke(agent, callback, std::move(result)); });
      }
      if (!host || callback.allows_any_thread() || base::loop_is_exiting())
        return invoke(core.get(), callback, std::move(result));
      struct Held {
        Callback callback;
        Result<T> result;
      };
      auto held = std::make_shared<Held>(Held{std::move(callback), std::move(result)});
      post_callback(*host, [held] { held->callback(std::move(held->result)); });
    }

    void release() {
      if (budget != nullptr) budget->release(charged);
      if (entered) gate->leave();
    }

    bool may_take_effect() const { return write && !place; }
    Status stopped() const {
      return {may_take_effect() ? Code::kUnknownOutcome : Code::kCancelled, "the call was cancelled"};
    }

    void give_up(Status status) {
      UniqueFunction<void()> told = std::move(given_up);
      given_up = nullptr;
      finish(std::move(status));
      if (told) told();
    }

    const std::shared_ptr<Executor> host;
    const std::shared_ptr<const LoopCore> core;
    Callback done;
    UniqueFunction<void()> given_up;
    std::unique_ptr<env::Timer> timer;
    CallBudget* budget = nullptr;          // of `core`
    CallGate* gate = nullptr;              // likewise
    std::optional<CallGate::Place> place;  // while it waits there
    std::size_t charged = 0;
    Duration waited{};
    bool begun = false, entered = false, write = false, counted = false;
    std::stop_token caller;  // is requested before `source`
    std::stop_source source{std::nostopstate};
    std::optional<std::stop_callback<GiveUp>> stop;
    std::optional<std::stop_callback<Forward>> forward;
  };
  std::shared_ptr<State> state_;
};

}  // namespace discovery::api
