#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/rpc/client.h"
#include "lib/cluster/rpc/received.h"
#include "lib/model/agent/agent_control.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::rpc {

/// What others ask a server that concerns its cluster, and is neither a question about the state
/// nor a change of it. Calls for another datacenter, or for the leader, are passed on by who implements this.
///
/// Threads: the loop's. Blocks: never.
class ClusterCalls {
 public:
  virtual ~ClusterCalls() = default;

  /// kUnavailable.
  virtual Async<model::ClusterState> cluster(Call call, Consistency consistency) = 0;
  /// Takes a server out of the cluster, by its id or by its address. kInternal with Consul's text.
  virtual Async<Unit> remove_server(std::string id, std::string address, Call call) = 0;
  /// Lets another server lead, as model::AgentControl says.
  virtual Async<Unit> transfer_leadership(std::string id, Call call) = 0;
  /// Sends an event to all members of the datacenter's pool; `message` is whole, as agents make it.
  virtual Async<Unit> fire_event(std::string name, std::string message, Call call) = 0;
  /// \name As model::AgentControl says
  /// @{
  virtual Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) = 0;
  virtual Async<std::vector<model::DatacenterPlaces>> datacenters() = 0;
  virtual Async<model::ReplicationStatus> replication(Call call) = 0;
  /// At the server that is called `alone`, or at all of its datacenter.
  virtual Async<acl::Uses> learn(Duration duration, bool alone, Call call) = 0;
  virtual Async<model::SavedState> save_state(Call call, bool stale) = 0;
  virtual Async<Unit> restore_state(model::IncomingArchive archive, Call call) = 0;
  /// @}
};

/// The same, and what it says of itself.
class ServerCalls : public ClusterCalls {
 public:
  virtual model::LogStanding standing() = 0;
};

// --- server methods ----------------------------------------------------------------------------------------

/// A method that concerns the server which is called, or the cluster as such: the third part of the table.
struct ServerMethod {
  using Replied = UniqueFunction<void(Result<std::string>)>;

  std::string_view name;
  /// Calls `done` once, with the reply. kInvalidArgument: the arguments cannot be read.
  void (*serve)(ServerCalls& server, Received arguments, Replied done) = nullptr;
};

/// Null: there is none.
const ServerMethod* find_server_method(std::string_view name);

/// These methods as they are called, at the servers of a Client. It holds nothing: operations may outlive it.
class RemoteCalls final : public ClusterCalls {
 public:
  RemoteCalls(env::Env& env, Client& client) : env_(env), client_(client) {}

  Async<model::ClusterState> cluster(Call call, Consistency consistency) override;
  Async<Unit> remove_server(std::string id, std::string address, Call call) override;
  Async<Unit> transfer_leadership(std::string id, Call call) override;
  Async<Unit> fire_event(std::string name, std::string message, Call call) override;
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) override;
  Async<std::vector<model::DatacenterPlaces>> datacenters() override;
  Async<model::ReplicationStatus> replication(Call call) override;
  Async<acl::Uses> learn(Duration duration, bool alone, Call call) override;
  Async<model::SavedState> save_state(Call call, bool stale) override;
  Async<Unit> restore_state(model::IncomingArchive archive, Call call) override;

 private:
  Call complete(Call call) const;

  env::Env& env_;
  Client& client_;
};

}  // namespace discovery::rpc
