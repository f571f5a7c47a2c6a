#include "lib/cluster/rpc/audited_calls.h"

#include <array>

namespace discovery::rpc {

template <class Start>
auto AuditedCalls::perform(const Call& call, model::Activity activity, Start start) {
  if (on_token_) on_token_(call.token);
  return audit::perform(origin_, call, std::move(activity), std::move(start));
}

Async<model::ReplicationStatus> AuditedCalls::replication(Call call) {
  return perform(call, {}, [&] { return inner_.replication(call); });
}

Async<model::ClusterState> AuditedCalls::cluster(Call call, Consistency consistency) {
  return perform(call, {}, [&] { return inner_.cluster(call, consistency); });
}

Async<Unit> AuditedCalls::remove_server(std::string id, std::string address, Call call) {
  return perform(call, {"raft.remove-peer", id.empty() ? address : id},
                 [&] { return inner_.remove_server(id, address, call); });
}

Async<Unit> AuditedCalls::transfer_leadership(std::string id, Call call) {
  return perform(call, {"raft.transfer-leader", id}, [&] { return inner_.transfer_leadership(id, call); });
}

Async<Unit> AuditedCalls::fire_event(std::string name, std::string message, Call call) {
  return perform(call, {"event.fire", name}, [&] { return inner_.fire_event(name, message, call); });
}

Async<std::vector<model::KeyringReport>> AuditedCalls::change_keys(model::KeyOrder order, Call call) {
  constexpr std::array kOperations{"keyring.list", "keyring.install", "keyring.use", "keyring.remove"};
  return perform(call, {kOperations.at(static_cast<std::size_t>(order.verb))},
                 [&] { return inner_.change_keys(order, call); });
}

Async<acl::Uses> AuditedCalls::learn(Duration duration, bool alone, Call call) {
  return perform(call, {"acl.learn"}, [&] { return inner_.learn(duration, alone, call); });
}

Async<model::SavedState> AuditedCalls::save_state(Call call, bool stale) {
  return perform(call, {"snapshot.save"}, [&] { return inner_.save_state(call, stale); });
}

Async<Unit> AuditedCalls::restore_state(model::IncomingArchive archive, Call call) {
  return perform(call, {"snapshot.restore"}, [&] { return inner_.restore_state(std::move(archive), call); });
}

}  // namespace discovery::rpc
