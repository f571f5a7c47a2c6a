#pragma once

#include <functional>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/rpc/server_methods.h"
#include "lib/cluster/server/server.h"

namespace discovery::node {

/// What others ask of a server over its port, for those only who have the right to it
/// (https://developer.hashicorp.com/consul/docs/security/acl/acl-rules). Threads and errors: as
/// rpc::ServerCalls, and kPermissionDenied.
class GuardedCalls final : public rpc::ServerCalls {
 public:
  /// Both outlive it.
  GuardedCalls(rpc::ServerCalls& calls, server::Server& server) : calls_(calls), server_(server) {}

  /// \name Open to all: servers ask it of each other before they know any token
  /// @{
  model::LogStanding standing() override { return calls_.standing(); }
  Async<std::vector<model::DatacenterPlaces>> datacenters() override { return calls_.datacenters(); }
  Async<model::ReplicationStatus> replication(Call call) override {
    return calls_.replication(std::move(call));
  }
  /// @}
  Async<model::ClusterState> cluster(Call call, Consistency consistency) override;
  Async<Unit> remove_server(std::string id, std::string address, Call call) override;
  Async<Unit> transfer_leadership(std::string id, Call call) override;
  Async<Unit> fire_event(std::string name, std::string message, Call call) override;
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) override;
  Async<model::SavedState> save_state(Call call, bool stale) override;
  Async<Unit> restore_state(model::IncomingArchive archive, Call call) override;

  Async<acl::Uses> learn(Duration duration, bool alone, Call call) override;

 private:
  template <class T>
  Async<T> with(const Call& call, acl::Use right, std::function<Async<T>()> then);

  rpc::ServerCalls& calls_;
  server::Server& server_;
};

}  // namespace discovery::node
