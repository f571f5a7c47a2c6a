// How the agent runs its checks and hears from them.

#include <algorithm>

#include "lib/agent/local/local_agent.h"
#include "lib/agent/local/local_proxies.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/env/log_tap.h"
#include "lib/model/catalog/records.h"

namespace discovery::agent {

Status NodeAgent::refusal(const model::CheckSpec& check) const {
  if (!check.args.empty()) {
    if (check.origin == model::Origin::kApi && !options_.enable_script_checks) {
      return {Code::kFailedPrecondition,
              "Scripts are disabled on this agent from remote calls; to enable, configure "
              "'enable_script_checks' to true"};
    }
    if (!options_.enable_script_checks && !options_.enable_local_script_checks) {
      return {Code::kFailedPrecondition,
              "Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or "
              "'enable_local_script_checks' to true"};
    }
  }
  return health::can_run(check.kind());
}

void NodeAgent::on_check_added(const model::CheckSpec& spec, std::size_t max_output) {
  checker_.remove(spec.id);
  aliases_.remove(spec.id);
  if (spec.kind() == model::CheckKind::kAlias) {
    if (!spec.alias_node.empty()) aliases_.add(spec);
  } else if (spec.runs()) {
    if (spec.interval < health::Checker::kMinInterval) {
      env_.log().write(Level::kWarn, "agent",
                       "check " + spec.id + " has an interval of " + base::format_go_duration(spec.interval) +
                           "; it runs every " + base::format_go_duration(health::Checker::kMinInterval));
    }
    // A status from before the restart is confirmed at once. Many checks are spread over a longer time.
    constexpr Duration kPerCheck = std::chrono::milliseconds(2), kShortest = std::chrono::milliseconds(500);
    const auto& resumed = before_restart_.check_statuses;
    checker_.add(spec, max_output,
                 resumed.contains(spec.id)
                     ? std::max(kShortest, kPerCheck * static_cast<std::int64_t>(resumed.size()))
                     : Duration::max());
  }
  if (proxies_ != nullptr) proxies_->on_check_added(spec);
  if (const auto saved = before_restart_.check_statuses.find(spec.id);
      saved != before_restart_.check_statuses.end()) {
    if (saved->second.expires.seconds != 0) with_initial_status_.insert(spec.id);
  } else if (store_ && (!spec.status.empty() || with_initial_status_.contains(spec.id))) {
    if (spec.ttl > Duration::zero()) with_initial_status_.insert(spec.id);
    note_restart_change();
  }
  keep_check(spec);
}

void NodeAgent::on_check_removed(const std::string& id) {
  checker_.remove(id);
  aliases_.remove(id);
  kept_until_.erase(id);
  kept_states_.erase(id);
  if (with_initial_status_.erase(id) > 0 || state_.checks().at(id).kind != model::CheckKind::kTtl)
    note_restart_change();
  if (proxies_ != nullptr) proxies_->on_check_removed(id, state_.checks().at(id).service_id.str());
  if (!store_ || restoring_) return;
  store_->erase_check(id, state_.checks().find(id)->second.service_id);
  store_->erase_state(id);
}

namespace {

/// A run of a check, at the levels of Consul's log.
void log_run(LogSink& log, const health::Report& report) {
  const bool failed = report.seen.health != health::Health::kPassing;
  if (!report.health) {
    env::log_event(log, Level::kWarn, "agent",
                   failed ? "Check failed but has not reached warning/failure threshold"
                          : "Check passed but has not reached success threshold",
                   {{"check", report.check_id}, {"status", health::to_string(report.seen.health)}});
  } else if (*report.health == health::Health::kPassing) {
    env::log_event(log, Level::kDebug, "agent", "Check status updated",
                   {{"check", report.check_id}, {"status", model::kPassing}});
  } else {
    const bool critical = *report.health == health::Health::kCritical;
    env::log_event(log, Level::kWarn, "agent", critical ? "Check is now critical" : "Check is now warning",
                   {{"check", report.check_id}});
  }
}

}  // namespace

void NodeAgent::on_report(const health::Report& report) {
  log_run(env_.log(), report);
  const bool failure = report.seen.health == health::Health::kCritical;
  const model::Evidence evidence{
      .code = report.seen.code,
      .consecutive = failure ? report.counts.consecutive_failures() : report.counts.consecutive_successes(),
      .latency = report.latency,
      .output = {}};
  after_change(state_.report(report.check_id, report.health, report.seen.output, evidence, now()));
}

void NodeAgent::on_alias(const std::string& id, const health::ProbeResult& seen) {
  after_change(state_.report(id, seen.health, seen.output, {}, now()));
}

void NodeAgent::add_counts(model::CheckHistory& history) const {
  const auto state = checker_.state(history.check_id);
  if (!state) return;
  history.consecutive_successes = state->counts.consecutive_successes();
  history.consecutive_failures = state->counts.consecutive_failures();
  const auto say = [&](std::uint32_t missing, const char* what, std::string_view then) {
    if (missing > 0) {
      history.next.push_back(std::string(then) + " after " + std::to_string(missing) + " more " + what);
    }
  };
  if (history.status != model::kPassing)
    say(state->counts.successes_missing(), "successes in a row", "passing");
  if (history.status != model::kCritical)
    say(state->counts.failures_missing(), "failures in a row", "critical");
  if (!state->next_run) {
    history.next.emplace_back("a run is in progress");
    return;
  }
  const auto left = std::max(*state->next_run - now(), Duration::zero());
  history.next.push_back("runs again in " + base::format_go_duration(
                                                std::chrono::duration_cast<std::chrono::milliseconds>(left)));
}

}  // namespace discovery::agent
