#include <algorithm>
#include <utility>

#include "lib/cluster/rpc/probe.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/strings.h"
#include "lib/node/cluster/cluster_member.h"

namespace discovery::node {
namespace {

/// An operation of the node's as one that is consumed.
template <class Begin>
Async<Unit> changing(Begin begin) {
  return Async<Unit>::pending([begin = std::move(begin)](Async<Unit>::Callback done) mutable {
    begin([done = std::move(done)](Status status) mutable {
      status.ok() ? done(Unit{}) : done(std::move(status));
    });
  });
}

}  // namespace

Status not_in_cluster(const std::string& id, const std::string& address) {
  const std::string peer = id.empty() ? "address " + base::go_quote(address) : "id " + base::go_quote(id);
  return {Code::kNotFound, peer + " was not found in the Raft configuration"};
}

Status cannot_lead(const std::string& id, const std::string& self) {
  if (id == self) return {Code::kFailedPrecondition, "cannot transfer leadership to itself"};
  return {Code::kNotFound, "Could not find address for server id " + id};
}

Async<Unit> ClusterMember::remove_server(std::string id, std::string address, Call call) {
  return base::and_then_at_once<Unit>(await_addressee(call, true), [this, id = std::move(id),
                                                                    address = std::move(address),
                                                                    call](rpc::Client* other) {
    return other != nullptr ? at(*other).remove_server(id, address, call) : remove_server_here(id, address);
  });
}

Async<Unit> ClusterMember::remove_server_here(const std::string& id, const std::string& address) {
  const auto& servers = core().configuration().servers;
  const auto found = std::find_if(servers.begin(), servers.end(), [&](const raft::Server& each) {
    return id.empty() ? each.address == address : each.id == id;
  });
  if (found == servers.end()) return not_in_cluster(id, address);
  return changing([this, id = found->id](UniqueFunction<void(Status)> done) {
    log_->node().change({raft::Change::Kind::kRemove, id, {}}, std::move(done));
  });
}

Async<Unit> ClusterMember::transfer_leadership(std::string id, Call call) {
  return base::and_then_at_once<Unit>(
      await_addressee(call, true), [this, id = std::move(id), call](rpc::Client* other) {
        return other != nullptr ? at(*other).transfer_leadership(id, call) : transfer_leadership_here(id);
      });
}

Async<Unit> ClusterMember::transfer_leadership_here(std::string id) {
  if (id.empty() && core().configuration().voters() < 2)
    return Status(Code::kFailedPrecondition, "cannot find peer");
  if (id == core().options().id || (!id.empty() && core().configuration().find(id) == nullptr))
    return cannot_lead(id, core().options().id);
  return changing([this, id = std::move(id)](UniqueFunction<void(Status)> done) {
    log_->node().transfer(id, std::move(done));
  });
}

Result<rpc::Client*> ClusterMember::addressee(const Call& call, bool takes_leader) {
  if (server_ == nullptr) return model::no_leader();
  if (!datacenters_->is_here(call.datacenter)) return datacenters_->route(call.datacenter);
  if (!takes_leader || server_->leader() != nullptr) return static_cast<rpc::Client*>(nullptr);
  const std::string leader = log_->leader_address();
  if (leader.empty() || core().role() == raft::Role::kLeader) return model::no_leader();
  return &client_of(leader);
}

Async<rpc::Client*> ClusterMember::await_addressee(const Call& call, bool takes_leader) {
  if (!takes_leader || server_ == nullptr || server_->leader() != nullptr ||
      !datacenters_->is_here(call.datacenter))
    return addressee(call, takes_leader);
  return Async<rpc::Client*>::pending([this, call](Async<rpc::Client*>::Callback done) {
    server_->query(rpc::probe_query(), rpc::probe_options(call, Consistency::kDefault))
        .then([this, call, done = std::move(done)](const Result<model::Answer>& answer) mutable {
          if (!rpc::probe_arrived(answer.status())) return done(answer.status());
          done(addressee(call, true));
        });
  });
}

}  // namespace discovery::node
