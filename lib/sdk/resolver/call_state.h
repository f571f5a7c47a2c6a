#pragma once

#include <optional>
#include <stop_token>

#include "lib/sdk/resolver/resolver_state.h"
#include "lib/sdk/resolver/retry_plan.h"

namespace discovery::resolver {

/// An attempt, and the pick that it has to end.
struct OpenAttempt {
  Picked picked;
  CallAttempt attempt;
};

/// The steps of one call, which blocking calls, asynchronous calls and leases share. A driver repeats next(),
/// observe_start(), start(), end(), observe_end() and retry(); it runs the caller's function and does the
/// waiting.
///
/// Threads: one at a time, except for the const members. These run the observer or the classifier, so the
/// driver must not hold a lock.
class CallState {
 public:
  /// Counts the call in `counter`. `resolver` and `routing` must outlive this.
  CallState(detail::ResolverState& resolver, const Routing& routing, detail::ResolverState::Counter counter,
            std::stop_token operation_stop = {});
  ~CallState() { release_untried(); }
  CallState(const CallState&) = delete;
  CallState& operator=(const CallState&) = delete;

  const RetryPlan& plan() const { return plan_; }
  /// Whether the driver has to wait for the watch's first view.
  bool awaits_view() const {
    return !resolver_.has_first() && invalid_.ok() && !plan_.expired(resolver_.now());
  }

  /// Picks the instance of an attempt that starts after `pause`. `open` is unchanged if that fails.
  Status next(OpenAttempt& open, Duration pause = {});
  /// The same for an attempt beside those in progress; false if none is allowed.
  bool hedge(OpenAttempt& open);
  void observe_start(OpenAttempt& open) const noexcept;
  /// Fails if the call was stopped or ran out of time meanwhile; the attempt then has to be abandoned.
  Status start(OpenAttempt& open) const noexcept;
  /// Classifies the result, and reports it to the balancer.
  void end(OpenAttempt& open, Status status, bool use_classifier = true) const noexcept;

  /// What an attempt without a result shows about its instance.
  enum class Evidence : std::uint8_t { kNone, kSlow, kDead };
  /// Ends an attempt that was stopped or not made.
  void abandon(OpenAttempt& open, Status status, Evidence evidence = Evidence::kNone) const noexcept;
  /// Follows end() and abandon().
  void observe_end(const OpenAttempt& open) const noexcept;

  /// The pause before the next attempt; empty if there is none.
  std::optional<Duration> retry(const CallAttempt& ended);
  /// Counts the call's result. Without an attempt, `last` has only a status.
  void finish(const CallAttempt& last);

 private:
  void assign(OpenAttempt& open, Picked picked);
  void limit(OpenAttempt& open) const;
  void note_timeout(const CallAttempt& failed, Duration now);
  void release_untried() noexcept;
  void report(const OpenAttempt& open, const CallOutcome& outcome) const noexcept;
  bool stopped() const { return routing_.stop.stop_requested() || operation_stop_.stop_requested(); }

  detail::ResolverState& resolver_;
  const Routing& routing_;
  const std::stop_token operation_stop_;
  const Status invalid_;
  const Duration began_;
  RetryPlan plan_;
  base::Draw jitter_;
  AttemptHistory history_;
  std::optional<Picked> untried_;  ///< from retry() for next(); a second pick would skip its instance
  bool cut_short_ = false;         ///< an attempt has reached the default connect timeout
};

}  // namespace discovery::resolver
