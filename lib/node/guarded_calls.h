#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lib/rpc/server_calls.h"
#include "lib/server/server.h"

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
  /// @}
  Async<model::ClusterState> cluster(Call call) override;
  Async<Unit> remove_server(std::string id, std::string address, Call call) override;
  Async<Unit> transfer_leadership(std::string id, Call call) override;
  Async<Unit> fire_event(std::string name, std::string message, Call call) override;
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) override;
  Async<model::SavedState> save_state(Call call) override;
  Async<Unit> restore_state(std::string archive, Call call) override;

 private:
  rpc::ServerCalls& calls_;
  server::Server& server_;
};

}  // namespace discovery::node
