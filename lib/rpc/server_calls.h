#pragma once

#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/model/agent_control.h"
#include "lib/model/cluster.h"

namespace discovery::rpc {

/// What others ask a server that concerns its cluster, and is neither a question about the state
/// nor a change of it. Calls for another datacenter, or for the leader, are passed on by who implements this.
///
/// Threads: the loop's. Blocks: never.
class ClusterCalls {
 public:
  virtual ~ClusterCalls() = default;

  /// kUnavailable.
  virtual Async<model::ClusterState> cluster(Call call) = 0;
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
  virtual Async<model::SavedState> save_state(Call call) = 0;
  virtual Async<Unit> restore_state(std::string archive, Call call) = 0;
  /// @}
};

/// The same, and what it says of itself.
class ServerCalls : public ClusterCalls {
 public:
  virtual model::LogStanding standing() = 0;
};

}  // namespace discovery::rpc
