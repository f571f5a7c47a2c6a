#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "lib/audit/entry.h"
#include "lib/cluster/rpc/server_methods.h"

namespace discovery::rpc {

/// What audit::AuditedBackend is to a Backend. Threads: the loop's.
class AuditedCalls final : public ServerCalls {
 public:
  using OnToken = std::function<void(const std::string&)>;

  /// What `origin` refers to outlives this object, which operations may outlive. `on_token`, unless null,
  /// gets the token of each call before that starts.
  AuditedCalls(ServerCalls& inner, const audit::Origin& origin, OnToken on_token = nullptr)
      : inner_(inner), origin_(origin), on_token_(std::move(on_token)) {}

  model::LogStanding standing() override { return inner_.standing(); }
  Async<std::vector<model::DatacenterPlaces>> datacenters() override { return inner_.datacenters(); }
  Async<model::ReplicationStatus> replication(Call call) override;
  Async<model::ClusterState> cluster(Call call, Consistency consistency) override;
  Async<Unit> remove_server(std::string id, std::string address, Call call) override;
  Async<Unit> transfer_leadership(std::string id, Call call) override;
  Async<Unit> fire_event(std::string name, std::string message, Call call) override;
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) override;
  Async<acl::Uses> learn(Duration duration, bool alone, Call call) override;
  Async<model::SavedState> save_state(Call call, bool stale) override;
  Async<Unit> restore_state(model::IncomingArchive archive, Call call) override;

 private:
  template <class Start>
  auto perform(const Call& call, model::Activity activity, Start start);

  ServerCalls& inner_;
  const audit::Origin origin_;
  const OnToken on_token_;
};

}  // namespace discovery::rpc
