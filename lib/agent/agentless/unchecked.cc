#include "lib/agent/agentless/unchecked.h"

#include <utility>

#include "lib/agent/agentless/voters.h"
#include "lib/cluster/state/agentless.h"

namespace discovery::agentless {

model::CheckPtr find_unchecked_mark(const state::Snapshot& state) {
  const model::CheckPtr check = state::agentless_check(state, kUncheckedId);
  return check && check->service_id.empty() ? check : nullptr;
}

UncheckedMarker::UncheckedMarker(env::Env& env, server::Server& server)
    : server_(server), timer_(env.make_timer()) {
  timer_->start(kPoll, [this] { poll(); });
}

Status UncheckedMarker::health() const {
  if (!state::has_agentless_services(server_.store().snapshot())) return {};
  return {Code::kFailedPrecondition,
          "the catalog has agentless instances, but agentless.enabled is not set on this server"};
}

void UncheckedMarker::poll() {
  timer_->start(kPoll, [this] { poll(); });
  const bool leads = server_.leader() != nullptr;
  const bool has_instances = !health().ok();
  // Followers count too, so that an election among servers without the setting does not restart the time.
  const bool is_unchecked = has_instances && (leads || leader_lacks_setting(list_voters(server_)));
  unchecked_for_ = is_unchecked ? unchecked_for_ + kPoll : Duration::zero();
  if (!leads) return;
  const model::CheckPtr mark = find_unchecked_mark(server_.store().snapshot());
  model::CheckOperation operation;
  if (!mark && unchecked_for_ > kGrace) {
    operation.verb = "set";
    operation.check.node = model::kAgentlessNode;
    operation.check.check_id = kUncheckedId;
    operation.check.name = "Agentless checks";
    operation.check.status = model::kCritical;
    operation.check.output = "No checks run, because no server with agentless.enabled leads";
  } else if (mark && !has_instances) {
    operation = {"delete-cas", *mark};
  } else {
    return;
  }
  // The next poll repeats it after a failure.
  server_.propose(model::TxnCommand{{std::move(operation)}}, {}).then([](const Result<model::Outcome>&) {});
}

}  // namespace discovery::agentless
