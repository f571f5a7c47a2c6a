#include "lib/agent/agentless/cluster_checks.h"

#include <utility>

#include "lib/cluster/state/agentless.h"

namespace discovery::agentless {

ClusterChecks::ClusterChecks(env::Env& env, server::Server& server, Options options)
    : env_(env),
      server_(server),
      options_(std::move(options)),
      index_(env, server.store(), options_.policy, [this](const std::string& key, const Check* check) {
        if (prober_) prober_->on_check(key, check);
        if (coordinator_) coordinator_->on_check(key, check);
      }) {
  if (!options_.data_dir.empty())
    silence_file_.emplace(env, options_.data_dir + "/heartbeat-ages", silences_);
  server_.set_checks(this);
}

ClusterChecks::~ClusterChecks() { server_.set_checks(nullptr); }

void ClusterChecks::start() {
  reload();
  takeover_.emplace(env_, server_, options_.node_name, [this] {
    return env_.clock().monotonic() - prober_->plan_received_at() < Roster::kLate;
  });
}

Status ClusterChecks::health() const {
  Status all;
  const auto add = [&](const Status& cause) {
    if (!cause.ok()) all = all.ok() ? cause : Status(all.code(), all.message() + "; " + cause.message());
  };
  if (coordinator_) add(coordinator_->health());
  add(index_.health());
  if (coordinator_) add(coordinator_->restrictions());
  const model::NodePtr node = state::agentless_node(server_.store().snapshot());
  if (node && !state::claims_external_checks(node)) {
    add({Code::kFailedPrecondition,
         "external checks would keep their statuses if no server ran them. Unless you are turning the "
         "feature off, remove the metadata external-checks from the node _agentless"});
  }
  return all;
}

Status ClusterChecks::readiness() const {
  if (coordinator_ || !prober_ || !prober_->is_cut_off()) return {};
  return {Code::kUnavailable, "this server's requests do not reach the leader"};
}

std::string ClusterChecks::server_of(const model::HealthCheck& check) const {
  const std::optional<Check> found = index_.find(state::table_key({check.node, check.check_id}));
  if (!found) return {};
  const CheckPlan& plan = prober_->plan();
  if (!found->spec.runs()) return plan.leader;
  return model::has_target(found->spec) ? std::string(server_for(check, plan.servers)) : "";
}

void ClusterChecks::on_commit(const state::Aftermath& aftermath) {
  for (const std::string& key : aftermath.defined_checks) index_.invalidate(key);
}

void ClusterChecks::on_restore() {
  // A restore can bring back an overdue mark. The snapshot that a server loads at its start cannot.
  if (server_.has_caught_up()) silences_.clear();
  reload();
}

/// In the state of another cluster, the same index may stand for another definition.
void ClusterChecks::reload() {
  prober_.emplace(env_, server_, index_, options_.policy, silences_, options_.node_name, options_.checker);
  index_.reload();
}

void ClusterChecks::lead(bool leads) {
  coordinator_.reset();
  if (!leads) return;
  index_.await_backlog();
  coordinator_.emplace(
      env_, server_, index_, options_.policy, silences_,
      Coordinator::Options{options_.node_name, options_.datacenter, options_.transfer_leadership});
  if (prober_ && prober_->has_recent_plan())
    coordinator_->inherit(prober_->plan(), prober_->plan_received_at());
  index_.rescan();
}

Async<model::Outcome> ClusterChecks::carry_out(model::AgentlessChange change, const Call& call) {
  return coordinator_->carry_out(std::move(change), call);
}

Result<server::ServerChecks::Reservation> ClusterChecks::admit(model::Command& command) {
  return coordinator_->admit(command);
}

}  // namespace discovery::agentless
