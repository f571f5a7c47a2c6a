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
  const state::Snapshot state = server_.store().snapshot();
  const bool was_enabled = state.table<state::NodeTable>().find(model::kAgentlessNode) != nullptr;
  external_checker_ = was_enabled && !has_healthy_esm(state) ? find_member_with_setting(server_) : "";
  count_time();
  if (sweep_from_ || writes_ > 0) return;
  if (!std::exchange(has_written_, false)) task_.report({});
  sweep_from_.emplace();
  sweep_slice();
}

/// Followers count too, so that an election among servers without the setting does not restart the time.
void UncheckedMarker::count_time() {
  if (health().ok() && external_checker_.empty()) {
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
  const std::optional<std::string> from = std::exchange(sweep_from_, std::nullopt);
  if (!from || server_.leader() == nullptr || unchecked_for_ <= kGrace) return;
  const state::Snapshot state = server_.store().snapshot();
  std::size_t visited = 0;
  state.table<state::CheckTable>().scan_from("", *from, [&](const auto& leaf) {
    if (++visited > kSlice) {
      sweep_from_.emplace(leaf.key());
      return false;
    }
    const model::HealthCheck& check = *leaf.value();
    const auto definition =
        check.status != model::kCritical ? state::find_definition(state, check) : std::nullopt;
    if (definition && !definition->is_external) {
      fail(check, "");
    } else if (definition && has_target(definition->spec) && !external_checker_.empty()) {
      fail(check, ". If " + external_checker_ + " is gone for good, remove it with force-leave -prune");
    }
    return true;
  });
  continue_sweep();
}

void UncheckedMarker::continue_sweep() {
  if (writes_ > 0 || !sweep_from_) return;
  sweep_timer_->start(Duration::zero(), [this] { sweep_slice(); });
}

/// The next sweep repeats a failed write.
void UncheckedMarker::fail(model::HealthCheck check, const std::string& advice) {
  if (!std::exchange(has_written_, true)) {
    env::log_event(env_.log(), Level::kWarn, "agent.agentless",
                   "Failing checks, because no server with agentless.enabled leads", {});
  }
  check.status = model::kCritical;
  check.output = std::string(kUncheckedOutput) + advice;
  ++writes_;
  server_.propose(model::TxnCommand{{model::CheckOperation{"cas", std::move(check)}}}, {})
      .then(lifetime_.guard([this](const Result<model::Outcome>& outcome) {
        task_.report(outcome.status());
        --writes_;
        continue_sweep();
      }));
}

}  // namespace discovery::agentless
