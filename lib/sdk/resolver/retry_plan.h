#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include <discovery/resolver.h>

namespace discovery::resolver {

inline constexpr unsigned kMaxAttempts = 16;
/// Longer times are clamped, so that adding one to any clock's time cannot overflow.
inline constexpr Duration kMaxTimeout = std::chrono::hours(24 * 365 * 100);

/// kInvalidArgument with the name of an invalid member.
Status validate(const RetryPolicy& policy);

/// Whether the outcome counts against the instance.
inline bool is_failure(AttemptOutcome outcome) { return outcome >= AttemptOutcome::kFailure; }

/// The retry policy of one call: decides the limits of each attempt, its outcome, and whether and when
/// another follows. It reads no clock and runs none of the caller's code. Threads: a value.
class RetryPlan {
 public:
  /// `wall` is needed only for Routing::deadline.
  RetryPlan(const ResolverOptions& options, const Routing& routing, Duration now,
            std::chrono::system_clock::time_point wall);

  /// \name These depend only on the constructor's arguments
  /// @{
  unsigned attempts() const { return attempts_; }
  std::optional<bool> idempotent() const { return idempotent_; }
  /// Whether the default connect timeout has ended the attempt.
  bool cut_short(const CallAttempt& ended) const {
    return !connect_timeout_ && ended.outcome == AttemptOutcome::kNotExecuted &&
           ended.connect_timeout > Duration::zero() && ended.latency >= ended.connect_timeout;
  }
  bool expired(Duration now) const { return deadline_ && now >= *deadline_; }
  /// The call's remaining time; 0: unlimited.
  Duration left(Duration now) const;
  /// Sets the timeouts of an attempt that starts at `now`.
  void limit(CallAttempt& attempt, bool has_alternative, Duration now) const;
  /// The outcome of an attempt that has ended, before RetryPolicy::classify.
  AttemptOutcome outcome_of(const CallAttempt& attempt) const;
  /// @}

  /// Whether another attempt may start after `made` of them.
  bool allows_attempt(std::size_t made, Duration now) const {
    return made < attempts_ && !forbidden_ && !expired(now);
  }
  /// Records the attempt's `retry_after`, and returns whether its outcome is one to retry.
  bool note_end(const CallAttempt& attempt, Duration now);
  /// Whether `retry_after` still rules out the instances that the call has tried.
  bool needs_untried(Duration now) const { return revisit_at_ && now < *revisit_at_; }
  /// The pause after `made` attempts; empty if it is too long. `revisits`: no untried instance is left.
  std::optional<Duration> pause(std::size_t made, bool revisits, Duration now, std::uint64_t random) const;

 private:
  unsigned attempts_;
  std::optional<Duration> connect_timeout_;
  Duration attempt_timeout_, backoff_, max_backoff_;
  std::optional<bool> idempotent_;
  bool retries_timeouts_;
  std::optional<Duration> deadline_, revisit_at_;
  bool forbidden_ = false;
};

}  // namespace discovery::resolver
