#include "lib/node/cluster/guarded_calls.h"

#include <utility>

#include "lib/foundation/base/and_then.h"

namespace discovery::node {

using acl::Access;
using acl::Resource;

template <class T>
Async<T> GuardedCalls::with(const Call& call, acl::Use right, std::function<Async<T>()> then) {
  return base::and_then<T>(server_.identify(call.token),
                           [right = std::move(right), then = std::move(then)](const acl::IdentityPtr& who) {
                             const Status status =
                                 who ? who->require(right.resource, right.access, right.name) : Status();
                             return status.ok() ? then() : Async<T>(status);
                           });
}

Async<model::ClusterState> GuardedCalls::cluster(Call call, Consistency consistency) {
  return with<model::ClusterState>(call, {.resource = Resource::kOperator, .access = Access::kRead},
                                   [this, call, consistency] { return calls_.cluster(call, consistency); });
}

Async<Unit> GuardedCalls::remove_server(std::string id, std::string address, Call call) {
  return with<Unit>(call, {.resource = Resource::kOperator, .access = Access::kWrite},
                    [this, id, address, call] { return calls_.remove_server(id, address, call); });
}

Async<Unit> GuardedCalls::transfer_leadership(std::string id, Call call) {
  return with<Unit>(call, {.resource = Resource::kOperator, .access = Access::kWrite},
                    [this, id, call] { return calls_.transfer_leadership(id, call); });
}

Async<Unit> GuardedCalls::fire_event(std::string name, std::string message, Call call) {
  return with<Unit>(call, {.resource = Resource::kEvent, .name = name, .access = Access::kWrite},
                    [this, name, message, call] { return calls_.fire_event(name, message, call); });
}

Async<std::vector<model::KeyringReport>> GuardedCalls::change_keys(model::KeyOrder order, Call call) {
  return with<std::vector<model::KeyringReport>>(
      call,
      {.resource = Resource::kKeyring,
       .access = order.verb == model::KeyOrder::Verb::kList ? Access::kRead : Access::kWrite},
      [this, order, call] { return calls_.change_keys(order, call); });
}

/// Whoever has the whole state has all secrets.
Async<model::SavedState> GuardedCalls::save_state(Call call, bool stale) {
  return with<model::SavedState>(call, {.resource = Resource::kAcl, .access = Access::kWrite},
                                 [this, call, stale] { return calls_.save_state(call, stale); });
}

Async<Unit> GuardedCalls::restore_state(model::IncomingArchive archive, Call call) {
  return with<Unit>(call, {.resource = Resource::kAcl, .access = Access::kWrite},
                    [this, archive = std::move(archive), call]() mutable {
                      return calls_.restore_state(std::move(archive), call);
                    });
}

Async<acl::Uses> GuardedCalls::learn(Duration duration, bool alone, Call call) {
  return with<acl::Uses>(call, {.resource = Resource::kAcl, .access = Access::kWrite},
                         [this, duration, alone, call] { return calls_.learn(duration, alone, call); });
}

}  // namespace discovery::node
