#include "lib/cluster/rpc/audited_calls.h"

#include <array>

namespace discovery::rpc {

Async<model::ClusterState> AuditedCalls::cluster(Call call) {
  return audit::perform(origin_, call, {}, [&] { return inner_.cluster(call); });
}

Async<Unit> AuditedCalls::remove_server(std::string id, std::string address, Call call) {
  return audit::perform(origin_, call, {"raft.remove-peer", id.empty() ? address : id},
                        [&] { return inner_.remove_server(id, address, call); });
}

Async<Unit> AuditedCalls::transfer_leadership(std::string id, Call call) {
  return audit::perform(origin_, call, {"raft.transfer-leader", id},
                        [&] { return inner_.transfer_leadership(id, call); });
}

Async<Unit> AuditedCalls::fire_event(std::string name, std::string message, Call call) {
  return audit::perform(origin_, call, {"event.fire", name},
                        [&] { return inner_.fire_event(name, message, call); });
}

Async<std::vector<model::KeyringReport>> AuditedCalls::change_keys(model::KeyOrder order, Call call) {
  constexpr std::array kOperations{"keyring.list", "keyring.install", "keyring.use", "keyring.remove"};
  return audit::perform(origin_, call, {kOperations.at(static_cast<std::size_t>(order.verb))},
                        [&] { return inner_.change_keys(order, call); });
}

Async<acl::Uses> AuditedCalls::learn(Duration duration, bool alone, Call call) {
  return audit::perform(origin_, call, {"acl.learn"}, [&] { return inner_.learn(duration, alone, call); });
}

Async<model::SavedState> AuditedCalls::save_state(Call call, bool stale) {
  return audit::perform(origin_, call, {"snapshot.save"}, [&] { return inner_.save_state(call, stale); });
}

Async<Unit> AuditedCalls::restore_state(model::IncomingArchive archive, Call call) {
  return audit::perform(origin_, call, {"snapshot.restore"},
                        [&] { return inner_.restore_state(std::move(archive), call); });
}

}  // namespace discovery::rpc
