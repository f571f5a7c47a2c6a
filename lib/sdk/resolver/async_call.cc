// Asynchronous and hedged calls.

#include <algorithm>
#include <array>
#include <atomic>
#include <mutex>
#include <vector>

#include <discovery/resolver.h>

#include "lib/foundation/base/stopped.h"
#include "lib/foundation/base/thrown.h"
#include "lib/sdk/resolver/call_state.h"

namespace discovery::inline v0 {
namespace {

/// Stopping an attempt that a hedge has overtaken hides whether its instance is slow or dead. So from this
/// many consecutive losses on, the attempt gets a grace period, and fails if it does not end by then.
constexpr unsigned kLossesForGrace = 3;
constexpr Duration kMinGrace = std::chrono::seconds(1);
constexpr int kGraceInDelays = 10;

/// False if no timer could be set.
template <class Task>
bool set_timer(TimerClock& timers, Duration delay, Task task, std::stop_token obsolete) noexcept {
  try {
    const auto fire = [task = std::move(task)] {
      try {
        task();
      } catch (...) {  // A timer's task must not throw.
      }
    };
    timers.after(delay, fire, std::move(obsolete));
    return true;
  } catch (...) {
    return false;
  }
}

/// A wait that the first of several events ends. It then releases its function, so that an obsolete timer
/// keeps nothing alive.
class AsyncWait : public std::enable_shared_from_this<AsyncWait> {
 public:
  explicit AsyncWait(std::function<void()> resume) : resume_(std::move(resume)) {}

  /// Ends the wait without resuming. Returns the function, or null if the wait had ended.
  std::function<void()> take() { return ended_.request_stop() ? std::exchange(resume_, nullptr) : nullptr; }
  void end() {
    if (const auto resume = take()) resume();
  }
  void end_on(const std::array<std::stop_token, 2>& stops) {
    for (std::size_t i = 0; i < stops.size(); ++i) {
      on_stop_[i].emplace(stops[i], [weak = weak_from_this()] {
        try {
          if (const auto self = weak.lock()) self->end();
        } catch (...) {  // A stop callback must not throw.
        }
      });
    }
  }
  /// False if no timer could be set.
  bool end_after(TimerClock& timers, Duration delay) {
    const auto fire = [self = shared_from_this()] { self->end(); };
    return ended_.stop_requested() || set_timer(timers, delay, fire, ended_.get_token());
  }

 private:
  std::function<void()> resume_;
  std::stop_source ended_;
  std::array<std::optional<std::stop_callback<std::function<void()>>>, 2> on_stop_;
};

}  // namespace

/// An asynchronous call. Its attempts and waits keep it alive. Functions that take the lock release it before
/// they run the caller's code.
struct Resolver::AsyncCall : std::enable_shared_from_this<AsyncCall> {
  using Lock = std::unique_lock<std::mutex>;
  using StopLink = std::stop_callback<ForwardStop>;
  using Evidence = resolver::CallState::Evidence;

  struct Started : resolver::OpenAttempt {
    std::stop_source stop{std::nostopstate};  // only in a hedged call
    std::unique_ptr<StopLink> link;           // from `stop_attempts`; null in a grace period
    Evidence evidence = Evidence::kNone;      // in case it is stopped
    bool skipped = false;                     // the function was not called
    bool observed = true;
    bool ended = false;
  };

  AsyncCall(std::shared_ptr<Owner> of, AsyncAttempt what, std::optional<Duration> delay, Routing given,
            const std::stop_token& stop, ResultDone then)
      : owner(std::move(of)),
        function(std::move(what)),
        hedge_delay(delay),
        routing(std::move(given)),
        forward_stop(stop, ForwardStop{stop_attempts}),
        state(*owner, routing, &ResolverStats::calls, stop),
        done(std::move(then)) {}

  /// Waits for the first view, the timeout, or a stop request.
  void begin() {
    if (!state.awaits_view()) return next();
    Async<View<Instances>> first = owner->first();
    const auto self = shared_from_this();
    const auto wait = std::make_shared<AsyncWait>([self, executor = first.executor()] {
      executor ? executor->post([self] { self->next(); }) : self->next();
    });
    wait->end_on({routing.stop, stop_attempts.get_token()});
    first.then([self, wait](const Result<View<Instances>>& view) {
      self->owner->note_first(view);
      if (wait->take()) self->next();
    });
    if (const Duration left = state.plan().left(owner->now()); left > Duration::zero())
      wait->end_after(*owner->timers, left);
  }

  /// Advances the simulation until the call has completed, because get() cannot.
  void complete_in_virtual_time() {
    if (owner->virtual_time->wait([this] { return !done; }, Duration::max())) return;
    Lock lock(mutex);
    if (decided) return;
    no_attempt.status = {Code::kDeadlineExceeded, "the call did not complete within the virtual time limit"};
    last = &no_attempt;
    decide(std::move(lock));
    stop_attempts.request_stop();
  }

  void next() {
    if (Lock lock(mutex); !decided) next(std::move(lock));
  }

  void next(Lock lock) {
    auto started = std::make_unique<Started>();
    Status picked = state.next(*started);
    if (picked.ok()) return start(std::move(lock), std::move(started));
    if (attempts.empty()) no_attempt.status = std::move(picked);
    if (open + pauses == 0) decide(std::move(lock));
  }

  void next_after(Lock lock, Duration pause) {
    if (pause <= Duration::zero()) return next(std::move(lock));
    const auto self = shared_from_this();
    const auto wait = std::make_shared<AsyncWait>([self] { self->end_pause(true); });
    ++pauses;
    lock.unlock();
    wait->end_on({routing.stop, stop_attempts.get_token()});
    if (!wait->end_after(*owner->timers, pause) && wait->take()) end_pause(false);
  }

  void end_pause(bool retries) {
    Lock lock(mutex);
    --pauses;
    if (decided) return;
    if (retries) return next(std::move(lock));
    if (open + pauses == 0) decide(std::move(lock));
  }

  /// Reports the attempt's start, or its end if it has ended.
  void notify(Started& started) const {
    started.ended ? state.observe_end(started) : state.observe_start(started);
  }

  void notify_later(Started& started) {
    if (!offloads_observer) return notify(started);
    if (!started.observed) return;
    owner->observer_slots.run_later([self = shared_from_this(), &started] { self->notify(started); });
  }

  /// If the observer blocks all of its threads, it misses a new attempt, and sees an end late.
  void notify_in_slot(Started& started, resolver::ObserverSlots::Steady::time_point since) {
    if (!started.observed) return;
    if (owner->observer_slots.enter(since)) {
      notify(started);
      return owner->observer_slots.leave();
    }
    if (started.ended) return notify_later(started);
    started.observed = false;
    owner->count(&ResolverStats::unobserved_attempts);
  }

  /// Notifies the observer and then runs `resume`, which must keep this call alive.
  template <class Resume>
  void observe(Started& started, Resume resume) {
    if (!offloads_observer) {
      notify(started);
      return resume();
    }
    // The wait releases the call, and so the caller's function, on the thread that resumes it.
    const auto wait = std::make_shared<AsyncWait>(std::move(resume));
    const auto task = [this, &started, wait, host = owner->options.timers,
                       since = resolver::ObserverSlots::Steady::now()] {
      notify_in_slot(started, since);
      if (!host || !wait->end_after(*host, {})) wait->end();
    };
    if (!set_timer(*owner->threads, {}, task, {})) task();
  }

  void start(Lock lock, std::unique_ptr<Started> added) {
    const auto self = shared_from_this();
    Started& started = *attempts.emplace_back(std::move(added));
    const bool is_last = attempts.size() == state.plan().attempts();
    std::stop_token stop = stop_attempts.get_token();
    if (hedge_delay) {
      started.stop = std::stop_source();
      started.link = std::make_unique<StopLink>(stop, ForwardStop{started.stop});
      stop = started.stop.get_token();
      ++busy;
    }
    ++open;
    lock.unlock();
    observe(started, [self, &started, stop, is_last] { self->send(started, stop, is_last); });
  }

  void send(Started& started, const std::stop_token& stop, bool is_last) {
    const auto self = shared_from_this();
    Status failure = state.start(started);
    if (owner->options.observer && stop.stop_requested()) failure = base::call_cancelled();
    started.skipped = !failure.ok();
    try {
      if (failure.ok()) {
        function(started.attempt, stop, [self, &started](Status status, std::shared_ptr<void> value) {
          self->ended(started, std::move(status), std::move(value));
        });
      }
    } catch (...) {
      failure = base::thrown();
    }
    if (!failure.ok()) ended(started, std::move(failure), nullptr);
    if (!hedge_delay) return;
    // Without a timer, the call continues unhedged.
    if (!is_last && !stop_attempts.stop_requested())
      schedule(*hedge_delay, &AsyncCall::hedge, started, stop_attempts.get_token());
    leave(Lock(mutex));
  }

  bool schedule(Duration delay, void (AsyncCall::*action)(Started&), Started& started,
                std::stop_token obsolete) noexcept {
    const auto fire = [weak = weak_from_this(), action, &started] {
      if (const auto self = weak.lock()) (*self.*action)(started);
    };
    return set_timer(*owner->timers, delay, fire, std::move(obsolete));
  }

  void end_grace(Started& started) {
    Lock lock(mutex);
    started.evidence = Evidence::kDead;
    lock.unlock();
    started.stop.request_stop();
  }

  /// The attempt has taken the delay.
  void hedge(Started& slow) {
    Lock lock(mutex);
    const bool all_ended = std::ranges::all_of(attempts, [](const auto& each) { return each->ended; });
    if (decided || pauses > 0 || all_ended || attempts.back().get() != &slow) return;
    auto started = std::make_unique<Started>();
    if (state.hedge(*started)) start(std::move(lock), std::move(started));
  }

  void ended(Started& started, Status status, std::shared_ptr<void> value) {
    const auto self = shared_from_this();
    Lock lock(mutex);
    if (started.ended) return;  // it had thrown, and yet it calls
    started.ended = true;
    const Evidence evidence = started.skipped ? Evidence::kNone : started.evidence;
    const bool is_late = decided;
    if (!is_late) ++busy;
    lock.unlock();
    if (started.skipped || (status.code() == Code::kCancelled && started.stop.stop_requested())) {
      state.abandon(started, std::move(status), evidence);
    } else {
      state.end(started, std::move(status), !is_late);
    }
    if (is_late) return notify_later(started);
    observe(started, [self, &started, value = std::move(value)]() mutable {
      self->proceed(started, std::move(value));
    });
  }

  /// Retries or decides after an attempt.
  void proceed(Started& started, std::shared_ptr<void> value) {
    Lock lock(mutex);
    if (decided) return leave(std::move(lock));
    --busy;
    --open;
    last = &started.attempt;
    result.swap(value);
    if (const auto pause = state.retry(*last)) return next_after(std::move(lock), *pause);
    if (open + pauses == 0 || !resolver::is_failure(last->outcome)) decide(std::move(lock));
  }

  void decide(Lock lock) {
    const auto self = shared_from_this();
    decided = true;
    state.finish(*last);
    ++busy;
    hedge_delay ? stop_losers(std::move(lock)) : lock.unlock();
    leave(Lock(mutex));
  }

  void stop_losers(Lock lock) {
    // Destroying a link waits for its callback, which may need the lock.
    std::array<std::unique_ptr<StopLink>, resolver::kMaxAttempts> spared;
    for (std::size_t i = 0; i < attempts.size() && &attempts[i]->attempt != last; ++i) {
      if (attempts[i]->ended || stop_attempts.stop_requested()) continue;
      attempts[i]->evidence = Evidence::kSlow;
      if (owner->note_loss(attempts[i]->picked) >= kLossesForGrace) spared[i] = std::move(attempts[i]->link);
    }
    lock.unlock();
    for (std::size_t i = 0; i < spared.size(); ++i) {
      if (!spared[i]) continue;
      const Duration grace = std::max(
          kMinGrace, std::min(*hedge_delay, resolver::kMaxTimeout / kGraceInDelays) * kGraceInDelays);
      if (schedule(grace, &AsyncCall::end_grace, *attempts[i], {})) spared[i].reset();
    }
    stop_attempts.request_stop();
  }

  /// The last thread to leave a decided call completes it, so the caller's functions never run afterwards.
  void leave(Lock lock) {
    if (--busy > 0 || !decided) return;
    lock.unlock();
    if (routing.final_attempt != nullptr) *routing.final_attempt = *last;
    try {
      // The watch may hold this call until its first view, so the callback is released here.
      std::exchange(done, nullptr)(last->status, std::move(result));
    } catch (...) {
      // A hedged call completes on any of its threads, so none of them could expect the exception.
      if (!hedge_delay) throw;
    }
  }

  const std::shared_ptr<Owner> owner;
  const bool offloads_observer = owner->options.observer && owner->options.observer_may_block;
  AsyncAttempt function;
  const std::optional<Duration> hedge_delay;
  const Routing routing;
  std::stop_source stop_attempts;
  const StopLink forward_stop;
  std::mutex mutex;  // guards all below
  resolver::CallState state;
  ResultDone done;
  std::vector<std::unique_ptr<Started>> attempts;
  CallAttempt no_attempt;
  CallAttempt* last = &no_attempt;  // the latest attempt to end before the decision
  std::shared_ptr<void> result;
  unsigned open = 0;    // attempts, until the decision
  unsigned pauses = 0;  // retries that wait
  unsigned busy = 0;    // threads that start a hedged call's attempt, classify one, or stop the attempts
  bool decided = false;
};

void Resolver::run_async(std::shared_ptr<Owner> owner, AsyncAttempt attempt,
                         std::optional<Duration> hedge_delay, const Routing& routing,
                         const std::stop_token& stop, ResultDone done) {
  const bool is_awaited = owner->virtual_time && owner->virtual_time->take_awaited();
  if (routing.final_attempt != nullptr) *routing.final_attempt = {};
  if (owner->process.inherited()) return done(owner->status(), nullptr);
  if (hedge_delay && *hedge_delay <= Duration::zero())
    return done(invalid_argument("call_hedged: delay must be positive"), nullptr);
  const auto call = std::make_shared<AsyncCall>(std::move(owner), std::move(attempt), hedge_delay, routing,
                                                stop, std::move(done));
  if (hedge_delay && call->state.plan().idempotent() == false)
    return call->done(invalid_argument("call_hedged: RetryPolicy::idempotent must not be false"), nullptr);
  call->begin();
  if (is_awaited) call->complete_in_virtual_time();
}

}  // namespace discovery::inline v0
