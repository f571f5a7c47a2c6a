#pragma once

/// \file
/// Client-side load balancing with retries. A Resolver picks an instance from the latest view, reports the
/// outcome to its Balancer, and retries on another instance where that may help.

#include <any>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/balance.h>
#include <discovery/env.h>
#include <discovery/export.h>
#include <discovery/instance.h>
#include <discovery/metric.h>
#include <discovery/observer.h>
#include <discovery/retry.h>
#include <discovery/status.h>
#include <discovery/timer_clock.h>
#include <discovery/types.h>
#include <discovery/watch.h>

namespace discovery::inline v0 {

namespace detail {

class ConnectionTable;
class ResolverState;

/// Calls the function of an attempt with the parameters that it takes.
template <class Function, class Target>
auto invoke_attempt(Function& function, Target& target, CallAttempt& attempt) {
  if constexpr (std::is_invocable_v<Function&, Target&, Duration>) {
    Duration left = attempt.timeout;
    return function(target, left);
  } else if constexpr (std::is_invocable_v<Function&, Target&, CallAttempt&>) {
    return function(target, attempt);
  } else {
    return function(target);
  }
}
template <class Function, class Target>
using AttemptResult = decltype(invoke_attempt(std::declval<Function&>(), std::declval<Target&>(),
                                              std::declval<CallAttempt&>()));

}  // namespace detail

/// The options of a Resolver.
struct ResolverOptions {
  unsigned attempts = 3;               ///< per call, 1 to 16; each uses another instance while there is one
  Duration timeout{};                  ///< for all attempts of a call, unless Routing sets one; 0: none
  double retry_ratio = 0.2;            ///< the retry budget that each call adds, which limits the extra load
  double min_retries_per_second = 10;  ///< the budget at low traffic; unused retries last up to 10 s
  /// Also retries kDeadlineExceeded; set it only for idempotent calls.
  bool retry_deadline_exceeded = false;
  std::uint64_t seed = 0;          ///< for the balancer; 0 takes a seed from the system
  std::shared_ptr<Clock> clock{};  ///< null: `timers`, or else the system's
  /// Further sources in order of preference, such as Watch::source() of other datacenters. Keep those watches
  /// alive; calls do not wait for their first views. A call moves on when a source has no healthy instance
  /// that it has not tried, for its last attempt, and when the retry budget is empty. After five consecutive
  /// failures a source gets one call a second, until one succeeds.
  std::vector<std::function<View<Instances>()>> failover{};
  /// Starts hedges, and continues asynchronous calls after a pause or an observer that may block. Null:
  /// threads of the resolver, started on demand, or the timers of the watch's testing::Fixture.
  std::shared_ptr<TimerClock> timers{};
  RetryPolicy retry{};
  std::shared_ptr<Observer> observer{};  ///< gets the attempts and the ejections
  std::string name{};  ///< the label `resolver` of the metrics; empty: the name of the first instance seen
  /// True: asynchronous calls run the observer on threads of the resolver, and continue on `timers`,
  /// which must then be thread-safe. False, and in a simulation: it runs in place, which is faster.
  bool observer_may_block = true;
};

/// The options of one call.
struct Routing {
  std::uint64_t hash = 0;  ///< of its key, for consistent_hash(); see hash_of()
  Duration timeout{};      ///< for all attempts; 0 or less: the resolver's
  std::stop_token stop{};  ///< prevents further attempts; the call fails with kCancelled
  /// Applies as well as the timeout. It is compared with the clock once, when the call starts.
  std::optional<std::chrono::system_clock::time_point> deadline{};
  RetryPolicy retry{};  ///< overrides the resolver's, member by member
  std::any context{};   ///< for the observer, such as the parent span
  /// Receives the attempt whose result the call returns, or an empty one if there was none. It must be valid
  /// until the call completes. Leases ignore it.
  CallAttempt* final_attempt = nullptr;
};

/// A Resolver's counters.
struct ResolverStats {
  std::uint64_t calls = 0;
  std::uint64_t failures = 0;  ///< calls that failed because of the instances, or found none
  std::uint64_t retries = 0;
  std::uint64_t refused_retries = 0;  ///< retries that the budget did not allow
  std::uint64_t failovers{};       ///< attempts and picks that went to a source in ResolverOptions::failover
  std::uint64_t hedges{};          ///< attempts that call_hedged() started because of the delay
  std::uint64_t refused_hedges{};  ///< those that the budget did not allow
  std::uint64_t picks{};           ///< uses of pick(), which `calls` and `failures` leave out
  std::uint64_t ejections{};
  std::uint64_t unobserved_attempts{};  ///< made while the observer blocked all of its threads
};

/// Balances calls across the instances in a Watch or another source of views.
///
/// Calls wait for a watch's first view, up to their timeout. While that view is missing and the watch's
/// source is unreachable, they fail with kUnavailable.
///
/// A failed attempt is retried if the RetryPolicy allows it and time and budget remain. The retry goes to an
/// instance that the call has not tried, if there is one. By default, kUnavailable, kDeadlineExceeded,
/// kResourceExhausted, kUnknownOutcome and kInternal are failures of the instance; other errors are neutral.
///
/// Threads: safe. All threads share the balancer, under a lock that is held for less than a microsecond per
/// pick. Only call() and lease() block. An exception from your function becomes kInternal and is not retried.
class DISCOVERY_EXPORT Resolver {
 public:
  /// Returns the latest view. Called for each attempt, on any thread.
  using Source = std::function<View<Instances>()>;

  /// Takes over the watch. `balancer` is a prototype (see Balancer::fresh); null selects
  /// eject_outliers(least_loaded()).
  explicit Resolver(Watch<Instances>&& watch, BalancerPtr balancer = nullptr, ResolverOptions options = {})
      : Resolver(watch.source(), std::move(balancer), std::move(options)) {
    watch_ = std::make_unique<Watch<Instances>>(std::move(watch));
  }
  /// Shares a watch. After the watch ends, the resolver keeps using its last view.
  explicit Resolver(const Watch<Instances>& watch, BalancerPtr balancer = nullptr,
                    ResolverOptions options = {})
      : Resolver(watch.source(), std::move(balancer), std::move(options)) {}
  explicit Resolver(const Watch<Instances>::Source& watch, BalancerPtr balancer = nullptr,
                    ResolverOptions options = {});
  explicit Resolver(Source source, BalancerPtr balancer = nullptr, ResolverOptions options = {});

  /// An instance picked for a call that you make yourself. Report the outcome with done(). Otherwise the
  /// destructor ends the call without an outcome. Threads: one at a time.
  class DISCOVERY_EXPORT Lease {
   public:
    Lease(Lease&&) noexcept = default;
    Lease& operator=(Lease&&) noexcept = default;
    /// Valid as long as the lease.
    const Instance& operator*() const noexcept { return *instance_; }
    const Instance* operator->() const noexcept { return instance_.get(); }
    /// The timeouts and headers to use. REQUIRES: retry() has not been called on this lease.
    CallAttempt& attempt() const noexcept;
    /// How long to wait before using a lease from retry().
    Duration pause() const noexcept { return pause_; }
    /// Reports the outcome, with the time since the pick as the latency. Call it once.
    void done(bool ok) noexcept;
    void done(Status status) noexcept;  ///< The same; `false` stands for kUnavailable.
    /// Reports a failure, unless done() was called, and picks an instance for the next attempt as call()
    /// does. Empty if no attempt, time, budget or instance remains, or after a stop request. Call it once.
    /// Never blocks.
    std::optional<Lease> retry();

   private:
    friend class Resolver;
    struct State;
    Lease(std::shared_ptr<State> state, Duration pause);
    std::shared_ptr<State> state_;
    std::shared_ptr<const Instance> instance_;
    Duration pause_;
  };
  /// Picks an instance; empty if none is available yet, the time is up or an option is invalid. Never blocks.
  std::optional<Lease> pick(const Routing& routing = {});
  /// As call(), but the attempt in which `connect` succeeds stays open as a lease.
  Result<Lease> lease(const std::function<Status(CallAttempt&)>& connect, const Routing& routing = {});

  /// Calls `function(instance)`, `function(instance, CallAttempt&)` or `function(instance, left)` with the
  /// attempt's timeout (0: none), and retries as needed. The function returns a Status or a Result<T>, and
  /// its last result is returned. Fails with kUnavailable if there is no instance, with kCancelled, or with
  /// kDeadlineExceeded if time runs out before the first attempt. Blocks while the function runs and in
  /// pauses.
  template <class Function>
  auto call(Function&& function, const Routing& routing = {}) {
    using R = detail::AttemptResult<Function, const Instance>;
    if constexpr (std::is_same_v<R, Status>) {
      return run([&](CallAttempt& at) { return detail::invoke_attempt(function, *at.instance, at); },
                 routing);
    } else {
      std::optional<R> result;
      Status status = run(
          [&](CallAttempt& at) {
            result.emplace(detail::invoke_attempt(function, *at.instance, at));
            return result->status();
          },
          routing);
      return status.ok() ? *std::move(result) : R(std::move(status));
    }
  }

  /// The same for a function that returns an Async<T>. The first attempt starts when the operation is
  /// consumed, and a retry without a pause on the thread that completed the previous attempt. The arguments
  /// are valid until the attempt's Async completes. The operation may outlive the resolver. Its stop_source()
  /// also stops the attempt in progress, if that is stoppable. Never blocks. With an observer, see
  /// ResolverOptions::observer_may_block.
  template <class Function>
  auto call_async(Function function, Routing routing = {}) {
    return operation(std::move(function), std::nullopt, std::move(routing));
  }

  /// As call_async(), for idempotent calls. Whenever the latest attempt has taken `delay`, another starts at
  /// an instance that the call has not tried, if attempts, time and retry budget remain. The first result
  /// that is not a failure of the instance completes the call and stops the other attempts, which should then
  /// end with kCancelled; one at an instance that keeps losing is stopped later, to see whether it answers.
  /// `function` may run on several threads at once, but never after the call has completed. Fails with
  /// kInvalidArgument if `delay` is not positive or RetryPolicy::idempotent is false.
  template <class Function>
  auto call_hedged(Function function, Duration delay, Routing routing = {}) {
    return operation(std::move(function), delay, std::move(routing));
  }

  /// An invalid option of the balancer or the RetryPolicy, or kCancelled in a forked child. If it is an
  /// error, calls fail with it and pick() is empty.
  Status status() const;

  /// Never blocks.
  ResolverStats stats() const;
  /// The counters, the attempts' latency, and the state of up to 100 instances that have been called, the
  /// ejected and failing ones first. Takes time in proportion to the instances.
  std::vector<Metric> metrics() const;

 private:
  friend class detail::ConnectionTable;
  using Owner = detail::ResolverState;
  using ResultDone = UniqueFunction<void(Status, std::shared_ptr<void> result)>;
  using Attempt = std::function<Status(CallAttempt&)>;
  using AsyncAttempt = UniqueFunction<void(CallAttempt&, const std::stop_token&, ResultDone)>;
  struct AsyncCall;
  struct ForwardStop {
    std::stop_source target;
    void operator()() const { std::stop_source(target).request_stop(); }  // a copy: it may destroy this
  };

  template <class Operation>
  struct OperationValue;
  template <class T>
  struct OperationValue<Async<T>> {
    using type = T;
  };

  template <class Function>
  auto operation(Function function, std::optional<Duration> hedge_delay, Routing routing) {
    using Operation = detail::AttemptResult<Function, const Instance>;
    using T = typename OperationValue<Operation>::type;
    auto attempt = [function = std::move(function)](CallAttempt& at, const std::stop_token& stop,
                                                    ResultDone ended) mutable {
      Operation started = detail::invoke_attempt(function, *at.instance, at);
      auto link = std::make_unique<std::stop_callback<ForwardStop>>(stop, ForwardStop{started.stop_source()});
      started.then([link = std::move(link), ended = std::move(ended)](Result<T> value) mutable {
        link.reset();
        Status status = value.status();
        ended(std::move(status), std::make_shared<Result<T>>(std::move(value)));
      });
    };
    std::stop_source source;
    auto begin = [owner = owner_, attempt = std::move(attempt), hedge_delay, routing = std::move(routing),
                  stop = source.get_token()](typename Async<T>::Callback done) mutable {
      run_async(owner, std::move(attempt), hedge_delay, routing, stop,
                [done = std::move(done)](Status status, const std::shared_ptr<void>& result) mutable {
                  done(status.ok() ? std::move(*static_cast<Result<T>*>(result.get()))
                                   : Result<T>(std::move(status)));
                });
    };
    return Async<T>::stoppable(std::move(begin), source, awaited_executor());
  }

  std::vector<Source> sources() const;
  /// A fixture's executor, or the watch's while its first view is missing, and otherwise null.
  std::shared_ptr<Executor> awaited_executor() const;
  Status run(const Attempt& attempt, const Routing& routing);
  static void run_async(std::shared_ptr<Owner> owner, AsyncAttempt attempt,
                        std::optional<Duration> hedge_delay, const Routing& routing,
                        const std::stop_token& stop, ResultDone done);

  std::shared_ptr<Owner> owner_;
  std::unique_ptr<Watch<Instances>> watch_;
};

}  // namespace discovery::inline v0
