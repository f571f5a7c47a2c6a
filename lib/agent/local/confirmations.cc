#include "lib/agent/local/confirmations.h"

#include <algorithm>

#include "lib/foundation/base/stopped.h"

namespace discovery::agent {

Confirmations::Confirmations(env::Env& env, AntiEntropy& sync) : env_(env), sync_(sync) {
  sync_.on_settled([this](const std::string& id) {
    for (auto at = by_service_.lower_bound({id, 0}); at != by_service_.end() && at->first == id; ++at)
      check_in(at->second, Duration::zero());
  });
}

Confirmations::~Confirmations() {
  sync_.on_settled(nullptr);
  for (auto& [number, waiter] : std::exchange(waiters_, {})) waiter.done(base::agent_stopped());
}

Status Confirmations::explain(Status failure) const {
  const Membership membership = membership_();
  if (!membership.name_conflict.ok()) return membership.name_conflict;
  if (failure.ok() || is_refusal(failure)) return failure;
  if (!membership.join_failure.ok()) return membership.join_failure;
  return {Code::kUnavailable, failure.message()};
}

void Confirmations::await(std::vector<std::string> ids, AntiEntropy::Scope scope, const Call& call,
                          Done done) {
  const bool strict = call.timeout > Duration::zero();
  const Duration start = now();
  const Duration timeout = strict ? std::min(call.timeout, Duration::max() - start) : AntiEntropy::kPatience;
  Waiter waiter{std::move(ids),         scope,     strict,         start + timeout,
                start + kRetryInterval, call.stop, std::move(done)};
  if (const auto result = result_for(waiter)) return waiter.done(*result);
  const std::uint64_t number = ++last_number_;
  for (const std::string& id : waiter.ids) by_service_.emplace(id, number);
  waiter.timer = env_.make_timer();
  waiters_.emplace(number, std::move(waiter));
  check_in(number, std::min(timeout, kRetryInterval));
}

std::optional<Status> Confirmations::result_for(const Waiter& waiter) const {
  if (waiter.stop.stop_requested()) return base::call_cancelled();
  bool pending = false, in_flight = false;
  Status cause;
  for (const std::string& id : waiter.ids) {
    const AntiEntropy::Progress progress = sync_.progress(id, waiter.scope);
    // A denied change is no longer pending, so a denial beside a pending one is that of an earlier change.
    const bool is_current =
        progress.failure.code() == Code::kInvalidArgument ? !progress.in_flight : !progress.pending;
    if (is_current && is_refusal(progress.failure)) return progress.failure;
    pending = pending || progress.pending;
    in_flight = in_flight || progress.in_flight;
    if (cause.ok()) cause = progress.failure;
  }
  const bool expired = now() >= waiter.deadline;
  if (!waiter.strict) return in_flight && !expired ? std::nullopt : std::optional(Status());
  if (!pending && membership_().name_conflict.ok()) return Status();
  if (!expired) return std::nullopt;
  if (cause.ok()) cause = sync_.status();
  cause = explain({Code::kUnavailable, cause.message()});
  return Status(cause.code(), "not registered within the timeout: " + cause.message());
}

void Confirmations::check_in(std::uint64_t number, Duration delay) {
  waiters_.at(number).timer->start(delay, [this, number] { check(number); });
}

void Confirmations::check(std::uint64_t number) {
  Waiter& waiter = waiters_.at(number);
  if (const auto result = result_for(waiter)) {
    for (const std::string& id : waiter.ids) by_service_.erase({id, number});
    Done done = std::move(waiter.done);
    waiters_.erase(number);
    return done(*result);
  }
  const bool due = now() >= waiter.next_retry;
  if (due) waiter.next_retry = now() + kRetryInterval;
  check_in(number, std::max(std::min(waiter.deadline, waiter.next_retry) - now(), Duration::zero()));
  if (!due || !waiter.strict) return;
  for (const std::string& id : waiter.ids) sync_.retry(id);
}

}  // namespace discovery::agent
