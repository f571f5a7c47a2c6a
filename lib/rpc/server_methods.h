#pragma once

#include <string>
#include <string_view>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/rpc/client.h"
#include "lib/rpc/server_calls.h"

namespace discovery::rpc {

/// A method that concerns the server which is called, or the cluster as such: the third part of the table.
struct ServerMethod {
  using Replied = UniqueFunction<void(Result<std::string>)>;

  std::string_view name;
  /// Calls `done` once, with the reply. kInvalidArgument: the arguments cannot be read.
  void (*serve)(ServerCalls& server, std::string_view arguments, Replied done) = nullptr;
};

/// Null: there is none.
const ServerMethod* find_server_method(std::string_view name);

/// These methods as they are called, at the servers of a Client. It holds nothing: operations may outlive it.
class RemoteCalls final : public ClusterCalls {
 public:
  RemoteCalls(env::Env& env, Client& client) : env_(env), client_(client) {}

  Async<model::ClusterState> cluster(Call call) override;
  Async<Unit> remove_server(std::string id, std::string address, Call call) override;
  Async<Unit> transfer_leadership(std::string id, Call call) override;
  Async<Unit> fire_event(std::string name, std::string message, Call call) override;
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) override;
  Async<std::vector<model::DatacenterPlaces>> datacenters() override;
  Async<model::SavedState> save_state(Call call) override;
  Async<Unit> restore_state(std::string archive, Call call) override;

 private:
  Call complete(Call call) const;
  Status nobody() const;

  env::Env& env_;
  Client& client_;
};

}  // namespace discovery::rpc
