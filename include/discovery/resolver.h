#pragma once

/// \file
/// Client-side load balancing with retries. A Resolver picks an instance from the latest view, reports the
/// outcome to its Balancer, and retries on another instance where that may help.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <type_traits>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/balance.h>
#include <discovery/env.h>
#include <discovery/export.h>
#include <discovery/instance.h>
#include <discovery/status.h>
#include <discovery/timer_clock.h>
#include <discovery/types.h>
#include <discovery/watch.h>

namespace discovery::inline v0 {

namespace detail {
class ConnectionTable;
}  // namespace detail

/// The options of a Resolver.
struct ResolverOptions {
  unsigned attempts = 3;               ///< per call, 1 to 16; each uses another instance while there is one
  Duration timeout{};                  ///< for all attempts of a call, unless Routing sets one; 0: none
  double retry_ratio = 0.2;            ///< the retry budget that each call adds, which limits the extra load
  double min_retries_per_second = 10;  ///< added to the budget too; unused retries last up to 10 s
  /// Also retries kDeadlineExceeded; set it only for idempotent calls. kUnavailable is always retried.
  bool retry_deadline_exceeded = false;
  std::uint64_t seed = 0;          ///< for the balancer; 0 takes a seed from the system
  std::shared_ptr<Clock> clock{};  ///< null: `timers`, or else the system's
  /// Further sources in order of preference, such as Watch::source() of other datacenters. Keep those watches
  /// alive; calls do not wait for their first views. A call moves on when a source has no healthy instance
  /// that it has not tried, for its last attempt, and when the retry budget is empty. After five consecutive
  /// failures a source gets one call a second, until one succeeds.
  std::vector<std::function<View<Instances>()>> failover{};
  /// Starts the further attempts of call_hedged(); null: threads of the resolver, started on demand.
  std::shared_ptr<TimerClock> timers{};
};

/// The options of one call.
struct Routing {
  std::uint64_t hash = 0;  ///< of its key, for consistent_hash(); see hash_of()
  Duration timeout{};      ///< for all attempts; 0: the resolver's
  std::stop_token stop{};  ///< prevents further attempts; the call fails with kCancelled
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
};

/// Balances calls across the instances in a Watch or another source of views.
///
/// Calls wait for a watch's first view, up to their timeout. While that view is missing and the watch's
/// source is unreachable, they fail with kUnavailable.
///
/// A failed attempt is retried if its code is retryable and attempts, time and budget remain. The retry goes
/// to an instance that the call has not tried, if there is one. The budget is a token bucket that calls and
/// time refill. The balancer counts kUnavailable, kDeadlineExceeded, kResourceExhausted, kUnknownOutcome and
/// kInternal as failures of the instance, and no other code.
///
/// Threads: safe. All threads share the balancer, under a lock that is held for less than a microsecond per
/// pick. Only call() blocks. An exception from your function becomes kInternal and is not retried.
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
    Lease& operator=(Lease&& other) noexcept;
    ~Lease();
    /// Valid as long as the lease.
    const Instance& operator*() const noexcept { return *pick_.instance; }
    const Instance* operator->() const noexcept { return pick_.instance; }
    /// Reports the outcome, with the time since the pick as the latency. Call it once.
    void done(bool ok) noexcept;
    /// Reports a failure, unless done() was called, and picks an instance for the next attempt as call()
    /// does. Empty if no attempt, time, budget or instance remains, or after a stop request. Call it once.
    /// Never blocks.
    std::optional<Lease> retry();

   private:
    friend class Resolver;
    struct Owner;
    struct Retries;
    Lease(std::shared_ptr<Owner> owner, std::shared_ptr<const Instances> view, Pick pick, Duration began,
          std::size_t tier);
    std::shared_ptr<Owner> owner_;
    std::shared_ptr<const Instances> view_;
    Pick pick_;
    Duration began_{};
    std::size_t tier_ = 0;
    bool reported_ = false;
    Routing routing_;
    std::shared_ptr<Retries> retries_;  // null before the first
  };
  /// Picks an instance; empty if none is available yet. Never blocks.
  std::optional<Lease> pick(const Routing& routing = {});

  /// Calls `function(instance)`, or `function(instance, left)` with the remaining time (0: unlimited), and
  /// retries as needed. The function returns a Status or a Result<T>, and its last result is returned. Fails
  /// with kUnavailable if there is no instance, with kCancelled, or with kDeadlineExceeded if time runs out
  /// before the first attempt. Blocks while the function runs.
  template <class Function>
  auto call(Function&& function, const Routing& routing = {}) {
    using R = decltype(invoke(function, std::declval<const Instance&>(), Duration()));
    if constexpr (std::is_same_v<R, Status>) {
      return run([&](const Instance& at, Duration left) { return invoke(function, at, left); }, routing);
    } else {
      std::optional<R> result;
      Status status = run(
          [&](const Instance& at, Duration left) {
            result.emplace(invoke(function, at, left));
            return result->status();
          },
          routing);
      return status.ok() ? *std::move(result) : R(std::move(status));
    }
  }

  /// The same for a function that returns an Async<T>. The first attempt starts when the operation is
  /// consumed, and each retry starts on the thread that completed the previous attempt. The instance is valid
  /// until the attempt's Async completes. The operation may outlive the resolver. Its stop_source() also
  /// stops the attempt in progress, if that is stoppable. Never blocks.
  template <class Function>
  auto call_async(Function function, Routing routing = {}) {
    return operation(std::move(function), std::nullopt, std::move(routing));
  }

  /// As call_async(), for idempotent calls. Whenever the latest attempt has taken `delay`, another starts at
  /// an instance that the call has not tried, if attempts, time and retry budget remain. The first result
  /// that is not a failure of the instance completes the call and stops the other attempts, which should then
  /// end with kCancelled; one at an instance that keeps losing is stopped later, to see whether it answers.
  /// `function` may run on several threads at once, but never after the call has completed. Fails with
  /// kInvalidArgument if `delay` is not positive.
  template <class Function>
  auto call_hedged(Function function, Duration delay, Routing routing = {}) {
    return operation(std::move(function), delay, std::move(routing));
  }

  /// The balancer's Balancer::options_status(), or kCancelled in a forked child. If it is an error, calls
  /// fail with it and pick() is empty.
  Status status() const;

  /// Never blocks.
  ResolverStats stats() const;

 private:
  friend class detail::ConnectionTable;
  using Owner = Lease::Owner;
  using ResultDone = UniqueFunction<void(Status, std::shared_ptr<void> result)>;
  using Attempt = std::function<Status(const Instance&, Duration left)>;
  using AsyncAttempt =
      UniqueFunction<void(const Instance&, Duration left, const std::stop_token&, ResultDone)>;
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
  static auto invoke(Function& function, const Instance& at, Duration left) {
    if constexpr (std::is_invocable_v<Function&, const Instance&, Duration>) {
      return function(at, left);
    } else {
      return function(at);
    }
  }

  template <class Function>
  auto operation(Function function, std::optional<Duration> hedge_delay, Routing routing) {
    using Operation = decltype(invoke(function, std::declval<const Instance&>(), Duration()));
    using T = typename OperationValue<Operation>::type;
    auto attempt = [function = std::move(function)](const Instance& at, Duration left,
                                                    const std::stop_token& stop, ResultDone ended) mutable {
      Operation started = invoke(function, at, left);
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
  /// The watch's executor while its first view is missing, and otherwise null.
  std::shared_ptr<Executor> awaited_executor() const;
  Status run(const Attempt& attempt, const Routing& routing);
  static void run_async(std::shared_ptr<Owner> owner, AsyncAttempt attempt,
                        std::optional<Duration> hedge_delay, const Routing& routing,
                        const std::stop_token& stop, ResultDone done);

  std::shared_ptr<Owner> owner_;
  std::unique_ptr<Watch<Instances>> watch_;
};

}  // namespace discovery::inline v0
