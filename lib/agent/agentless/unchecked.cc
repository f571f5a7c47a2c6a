#include "lib/agent/agentless/unchecked.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "lib/agent/agentless/policy.h"
#include "lib/agent/agentless/voters.h"
#include "lib/cluster/state/agentless.h"
#include "lib/cluster/state/reads.h"
#include "lib/foundation/env/log_tap.h"

namespace discovery::agentless {

bool has_healthy_esm(const state::Snapshot& state) {
  model::ListServiceHealth query;
  query.service = "consul-esm";
  query.without_critical = true;
  const auto instances = std::get<model::CheckServiceNodes>(state::evaluate(query, state)->value);
  return std::any_of(instances.begin(), instances.end(),
                     [&](const auto& instance) { return model::meets_health(query, instance.checks); });
}

/// Gossip cannot tell, because it forgets failed servers.
bool owns_external_checks(const state::Snapshot& state) {
  return state::claims_external_checks(state::agentless_node(state)) && !has_healthy_esm(state);
}

bool has_server_checks(const state::Snapshot& state) {
  return state::has_agentless_services(state) || owns_external_checks(state);
}

UncheckedMarker::UncheckedMarker(env::Env& env, server::Server& server)
    : env_(env), server_(server), poll_timer_(env.make_timer()), sweep_timer_(env.make_timer()) {
  poll_timer_->start(kPoll, [this] { poll(); });
}

Status UncheckedMarker::health() const {
  if (!state::has_agentless_services(server_.store().snapshot())) return {};
  return {Code::kFailedPrecondition,
          "the catalog has agentless instances, but agentless.enabled is not set on this server"};
}

void UncheckedMarker::poll() {
  poll_timer_->start(kPoll, [this] { poll(); });
  count_time();
  if (sweep_) return;
  sweep_ = Sweep();
  sweep_slice();
}

/// Followers count too, so that an election among servers without the setting does not restart the time.
void UncheckedMarker::count_time() {
  const bool has_checks = has_server_checks(server_.store().snapshot());
  const std::vector<Voter> voters = has_checks ? list_voters(server_) : std::vector<Voter>();
  if (has_checks && (server_.leader() != nullptr || leader_lacks_setting(voters))) {
    unchecked_for_ += kPoll;
    checked_for_ = {};
  } else if (!has_checks || std::ranges::any_of(voters, &Voter::leads)) {
    checked_for_ += kPoll;
    if (std::max(checked_for_, unchecked_for_) > kGrace) unchecked_for_ = {};
  }
}

void UncheckedMarker::sweep_slice() {
  const state::Snapshot state = server_.store().snapshot();
  const std::optional<std::string> from = std::exchange(sweep_->next_key, std::nullopt);
  if (!from || server_.leader() == nullptr || unchecked_for_ <= kGrace) {
    task_.report(sweep_->status);
    return sweep_.reset();
  }
  const bool fails_external = owns_external_checks(state);
  std::size_t visited = 0;
  state.table<state::CheckTable>().scan_from("", *from, [&](const auto& leaf) {
    if (++visited > kSlice) {
      sweep_->next_key.emplace(leaf.key());
      return false;
    }
    const model::HealthCheck& check = *leaf.value();
    const bool is_external = !state::is_agentless(check);
    if (is_external && !fails_external) return true;
    const auto defined =
        check.status != model::kCritical ? state::find_definition(state, check) : std::nullopt;
    const bool must_fail = defined && (!is_external || model::has_target(defined->spec));
    if (must_fail) fail(check);
    if (is_external && (must_fail || is_unchecked(check)) && sweep_->status.ok()) {
      sweep_->status = {
          Code::kFailedPrecondition,
          "external checks fail until a server with agentless.enabled leads. To turn the feature off, set "
          "the metadata external-checks=released on the node _agentless, then write their statuses again"};
    }
    return true;
  });
  continue_sweep();
}

void UncheckedMarker::continue_sweep() {
  sweep_timer_->start(Duration::zero(), [this] {
    if (sweep_->writes == 0) sweep_slice();
  });
}

/// The next sweep repeats it after a failure or a conflict.
void UncheckedMarker::fail(model::HealthCheck check) {
  if (!std::exchange(sweep_->has_logged, true)) {
    env::log_event(env_.log(), Level::kWarn, "agent.agentless",
                   "Failing checks, because no server with agentless.enabled leads", {});
  }
  check.status = model::kCritical;
  check.output = std::string(kUncheckedOutput);
  ++sweep_->writes;
  server_.propose(model::TxnCommand{{model::CheckOperation{"cas", std::move(check)}}}, {})
      .then(lifetime_.guard([this](const Result<model::Outcome>& outcome) {
        --sweep_->writes;
        if (!outcome.ok()) sweep_->status = outcome.status();
        continue_sweep();
      }));
}

}  // namespace discovery::agentless
