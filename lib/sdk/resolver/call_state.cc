#include "lib/sdk/resolver/call_state.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/stopped.h"

namespace discovery::resolver {

CallState::CallState(detail::ResolverState& resolver, const Routing& routing,
                     detail::ResolverState::Counter counter, std::stop_token operation_stop)
    : resolver_(resolver),
      routing_(routing),
      operation_stop_(std::move(operation_stop)),
      invalid_(resolver.status().ok() ? validate(routing.retry) : resolver.status()),
      began_(resolver.now()),
      plan_(resolver.options, routing, began_,
            routing.deadline ? resolver.clock->wall() : std::chrono::system_clock::time_point()),
      jitter_(resolver.admit(counter, began_)),
      history_{.limit = plan_.attempts()} {}

Status CallState::next(OpenAttempt& open, Duration pause) {
  if (!invalid_.ok()) return invalid_;
  if (stopped()) return base::call_cancelled();
  const Duration start = resolver_.now() + pause;
  // A call that has made an attempt returns that attempt's result instead of these errors.
  if (!plan_.allows_attempt(history_.count, start))
    return {Code::kDeadlineExceeded, "the deadline passed before the first attempt"};
  if (untried_ && !resolver_.is_usable(*untried_)) release_untried();
  const Accept worst = plan_.needs_untried(start) ? Accept::kUntried : Accept::kAny;
  auto picked = untried_ ? Result<Picked>(*std::exchange(untried_, std::nullopt))
                         : resolver_.pick(routing_.hash, history_, worst);
  if (!picked.ok()) return resolver_.explain(picked.status());
  picked->began = std::max(picked->began, start);
  assign(open, *std::move(picked));
  return {};
}

bool CallState::hedge(OpenAttempt& open) {
  if (stopped() || !plan_.allows_attempt(history_.count, resolver_.now())) return false;
  auto picked = resolver_.pick(routing_.hash, history_, Accept::kUntried);
  if (!picked.ok()) return false;
  if (!resolver_.spend(&ResolverStats::hedges, &ResolverStats::refused_hedges, picked->began)) {
    resolver_.done(*picked, {.known = false});
    return false;
  }
  assign(open, *std::move(picked));
  open.attempt.hedge = true;
  return true;
}

void CallState::assign(OpenAttempt& open, Picked picked) {
  history_.tiers[history_.count] = picked.tier;
  history_.tickets[history_.count++] = picked.ticket;
  if (picked.tier > 0) resolver_.count(&ResolverStats::failovers);
  open.attempt = {.instance = picked.instance,
                  .number = static_cast<unsigned>(history_.count),
                  .idempotent = plan_.idempotent(),
                  .context = routing_.context};
  open.picked = std::move(picked);
  limit(open);
}

void CallState::limit(OpenAttempt& open) const {
  const bool all_are_slow = open.picked.began < resolver_.slow_connects_until.load();
  plan_.limit(open.attempt, open.picked.has_alternative && !all_are_slow, open.picked.began);
}

/// If every instance needs over half of a call's time to connect, the default connect timeout fails all
/// calls. So such a call suspends it, and a call that times out in another way restores it.
void CallState::note_timeout(const CallAttempt& failed, Duration now) {
  constexpr Duration kSuspension = std::chrono::minutes(1);
  if (plan_.expired(now)) {
    resolver_.slow_connects_until = cut_short_ ? now + kSuspension : Duration::min();
  } else if (plan_.cut_short(failed)) {
    cut_short_ = true;
  }
}

void CallState::observe_start(OpenAttempt& open) const noexcept {
  if (!resolver_.options.observer) return;
  resolver_.announce();
  try {
    resolver_.options.observer->attempt_started(open.attempt);
  } catch (...) {  // ignored, as Observer promises
  }
}

Status CallState::start(OpenAttempt& open) const noexcept {
  if (!resolver_.options.observer) return {};
  if (stopped()) return base::call_cancelled();
  open.picked.began = std::max(open.picked.began, resolver_.now());
  limit(open);
  if (!plan_.expired(open.picked.began)) return {};
  return {Code::kDeadlineExceeded, "the deadline passed while the observer ran"};
}

void CallState::end(OpenAttempt& open, Status status, bool use_classifier) const noexcept {
  const Duration now = resolver_.now();
  CallAttempt& attempt = open.attempt;
  attempt.status = std::move(status);
  attempt.latency = std::max(now - open.picked.began, Duration::zero());
  attempt.outcome = plan_.outcome_of(attempt);
  const auto& classify = routing_.retry.classify ? routing_.retry.classify : resolver_.options.retry.classify;
  try {
    const AttemptOutcome chosen = classify && use_classifier ? classify(attempt) : AttemptOutcome::kUnset;
    if (chosen != AttemptOutcome::kUnset) attempt.outcome = chosen;
  } catch (...) {  // The default outcome applies.
  }
  report(open, {.latency = attempt.latency,
                .ok = !is_failure(attempt.outcome),
                .now = now,
                .rejected = attempt.outcome == AttemptOutcome::kNeutral});
}

void CallState::abandon(OpenAttempt& open, Status status, Evidence evidence) const noexcept {
  const Duration now = resolver_.now();
  const bool dead = evidence == Evidence::kDead;
  CallAttempt& attempt = open.attempt;
  attempt.status = std::move(status);
  attempt.latency = std::max(now - open.picked.began, Duration::zero());
  attempt.outcome = dead ? AttemptOutcome::kFailure : AttemptOutcome::kNeutral;
  if (evidence == Evidence::kNone) return report(open, {.known = false});
  report(open, {.latency = attempt.latency, .ok = false, .known = dead, .now = now});
}

void CallState::report(const OpenAttempt& open, const CallOutcome& outcome) const noexcept {
  if (resolver_.process.inherited()) return;
  resolver_.done(open.picked, outcome, open.attempt.status);
  if (open.attempt.number > 1 && is_failure(open.attempt.outcome) &&
      open.attempt.outcome != AttemptOutcome::kNotExecuted)
    resolver_.note_failed_retry();
}

void CallState::observe_end(const OpenAttempt& open) const noexcept {
  if (!resolver_.options.observer || resolver_.process.inherited()) return;
  resolver_.announce();
  try {
    resolver_.options.observer->attempt_ended(open.attempt);
  } catch (...) {  // ignored, as Observer promises
  }
}

std::optional<Duration> CallState::retry(const CallAttempt& ended) {
  if (!is_failure(ended.outcome)) return std::nullopt;
  const Duration now = resolver_.now();
  note_timeout(ended, now);
  if (!plan_.note_end(ended, now) || stopped() || !plan_.allows_attempt(history_.count, now))
    return std::nullopt;
  if (plan_.needs_untried(now) && !untried_) {
    if (auto picked = resolver_.pick(routing_.hash, history_, Accept::kUntried); picked.ok())
      untried_ = *std::move(picked);
  }
  const auto pause = plan_.pause(history_.count, plan_.needs_untried(now) && !untried_, now, jitter_.next());
  // Such an attempt was ended only for the sake of this retry, and has put no load on its instance.
  if (pause && plan_.cut_short(ended)) {
    resolver_.count(&ResolverStats::retries);
  } else if (pause) {
    history_.over_budget = !resolver_.spend(&ResolverStats::retries, &ResolverStats::refused_retries, now);
  }
  if (!pause || history_.over_budget) release_untried();
  // A first attempt at another tier multiplies no tier's load.
  if (history_.over_budget && history_.further_tier() >= resolver_.sources.size()) return std::nullopt;
  return pause;
}

void CallState::release_untried() noexcept {
  if (untried_ && !resolver_.process.inherited())
    resolver_.done(*std::exchange(untried_, std::nullopt), {.known = false});
}

void CallState::finish(const CallAttempt& last) {
  release_untried();
  if (is_failure(plan_.outcome_of(last))) resolver_.count(&ResolverStats::failures);
}

}  // namespace discovery::resolver
