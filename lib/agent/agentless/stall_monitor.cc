#include "lib/agent/agentless/stall_monitor.h"

#include <algorithm>
#include <chrono>

#include "lib/agent/agentless/unchecked.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/staleness.h"

namespace discovery::agentless {
namespace {

using FrozenScope = query::FrozenHealth::Scope;

constexpr Duration kStallPoll = std::chrono::milliseconds(500);
constexpr Duration kProvisionalPoll = std::chrono::milliseconds(100);
constexpr Duration kStallTimeout = std::chrono::seconds(1);
/// HTTP reports the age in whole milliseconds, which must exceed the limit too.
constexpr Duration kFrozenAge = model::kMaxLag + std::chrono::milliseconds(1);

}  // namespace

StallMonitor::StallMonitor(env::Env& env, server::Server& server, bool has_setting)
    : env_(env),
      server_(server),
      has_setting_(has_setting),
      current_at_(env.clock().monotonic() - kFrozenAge) {
  server_.freeze_health(FrozenScope::kAgentlessAndExternal, current_at_);
  poll_in(Duration::zero());
}

void StallMonitor::poll_in(Duration delay) {
  timer_->start(delay, [this] { poll(); });
}

void StallMonitor::poll() {
  if (!has_setting_ && !has_server_checks(server_.store().snapshot())) {
    if (server_.has_caught_up()) server_.freeze_health(FrozenScope::kNone, {});
    return poll_in(kStallPoll);
  }
  await_reply();
  const auto request = std::make_shared<const model::AgentlessChange>(
      model::AgentlessChange{.verb = model::AgentlessChange::Verb::kStall});
  server_
      .apply(model::AgentlessCommand{request},
             {.token = server_.access().server_token(), .timeout = kStallTimeout})
      .then(lifetime_.guard([this](const Result<model::Outcome>& reply) { on_reply(reply); }));
}

/// A request that finds no leader is held for longer than its timeout.
void StallMonitor::await_reply() {
  timer_->start(kStallTimeout, [this] {
    publish(std::nullopt);
    await_reply();
  });
}

void StallMonitor::on_reply(const Result<model::Outcome>& reply) {
  Stall stall;
  const bool is_answered = reply.ok() && codec::from_msgpack(reply->id.view(), stall).ok();
  publish(is_answered ? std::optional(stall) : std::nullopt);
  poll_in(is_answered && stall.is_provisional ? kProvisionalPoll : kStallPoll);
}

void StallMonitor::publish(const std::optional<Stall>& stall) {
  const Duration now = env_.clock().monotonic();
  if (stall) {
    current_at_ = now - std::max(stall->unreachable_for, stall->uncommitted_for);
    provisional_since_ = stall->is_provisional ? provisional_since_.value_or(now) : std::optional<Duration>();
  }
  if (provisional_since_ && now - *provisional_since_ >= kFrozenAge)
    current_at_ = std::min(current_at_, *provisional_since_);
  FrozenScope scope = FrozenScope::kAgentlessAndExternal;
  if (now - current_at_ < kFrozenAge) {
    scope = FrozenScope::kNone;
  } else if (stall && stall->uncommitted_for >= kFrozenAge) {
    scope = FrozenScope::kAll;
  } else if (!stall && has_healthy_esm(server_.store().snapshot())) {
    scope = FrozenScope::kAgentless;
  }
  server_.freeze_health(scope, current_at_);
}

}  // namespace discovery::agentless
