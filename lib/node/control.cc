#include "lib/node/control.h"

#include <utility>
#include <vector>

#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/strings.h"
#include "lib/node/agent_tokens.h"
#include "lib/node/telemetry/host_facts.h"
#include "lib/node/telemetry/runtime_config.h"
#include "lib/node/telemetry/server_metrics.h"

namespace discovery::node {
namespace {

Status without_gossip() { return {Code::kFailedPrecondition, "this agent was started without gossip"}; }

}  // namespace

Async<Unit> Control::reload(Call) {
  return Async<Unit>::pending([this](Async<Unit>::Callback done) mutable { begin_reload(std::move(done)); });
}

void Control::begin_reload(Async<Unit>::Callback done) {
  if (std::exchange(reloading_, true)) {
    return done(Status(Code::kFailedPrecondition, "a reload is already in progress"));
  }
  parts_.env.log().write(Level::kInfo, "agent", "Reloading configuration...");
  const auto finish = [](Async<Unit>::Callback& callback, const Status& status) {
    if (!status.ok()) return callback(status);
    callback(Unit{});
  };
  if (!parts_.host.load_config) return finish(done, take_over(parts_.config));
  const auto shared = std::make_shared<Async<Unit>::Callback>(std::move(done));
  parts_.host.load_config(
      [env = &parts_.env, this, alive = lifetime_.token(), shared, finish](Result<agent::Config> fresh) {
        env->post([this, alive, shared, finish, fresh = std::move(fresh)]() mutable {
          if (alive.expired()) return;
          finish(*shared, take_over(std::move(fresh)));
        });
      });
}

Status Control::take_over(Result<agent::Config> fresh) {
  reloading_ = false;
  Status status = fresh.ok() ? parts_.apply(std::move(*fresh)) : fresh.status();
  reload_task_.report(status);
  if (!status.ok()) {
    parts_.env.log().write(Level::kError, "agent",
                           "the configuration is unchanged: " + std::string(status.message()));
    return {Code::kInternal, std::string(status.message())};
  }
  if (parts_.host.reloaded) parts_.host.reloaded(parts_.config);
  return status;
}

Async<Unit> Control::leave(Call) {
  parts_.env.log().write(Level::kInfo, "agent", "leaving the gossip pool on request");
  return Async<Unit>::pending([this](Async<Unit>::Callback done) {
    auto end = [this, done = std::move(done)]() mutable {
      done(Unit{});
      if (parts_.host.left) parts_.host.left();
    };
    if (parts_.pools == nullptr) return end();
    if (parts_.cluster == nullptr) return parts_.pools->leave(std::move(end));
    parts_.cluster->hand_over([this, end = std::move(end)]() mutable {
      parts_.pools->leave(
          [this, end = std::move(end)]() mutable { parts_.cluster->await_removal(std::move(end)); });
    });
  });
}

Async<Unit> Control::join(std::string address, bool wan, Call) {
  if (parts_.pools == nullptr) return without_gossip();
  return parts_.pools->join(std::move(address), wan);
}

Async<Unit> Control::force_leave(std::string node, bool prune, bool wan, Call) {
  if (parts_.pools == nullptr) return without_gossip();
  Status status = parts_.pools->force_leave(node, prune, wan);
  return status.ok() ? Async<Unit>(Unit{}) : Async<Unit>(std::move(status));
}

Async<std::vector<model::KeyringReport>> Control::change_keys(model::KeyOrder order, Call call) {
  if (parts_.servers != nullptr) return parts_.servers->change_keys(std::move(order), std::move(call));
  if (parts_.pools == nullptr) return without_gossip();
  return parts_.pools->change_keys(std::move(order));
}

/// A server that is alone is its own cluster.
Async<model::ClusterState> Control::cluster(Call call, Consistency consistency) {
  if (parts_.servers != nullptr) return parts_.servers->cluster(std::move(call), consistency);
  if (!call.datacenter.empty() && call.datacenter != parts_.config.datacenter) return model::no_path();
  const server::ReplicatedLog& log = parts_.server->log();
  const model::AgentSelf& self = parts_.identity.self;
  model::ClusterServer server{.id = self.node_id, .name = self.node_name, .address = log.leader_address()};
  server.version = self.version;
  server.raft_version = "3";
  server.status = static_cast<int>(gossip::Member::Status::kAlive);
  server.leads = server.votes = true;
  server.healthy = !has_full_disk(*parts_.server);
  server.log = {Duration{}, log.term(), log.last_index()};
  server.meta = self.node_meta;
  if (const auto since = parts_.server->chronicle()->changed_at(self.node_name, model::kSerfHealth))
    server.stable_since = *since;
  return model::ClusterState{{std::move(server)}, {self.node_id}};
}

Async<Unit> Control::remove_server(std::string id, std::string address, Call call) {
  if (parts_.servers != nullptr)
    return parts_.servers->remove_server(std::move(id), std::move(address), std::move(call));
  if (id == parts_.identity.self.node_id || address == parts_.server->log().leader_address())
    return Status(Code::kFailedPrecondition, "the only server cannot be removed: stop it instead");
  return not_in_cluster(id, address);
}

Async<Unit> Control::transfer_leadership(std::string id, Call call) {
  if (parts_.servers != nullptr) return parts_.servers->transfer_leadership(std::move(id), std::move(call));
  if (id.empty()) return Status(Code::kFailedPrecondition, "cannot find peer");
  return cannot_lead(id, parts_.identity.self.node_id);
}

Async<model::ReplicationStatus> Control::replication(Call call) {
  return parts_.servers != nullptr ? parts_.servers->replication(std::move(call))
                                   : model::ReplicationStatus();
}

Async<acl::Uses> Control::learn(Duration duration, Call call) {
  std::vector<Async<acl::Uses>> lessons;
  if (parts_.cluster == nullptr) lessons.push_back(parts_.identities.learn(duration));
  if (parts_.servers != nullptr) lessons.push_back(parts_.servers->learn(duration, false, std::move(call)));
  return base::concatenate(std::move(lessons));
}

model::Coordinate Control::coordinate() {
  return parts_.pools != nullptr ? parts_.pools->coordinate() : parts_.identity.self.coordinate;
}

Async<std::vector<model::DatacenterPlaces>> Control::datacenters() {
  if (parts_.servers != nullptr) return parts_.servers->datacenters();
  if (parts_.pools != nullptr) return parts_.pools->datacenters();
  return std::vector<model::DatacenterPlaces>{
      {parts_.config.datacenter, {{parts_.config.node_name, "", coordinate()}}}};
}

Async<model::SavedState> Control::save_state(Call call, bool stale) {
  return parts_.servers != nullptr ? parts_.servers->save_state(std::move(call), stale)
                                   : parts_.server->save_state(call);
}

Async<std::map<std::string, std::size_t>> Control::restore_state(model::IncomingArchive archive, Call call) {
  if (parts_.server == nullptr)
    return base::and_then<state::LeftOut>(parts_.servers->restore_state(std::move(archive), std::move(call)),
                                          [](Unit) { return state::LeftOut(); });
  return parts_.cluster != nullptr ? parts_.cluster->restore_archive(std::move(archive), call)
                                   : parts_.server->restore_state(std::move(archive), call);
}

std::string Control::runtime_config() { return runtime_config_json(parts_.config, parts_.identity); }

std::string Control::host() { return host_facts_json(parts_.env.clock().wall()); }

Status Control::set_token(std::string_view name, std::string token) {
  agent::AclTokensConfig fresh = parts_.config.acl.tokens;
  std::string* place = find_token(fresh, name);
  if (place == nullptr) return {Code::kNotFound, "Token " + base::go_quote(name) + " is unknown"};
  if (Status saved = save_token(parts_.env, parts_.config, name, token); !saved.ok()) return saved;
  *place = std::move(token);
  return parts_.apply_tokens(std::move(fresh));
}

}  // namespace discovery::node
