#include "lib/agent/agentless/unchecked.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/agent/agentless/policy.h"
#include "lib/agent/agentless/voters.h"
#include "lib/cluster/state/agentless.h"
#include "lib/foundation/env/log_tap.h"

namespace discovery::agentless {
namespace {

constexpr std::string_view kExternalChecksKey = "external-checks";

bool owns_external_checks(const state::Snapshot& state) {
  return set_external_released(state, true).has_value();
}

bool has_healthy_esm(const state::Snapshot& state) {
  bool found = false;
  state.table<state::InstanceTable>().scan(state::table_key({"consul-esm", ""}), [&](const auto& instance) {
    const std::string_view node_and_id = instance.key().substr(instance.key().find('\0') + 1);
    const std::string_view node = node_and_id.substr(0, node_and_id.find('\0'));
    bool is_healthy = true;
    for (const std::string_view id : {std::string_view(), instance.value()->id.view()}) {
      state.table<state::ServiceCheckTable>().scan(state::table_key({node, id, ""}), [&](const auto& check) {
        is_healthy = is_healthy && check.value()->status != model::kCritical;
      });
    }
    found = found || is_healthy;
  });
  return found;
}

}  // namespace

std::optional<model::NodeOperation> set_external_released(const state::Snapshot& state, bool released) {
  const auto* const leaf = state.table<state::NodeTable>().find(model::kAgentlessNode);
  if (leaf == nullptr) return std::nullopt;
  const auto* const value = leaf->value()->meta.find(kExternalChecksKey);
  if ((value != nullptr && *value == "released") == released) return std::nullopt;
  model::NodeOperation operation{"cas", *leaf->value()};
  operation.node.meta.set(kExternalChecksKey, released ? "released" : "claimed");
  return operation;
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
  if (sweep_ || writes_ > 0) return;
  sweep_.emplace();
  sweep_slice();
}

/// Followers count too, so that an election among servers without the setting does not restart the time.
void UncheckedMarker::count_time() {
  if (health().ok() && !owns_external_checks(server_.store().snapshot())) {
    unchecked_for_ = {};
    return;
  }
  const std::vector<Voter> voters = list_voters(server_);
  if (server_.leader() != nullptr || leader_lacks_setting(voters)) {
    unchecked_for_ += kPoll;
    checked_for_ = {};
  } else if (std::ranges::any_of(voters, &Voter::leads)) {
    checked_for_ += kPoll;
    if (std::max(checked_for_, unchecked_for_) > kGrace) unchecked_for_ = {};
  }
}

void UncheckedMarker::sweep_slice() {
  const state::Snapshot state = server_.store().snapshot();
  const std::optional<std::string> from = std::exchange(sweep_->next_key, std::nullopt);
  const bool is_due = server_.leader() != nullptr && unchecked_for_ > kGrace;
  if (!is_due || !from) {
    task_.report(std::exchange(sweep_, std::nullopt)->status);
    auto release = is_due && task_.status().ok() ? set_external_released(state, true) : std::nullopt;
    if (release) write({*std::move(release)});
    return;
  }
  const bool fails_external = owns_external_checks(state) && !has_healthy_esm(state);
  std::size_t visited = 0;
  state.table<state::CheckTable>().scan_from("", *from, [&](const auto& leaf) {
    if (++visited > kSlice) {
      sweep_->next_key.emplace(leaf.key());
      return false;
    }
    const model::HealthCheck& check = *leaf.value();
    if (check.status == model::kCritical) return true;
    const std::optional<state::DefinedCheck> defined = state::find_definition(state, check);
    if (defined && (!defined->is_external || (fails_external && has_target(defined->spec)))) fail(check);
    return true;
  });
  continue_sweep();
}

void UncheckedMarker::continue_sweep() {
  sweep_timer_->start(Duration::zero(), [this] {
    if (writes_ == 0) sweep_slice();
  });
}

void UncheckedMarker::fail(model::HealthCheck check) {
  if (!std::exchange(sweep_->has_logged, true)) {
    env::log_event(env_.log(), Level::kWarn, "agent.agentless",
                   "Failing checks, because no server with agentless.enabled leads", {});
  }
  check.status = model::kCritical;
  check.output = std::string(kUncheckedOutput);
  write({model::CheckOperation{"cas", std::move(check)}});
}

/// The next sweep repeats it after a failure.
void UncheckedMarker::write(model::TxnOperations operations) {
  ++writes_;
  server_.propose(model::TxnCommand{std::move(operations)}, {})
      .then(lifetime_.guard([this](const Result<model::Outcome>& outcome) {
        --writes_;
        if (!outcome.ok()) task_.report(outcome.status());
        if (!sweep_) return;
        if (!outcome.ok()) sweep_->status = outcome.status();
        continue_sweep();
      }));
}

}  // namespace discovery::agentless
