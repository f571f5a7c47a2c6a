// Blocking calls and leases.

#include <condition_variable>
#include <mutex>

#include <discovery/resolver.h>

#include "lib/foundation/base/thrown.h"
#include "lib/sdk/resolver/call_state.h"

namespace discovery::inline v0 {
namespace {

/// Waits until there is a first view, unless that would deadlock. A `timeout` of 0 is unlimited.
void wait_for_view(detail::ResolverState& owner, Duration timeout, const std::stop_token& stop) {
  Async<View<Instances>> first = owner.first();
  if (!owner.simulates_waits() && first.executor() && !first.executor()->may_wait().ok()) return;
  struct Arrival {
    std::mutex mutex;
    std::condition_variable_any arrived;
    std::optional<Result<View<Instances>>> first;
  };
  const auto arrival = std::make_shared<Arrival>();
  first.then([arrival](const Result<View<Instances>>& view) {
    const std::lock_guard lock(arrival->mutex);
    arrival->first = view;
    arrival->arrived.notify_all();
  });
  std::unique_lock lock(arrival->mutex);
  const auto is_there = [&] { return arrival->first.has_value(); };
  if (owner.simulates_waits()) {
    lock.unlock();
    owner.virtual_time->wait([&] { return is_there() || stop.stop_requested(); },
                             timeout > Duration::zero() ? timeout : Duration::max());
  } else if (timeout > Duration::zero()) {
    arrival->arrived.wait_for(lock, stop, timeout, is_there);
  } else {
    arrival->arrived.wait(lock, stop, is_there);
  }
  if (arrival->first) owner.note_first(*arrival->first);
}

void sleep_unless_stopped(const detail::ResolverState& owner, Duration pause, const std::stop_token& stop) {
  if (pause <= Duration::zero()) return;
  if (owner.virtual_time) {
    owner.virtual_time->wait([&] { return stop.stop_requested(); }, pause);
    return;
  }
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, pause, [] { return false; });
}

}  // namespace

namespace detail {

/// A call with one attempt at a time.
struct SequentialCall {
  SequentialCall(detail::ResolverState& of, const Routing& given, detail::ResolverState::Counter counter)
      : owner(of), routing(given), state(of, given, counter) {}

  /// Starts an attempt. If that fails, the result of the call is in `current.attempt.status`.
  bool open(Duration pause = {}) {
    if (Status picked = state.next(current, pause); !picked.ok()) {
      if (current.attempt.number == 0) current.attempt.status = std::move(picked);
      return false;
    }
    state.observe_start(current);
    const Status started = state.start(current);
    if (!started.ok()) abandon(started);
    is_open = started.ok();
    return is_open;
  }

  void close(Status status) noexcept {
    if (!std::exchange(is_open, false)) return;
    state.end(current, std::move(status));
    state.observe_end(current);
  }

  void abandon(Status status) noexcept {
    state.abandon(current, std::move(status));
    state.observe_end(current);
  }

  /// Makes the attempts, and blocks. With `keep_open`, a successful one is not ended.
  Status run(const std::function<Status(CallAttempt&)>& function, bool keep_open) {
    if (state.awaits_view()) wait_for_view(owner, state.plan().left(owner.now()), routing.stop);
    while (open()) {
      Status status;
      try {
        status = function(current.attempt);
      } catch (...) {
        status = base::thrown();
      }
      if (keep_open && status.ok()) return status;
      close(std::move(status));
      const auto pause = state.retry(current.attempt);
      if (!pause) break;
      sleep_unless_stopped(owner, *pause, routing.stop);
    }
    state.finish(current.attempt);
    return current.attempt.status;
  }

  detail::ResolverState& owner;
  const Routing& routing;
  resolver::CallState state;
  resolver::OpenAttempt current;
  bool is_open = false;
};

}  // namespace detail

Resolver::Resolver(Source source, BalancerPtr balancer, ResolverOptions options)
    : owner_(std::make_shared<Owner>(std::move(source), nullptr, std::move(balancer), std::move(options))) {}
Resolver::Resolver(const Watch<Instances>::Source& watch, BalancerPtr balancer, ResolverOptions options)
    : owner_(std::make_shared<Owner>(
          watch, [watch] { return watch.first(); }, std::move(balancer), std::move(options))) {}

/// Passes from each lease of a call to the next.
struct Resolver::Lease::State {
  State(std::shared_ptr<Owner> of, Routing given, Owner::Counter counter)
      : owner(std::move(of)), routing(std::move(given)), call(*owner, routing, counter) {}
  State(const State&) = delete;
  State& operator=(const State&) = delete;
  ~State() {
    if (call.is_open) call.abandon({});
    if (counts_result && !owner->process.inherited()) call.state.finish(call.current.attempt);
  }

  const std::shared_ptr<Owner> owner;
  Routing routing;
  detail::SequentialCall call;
  bool counts_result = false;  ///< lease() has counted the call, but not its result
};

Resolver::Lease::Lease(std::shared_ptr<State> state, Duration pause)
    : state_(std::move(state)), instance_(state_->call.current.picked.instance), pause_(pause) {}

CallAttempt& Resolver::Lease::attempt() const noexcept { return state_->call.current.attempt; }

void Resolver::Lease::done(bool ok) noexcept {
  if (state_) done(ok ? Status() : state_->owner->lease_failure);
}

void Resolver::Lease::done(Status status) noexcept {
  if (state_) state_->call.close(std::move(status));
}

std::optional<Resolver::Lease> Resolver::Lease::retry() {
  if (!state_ || state_->owner->process.inherited()) return std::nullopt;
  done(false);
  // A caller may retry without blaming the instance.
  if (attempt().outcome == AttemptOutcome::kSuccess) attempt().outcome = AttemptOutcome::kTransient;
  std::shared_ptr<State> state = std::move(state_);
  const auto pause = state->call.state.retry(state->call.current.attempt);
  if (!pause || !state->call.open(*pause)) return std::nullopt;
  return Lease(std::move(state), *pause);
}

std::optional<Resolver::Lease> Resolver::pick(const Routing& routing) {
  if (owner_->process.inherited()) return std::nullopt;
  auto state = std::make_shared<Lease::State>(owner_, routing, &ResolverStats::picks);
  state->routing.stop = {};  // It prevents only retries.
  if (!state->call.open()) return std::nullopt;
  state->routing.stop = routing.stop;
  return Lease(std::move(state), {});
}

Result<Resolver::Lease> Resolver::lease(const Attempt& connect, const Routing& routing) {
  if (owner_->process.inherited()) return status();
  if (!connect) return invalid_argument("Resolver::lease: connect must not be empty");
  auto state = std::make_shared<Lease::State>(owner_, routing, &ResolverStats::calls);
  if (Status connected = state->call.run(connect, true); !connected.ok()) return connected;
  state->counts_result = true;
  return Lease(std::move(state), {});
}

Status Resolver::run(const Attempt& attempt, const Routing& routing) {
  if (routing.final_attempt != nullptr) *routing.final_attempt = {};
  if (owner_->process.inherited()) return status();
  detail::SequentialCall call(*owner_, routing, &ResolverStats::calls);
  Status result = call.run(attempt, false);
  if (routing.final_attempt != nullptr) *routing.final_attempt = std::move(call.current.attempt);
  return result;
}

std::vector<Resolver::Source> Resolver::sources() const { return owner_->sources; }

std::shared_ptr<Executor> Resolver::awaited_executor() const {
  if (owner_->simulates_waits()) return owner_->virtual_time;
  if (owner_->has_first() || owner_->process.inherited()) return nullptr;
  const Meta meta = owner_->sources.front()().meta;
  return meta.live || meta.index > 0 ? nullptr : owner_->first().executor();
}

Status Resolver::status() const { return owner_->status(); }

ResolverStats Resolver::stats() const {
  return owner_->process.inherited() ? ResolverStats() : owner_->stats();
}

std::vector<Metric> Resolver::metrics() const {
  return owner_->process.inherited() ? std::vector<Metric>() : owner_->metrics();
}

}  // namespace discovery::inline v0
