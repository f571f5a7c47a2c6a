#include "lib/cluster/server/log_clock.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "lib/cluster/state/kv_history.h"
#include "lib/cluster/state/protection.h"
#include "lib/model/log/settings.h"

namespace discovery::server {

LogClock::LogClock(env::Env& env, const state::Store& state, Propose propose)
    : clock_(env.clock()), state_(state), propose_(std::move(propose)), timer_(env.make_timer()) {
  schedule();
}

model::LogTime LogClock::now() const {
  return std::chrono::floor<model::LogTime>(clock_.wall().time_since_epoch());
}

void LogClock::stamp(const model::Command& command) {
  // Writes may follow the first policy before it is applied.
  const bool is_policy = std::holds_alternative<model::HistoryCommand>(command) ||
                         std::holds_alternative<model::ProtectionCommand>(command);
  if (is_policy || (enabled_ && now() != written_ && needs_time(command))) write();
}

bool LogClock::needs_time(const model::Command& command) const {
  if (const auto* kv = std::get_if<model::KvOperation>(&command))
    return kv->verb == model::Verb::kDeleteTree ||
           state::history_policy_of(state_.snapshot(), kv->key) != nullptr;
  if (const auto* entity = std::get_if<model::RegisterCommand>(&command)) {
    return std::any_of(entity->checks.begin(), entity->checks.end(),
                       [](const model::HealthCheck& check) { return check.status != model::kPassing; });
  }
  // The end of a session releases or deletes keys.
  return std::holds_alternative<model::TxnCommand>(command) ||
         std::holds_alternative<model::SessionCommand>(command) ||
         std::holds_alternative<model::DeregisterCommand>(command);
}

void LogClock::write() {
  const model::LogTime time = now();
  if (std::exchange(written_, time) == time) return;
  propose_(model::SystemMetadataCommand{std::string(model::kClockKey), std::to_string(time.count())})
      .then([this](const Result<model::Outcome>& outcome) {
        if (!outcome.ok()) written_ = {};
      });
}

void LogClock::on_commit(const state::Touched& touched) {
  if (enabled_) return;
  for (const state::Subject& subject : touched) {
    if (subject.topic == state::Topic::kKeyHistory || subject.topic == state::Topic::kProtection)
      return schedule();
  }
}

void LogClock::schedule() {
  const state::Snapshot snapshot = state_.snapshot();
  enabled_ = !snapshot.table<state::HistoryPolicyTable>().empty() ||
             !snapshot.table<state::ProtectionTable>().empty();
  if (!enabled_) return;
  timer_->start(std::chrono::seconds(1), [this] {
    schedule();
    if (state::has_expired_versions(state_.snapshot(), now()) ||
        state::has_expired_lapses(state_.snapshot(), now()))
      write();
  });
}

}  // namespace discovery::server
