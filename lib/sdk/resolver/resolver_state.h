#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include <discovery/resolver.h>

#include "lib/foundation/balance/retry_budget.h"
#include "lib/foundation/base/draw.h"
#include "lib/foundation/base/fork_mark.h"
#include "lib/sdk/resolver/observer_slots.h"
#include "lib/sdk/resolver/retry_plan.h"
#include "lib/sdk/resolver/virtual_time.h"

namespace discovery::resolver {

/// Where a call has been. Tickets identify instances only within a tier.
struct AttemptHistory {
  std::array<std::uint64_t, kMaxAttempts> tickets{};
  std::array<std::size_t, kMaxAttempts> tiers{};
  std::size_t count = 0;
  std::size_t limit = 0;     ///< of `count`
  bool over_budget = false;  ///< only a further tier may be tried

  /// The first tier beyond all that were tried.
  std::size_t further_tier() const {
    return count == 0 ? 0 : *std::max_element(tiers.begin(), tiers.begin() + count) + 1;
  }
};

/// The attempts at one instance, or at all.
struct AttemptTotals {
  std::uint64_t open = 0, ended = 0, failed = 0;
  double sum_ms = 0, min_ms = 0, max_ms = 0;

  /// Ends an open attempt. One without a known outcome is not counted.
  void close(const CallOutcome& outcome) noexcept;
};

/// What a resolver knows of an instance that it has picked.
struct InstanceRecord {
  std::string subject;  ///< "node/id"
  AttemptTotals totals;
  unsigned losses = 0;  ///< to hedges, since the last success
  bool ejected = false;
};

/// An instance that is counted as in use until ResolverState::done().
struct Picked {
  std::shared_ptr<const Instance> instance;
  std::uint64_t ticket = 0;
  std::size_t tier = 0;
  Duration began{};
  bool has_alternative = false;  ///< whether the call may find an untried instance afterwards
  InstanceRecord* record = nullptr;
};

/// What a pick accepts.
enum class Accept : std::uint8_t { kHealthy, kUntried, kAny };

}  // namespace discovery::resolver

namespace discovery::inline v0::detail {

/// What the calls of one resolver share: sources, balancers, the retry budget and the counters. Threads:
/// safe; nothing blocks. A forked child may use only status() and the constants.
class ResolverState {
 public:
  using First = std::function<Async<View<Instances>>()>;
  using Counter = std::uint64_t ResolverStats::*;

  ResolverState(Resolver::Source source, First first_view, BalancerPtr pattern, ResolverOptions given);

  Duration now() const { return clock->monotonic(); }
  bool simulates_waits() const { return virtual_time && virtual_time->simulates_waits(); }
  /// See Resolver::status().
  Status status() const;
  /// Whether calls need not wait for `first`.
  bool has_first() const { return has_first_; }
  void note_first(const Result<View<Instances>>& view);
  /// Adds the watch's error if that is why there is no instance.
  Status explain(const Status& failure) const;

  /// Fails with kUnavailable, or with kInternal if a source throws.
  Result<resolver::Picked> pick(std::uint64_t hash, const resolver::AttemptHistory& history,
                                resolver::Accept worst);
  /// Whether an earlier pick's instance is unchanged and not ejected. Searches the view.
  bool is_usable(const resolver::Picked& picked) const noexcept;
  /// Ends a pick. `status` is the cause if this ejects the instance.
  void done(const resolver::Picked& picked, CallOutcome outcome, const Status& status = {}) noexcept;
  /// Records that a hedge has overtaken an open attempt, and returns the instance's consecutive losses.
  unsigned note_loss(const resolver::Picked& picked);
  /// Passes the ejections of earlier picks and outcomes to the observer. Call it without a lock.
  void announce() noexcept;

  /// Counts a call and adds to the budget. Returns a random number for its jitter.
  std::uint64_t admit(Counter counter, Duration now);
  /// Takes a retry from the budget if there is one, and counts the result.
  bool spend(Counter granted, Counter refused, Duration now);
  /// See RetryBudget::note_failed_retry().
  void note_failed_retry() noexcept;
  void count(Counter counter);
  ResolverStats stats() const;
  std::vector<Metric> metrics();

  const base::ForkMark process;
  const First first;  ///< waits for the source's first view; null: it has one
  const ResolverOptions options;
  const std::vector<Resolver::Source> sources;                ///< by tier
  const std::shared_ptr<resolver::VirtualTime> virtual_time;  ///< null unless `timers` are simulated
  const std::shared_ptr<TimerClock> threads;  ///< the resolver's own, on which a task may block
  resolver::ObserverSlots observer_slots{*threads};
  const std::shared_ptr<TimerClock> timers;
  const std::shared_ptr<Clock> clock;
  /// Made in advance, because Lease::done() must not allocate.
  const Status lease_failure{Code::kUnavailable, "the caller reported a failure"};
  /// The default connect timeout does not apply before this time.
  std::atomic<Duration> slow_connects_until = Duration::min();

 private:
  /// What was learned about the instances of a source.
  struct Tier {
    BalancerPtr balancer;
    unsigned failures = 0;  ///< consecutive, up to kFailuresToSuspend
    Duration next_probe{};
    std::unordered_map<std::uint64_t, resolver::InstanceRecord> records{};  ///< by ticket
  };

  Result<resolver::Picked> pick_in(std::size_t index, std::uint64_t hash,
                                   const resolver::AttemptHistory& history, resolver::Accept accept);
  resolver::InstanceRecord& record_of(Tier& tier, const Pick& pick, const Instances* view);
  void note_ejections(Tier& tier, std::uint64_t failed_ticket, const Status& failure) noexcept;

  const Status invalid_;
  std::atomic<bool> has_first_;
  std::atomic<bool> has_changes_ = false;
  mutable std::mutex mutex_;  ///< guards all below
  std::vector<Tier> tiers_;
  balance::RetryBudget budget_;
  base::Draw draw_;
  ResolverStats stats_;
  resolver::AttemptTotals totals_;
  std::string name_;
  Status first_error_;
  std::vector<EjectionChange> ejections_;  ///< of the latest call of a balancer
  std::vector<StateChange> changes_;       ///< until announce()
};

}  // namespace discovery::inline v0::detail
