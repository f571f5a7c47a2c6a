#include <utility>

#include "lib/agent/local/event_codec.h"
#include "lib/foundation/base/and_then.h"
#include "lib/node/cluster/cluster_member.h"

namespace discovery::node {
namespace {

Status no_pools() { return {Code::kUnavailable, "this server has not joined a gossip pool yet"}; }

}  // namespace

Async<model::ClusterState> ClusterMember::cluster(Call call, Consistency consistency) {
  return base::and_then_at_once<model::ClusterState>(
      await_addressee(call, consistency == Consistency::kConsistent),
      [this, call, consistency](rpc::Client* other) -> Async<model::ClusterState> {
        if (other != nullptr) return at(*other).cluster(call, consistency);
        if (consistency != Consistency::kConsistent) return *server_->cluster();
        return base::and_then<model::ClusterState>(log_->read_barrier(),
                                                   [this](Unit) { return *server_->cluster(); });
      });
}

Async<Unit> ClusterMember::fire_event(std::string name, std::string message, Call call) {
  const Result<rpc::Client*> other = addressee(call, false);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).fire_event(std::move(name), std::move(message), std::move(call));
  if (pools_ == nullptr) return no_pools();
  const Status fired = pools_->fire(std::string(agent::kUserEventPrefix) + name, std::move(message));
  return fired.ok() ? Async<Unit>(Unit{}) : Async<Unit>(fired);
}

/// In this server's pools, and then in those of the other datacenters, one after another.
Async<std::vector<model::KeyringReport>> ClusterMember::change_keys(model::KeyOrder order, Call call) {
  using Reports = std::vector<model::KeyringReport>;
  if (pools_ == nullptr) return no_pools();
  Async<Reports> all = pools_->change_keys(order);
  if (std::exchange(order.local_only, true)) return all;
  for (const std::string& name : pools_->nearest_datacenters()) {
    if (datacenters_->is_here(name)) continue;
    call.datacenter = name;
    all = base::and_then<Reports>(std::move(all), [this, order, call](Reports reports) -> Async<Reports> {
      const Result<rpc::Client*> other = addressee(call, false);
      if (!other.ok()) return other.status();
      return base::and_then<Reports>(at(**other).change_keys(order, call),
                                     [reports = std::move(reports)](Reports more) {
                                       more.insert(more.begin(), reports.begin(), reports.end());
                                       return more;
                                     });
    });
  }
  return all;
}

Async<std::vector<model::DatacenterPlaces>> ClusterMember::datacenters() {
  return pools_ == nullptr ? std::vector<model::DatacenterPlaces>() : pools_->datacenters();
}

Async<model::ReplicationStatus> ClusterMember::replication(Call call) {
  return base::and_then_at_once<model::ReplicationStatus>(
      await_addressee(call, true), [this, call](rpc::Client* other) -> Async<model::ReplicationStatus> {
        if (other != nullptr) return at(*other).replication(call);
        return server_->leader()->replication();
      });
}

Async<acl::Uses> ClusterMember::learn(Duration duration, bool alone, Call call) {
  const Result<rpc::Client*> other = addressee(call, false);
  if (!other.ok()) return other.status();
  if (*other != nullptr) return at(**other).learn(duration, alone, std::move(call));
  std::vector<Async<acl::Uses>> lessons;
  lessons.push_back(server_->access().identities().learn(duration));
  for (const server::KnownServer& each : server::known_servers(*this, parts_.config.datacenter)) {
    if (!alone && each.status == gossip::Member::Status::kAlive &&
        each.agent.id != parts_.identity.self.node_id)
      lessons.push_back(at(client_of(each.address)).learn(duration, true, call));
  }
  return base::concatenate(std::move(lessons));
}

Async<model::SavedState> ClusterMember::save_state(Call call, bool stale) {
  return base::and_then_at_once<model::SavedState>(
      await_addressee(call, !stale), [this, call, stale](rpc::Client* other) {
        return other != nullptr ? at(*other).save_state(call, stale) : save_state_here(call, stale);
      });
}

Async<model::SavedState> ClusterMember::save_state_here(const Call& call, bool stale) {
  return Async<model::SavedState>::pending([this, call, stale](Async<model::SavedState>::Callback done) {
    server_->save_state(call, stale)
        .then([this, call, done = std::move(done)](Result<model::SavedState> saved) mutable {
          if (saved.status().code() != Code::kNotLeader) return done(std::move(saved));
          // This server was deposed, or has not caught up.
          const Result<rpc::Client*> leader = addressee(call, true);
          if (!leader.ok() || *leader == nullptr) return done(model::no_leader());
          at(**leader).save_state(call, false).then(std::move(done));
        });
  });
}

Async<state::LeftOut> ClusterMember::restore_archive(model::IncomingArchive archive, const Call& call) {
  return base::and_then_at_once<state::LeftOut>(
      await_addressee(call, true), [this, archive = std::move(archive), call](rpc::Client* other) mutable {
        if (other == nullptr) return server_->restore_state(std::move(archive), call);
        return base::and_then<state::LeftOut>(at(*other).restore_state(std::move(archive), call),
                                              [](Unit) { return state::LeftOut(); });
      });
}

Async<Unit> ClusterMember::restore_state(model::IncomingArchive archive, Call call) {
  return base::and_then<Unit>(restore_archive(std::move(archive), call),
                              [](const state::LeftOut&) { return Unit(); });
}

}  // namespace discovery::node
