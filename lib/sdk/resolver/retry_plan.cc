#include "lib/sdk/resolver/retry_plan.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/foundation/base/backoff.h"

namespace discovery::resolver {
namespace {

constexpr Duration kMaxDefaultConnect = std::chrono::seconds(1);
constexpr Duration kDefaultMaxBackoff = std::chrono::seconds(1);

template <class T>
std::optional<T> either(const std::optional<T>& preferred, const std::optional<T>& fallback) {
  return preferred ? preferred : fallback;
}

/// The shorter of two timeouts, of which 0 is unlimited.
Duration shorter(Duration a, Duration b) {
  const bool both = a > Duration::zero() && b > Duration::zero();
  return std::min(both ? std::min(a, b) : std::max(a, b), kMaxTimeout);
}

}  // namespace

Status validate(const RetryPolicy& policy) {
  if (policy.attempts && (*policy.attempts < 1 || *policy.attempts > kMaxAttempts))
    return invalid_argument("RetryPolicy::attempts must be from 1 to 16");
  for (const auto& [name, value] :
       {std::pair<const char*, std::optional<Duration>>("connect_timeout", policy.connect_timeout),
        {"attempt_timeout", policy.attempt_timeout},
        {"backoff", policy.backoff},
        {"max_backoff", policy.max_backoff}}) {
    if (value && *value < Duration::zero())
      return invalid_argument(std::string("RetryPolicy::") + name + " must not be negative");
  }
  if (policy.backoff && policy.max_backoff && *policy.max_backoff < *policy.backoff)
    return invalid_argument("RetryPolicy::max_backoff must not be less than backoff");
  return {};
}

RetryPlan::RetryPlan(const ResolverOptions& options, const Routing& routing, Duration now,
                     std::chrono::system_clock::time_point wall)
    : attempts_(std::clamp(either(routing.retry.attempts, options.retry.attempts).value_or(options.attempts),
                           1U, kMaxAttempts)),
      connect_timeout_(either(routing.retry.connect_timeout, options.retry.connect_timeout)),
      attempt_timeout_(
          either(routing.retry.attempt_timeout, options.retry.attempt_timeout).value_or(Duration())),
      backoff_(either(routing.retry.backoff, options.retry.backoff).value_or(Duration())),
      max_backoff_(either(routing.retry.max_backoff, options.retry.max_backoff)
                       .value_or(std::max(backoff_, kDefaultMaxBackoff))),
      idempotent_(either(routing.retry.idempotent, options.retry.idempotent)),
      retries_timeouts_(options.retry_deadline_exceeded) {
  Duration timeout =
      routing.timeout > Duration::zero() ? routing.timeout : std::max(options.timeout, Duration::zero());
  if (routing.deadline && *routing.deadline <= wall) {
    deadline_ = now;
    return;
  }
  // gRPC gives the latest time point for "no deadline".
  if (routing.deadline && *routing.deadline - wall < std::chrono::floor<std::chrono::hours>(kMaxTimeout))
    timeout = shorter(timeout, *routing.deadline - wall);
  if (timeout > Duration::zero()) deadline_ = now + std::min(timeout, kMaxTimeout);
}

Duration RetryPlan::left(Duration now) const {
  return deadline_ ? std::max(*deadline_ - now, Duration(1)) : Duration();
}

void RetryPlan::limit(CallAttempt& attempt, bool has_alternative, Duration now) const {
  attempt.timeout = shorter(left(now), attempt_timeout_);
  Duration connect = connect_timeout_.value_or(Duration());
  if (!connect_timeout_ && has_alternative && attempt.number < attempts_)
    connect = shorter(attempt.timeout / 2, kMaxDefaultConnect);
  attempt.connect_timeout = connect > Duration::zero() ? shorter(connect, attempt.timeout) : Duration();
}

AttemptOutcome RetryPlan::outcome_of(const CallAttempt& attempt) const {
  if (attempt.outcome != AttemptOutcome::kUnset) return attempt.outcome;
  const bool idempotent = attempt.idempotent.value_or(false);
  const auto failure = [](bool retried) {
    return retried ? AttemptOutcome::kTransient : AttemptOutcome::kFailure;
  };
  switch (attempt.status.code()) {
    case Code::kOk:
      return AttemptOutcome::kSuccess;
    case Code::kUnavailable:
      return AttemptOutcome::kTransient;
    case Code::kDeadlineExceeded:
      return failure(retries_timeouts_ || (idempotent && attempt_timeout_ > Duration::zero()));
    case Code::kResourceExhausted:
    case Code::kUnknownOutcome:
      return failure(idempotent);
    case Code::kInternal:
      return AttemptOutcome::kFailure;
    default:
      return AttemptOutcome::kNeutral;
  }
}

bool RetryPlan::note_end(const CallAttempt& attempt, Duration now) {
  if (attempt.retry_after < Duration::zero()) forbidden_ = true;
  if (attempt.retry_after > Duration::zero())
    revisit_at_ = std::max(revisit_at_.value_or(now), now + std::min(attempt.retry_after, kMaxTimeout));
  return attempt.outcome == AttemptOutcome::kNotExecuted ||
         (attempt.outcome == AttemptOutcome::kTransient && attempt.idempotent.value_or(true));
}

std::optional<Duration> RetryPlan::pause(std::size_t made, bool revisits, Duration now,
                                         std::uint64_t random) const {
  Duration delay = base::Backoff{backoff_, std::min(max_backoff_, kMaxTimeout)}.delay(made - 1);
  delay -= Duration(random % static_cast<std::uint64_t>(delay.count() / 2 + 1));
  if (revisits && revisit_at_) delay = std::max(delay, *revisit_at_ - now);
  if (delay > max_backoff_ || expired(now + delay)) return std::nullopt;
  return delay;
}

}  // namespace discovery::resolver
