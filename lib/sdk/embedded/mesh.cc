#include <utility>

#include <discovery/agent.h>
#include <discovery/mesh.h>

#include "lib/agent/proxycfg/authorize.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/mesh/spiffe.h"
#include "lib/sdk/api/direct_backend.h"
#include "lib/sdk/api/running_agent.h"
#include "lib/sdk/api/watch_source.h"
#include "lib/sdk/embedded/mesh_member.h"

namespace discovery::inline v0 {
namespace {

template <class T, class Subscribe>
Watch<T> watch_member(const std::shared_ptr<api::MeshMember>& member, const View<T>& current,
                      Subscribe subscribe) {
  auto channel = std::make_shared<detail::Channel>(member->core().executor(),
                                                   std::make_shared<detail::PublishedView<T>>(current));
  member->core()
      .ask<Unit>({}, api::CallKind::kRead,
                 [member, subscribe, channel](const node::Parts&, api::Completion<Unit> done) {
                   const Status status = subscribe(*member, channel);
                   status.ok() ? done(Unit{}) : done(status);
                 })
      .then([channel](const Result<Unit>& subscribed) {
        if (!subscribed.ok()) channel->close(subscribed.status());
      });
  return detail::WatchAccess::make<T>(std::move(channel), member);
}

template <class T>
Watch<T> watch_mesh_topic(const std::shared_ptr<api::MeshMember>& member, api::MeshMember::Topic topic,
                          const View<T>& current) {
  return watch_member(member, current, [topic](api::MeshMember& self, const auto& channel) {
    self.subscribe(topic, channel);
    return Status();
  });
}

}  // namespace

Async<Mesh> Agent::join_mesh(std::string service, const Call& call) const {
  if (service.empty() || service.find_first_of("/*") != std::string::npos)
    return Status(Code::kInvalidArgument,
                  base::go_quote(service) + " is not a valid service name in the mesh");
  if (!call.datacenter.empty())
    return Status(Code::kInvalidArgument,
                  "Call::datacenter must be empty: a service joins the mesh at its agent");
  // The member applies the timeout, because it knows the cause.
  return running_->core()->ask<Mesh>(
      {.stop = call.stop}, api::CallKind::kRead,
      [core = running_->core(), service = std::move(service), call](const node::Parts&,
                                                                    api::Completion<Mesh> done) {
        if (core->direct() != nullptr) return done(core->direct()->unsupported("the service mesh"));
        api::MeshMember::join(std::make_shared<api::MeshMember>(core, service, call), std::move(done));
      });
}

Mesh::Mesh(std::shared_ptr<api::MeshMember> member) : member_(std::move(member)) {}

std::shared_ptr<const MeshLeaf> Mesh::leaf() const { return member_->state()->leaf.value; }
std::shared_ptr<const MeshRoots> Mesh::roots() const { return member_->state()->roots.value; }

Watch<MeshLeaf> Mesh::watch_leaf() const {
  return watch_mesh_topic(member_, api::MeshMember::Topic::kLeaf, member_->state()->leaf);
}

Watch<MeshRoots> Mesh::watch_roots() const {
  return watch_mesh_topic(member_, api::MeshMember::Topic::kRoots, member_->state()->roots);
}

Watch<MeshPeerService> Mesh::watch_peer_service(std::string service, std::string peer) const {
  View<MeshPeerService> unknown{{}, std::make_shared<const MeshPeerService>()};
  unknown.meta.live = false;
  return watch_member(
      member_, unknown,
      [service = std::move(service), peer = std::move(peer)](api::MeshMember& self, const auto& channel) {
        if (service.empty() || peer.empty())
          return invalid_argument("the service name or the peer name is empty");
        self.subscribe(service, peer, channel);
        return Status();
      });
}

MeshDecision Mesh::authorize(std::string_view peer_uri) const {
  if (member_->core().forked())
    return {false, "the agent cannot be used after fork(): it belongs to the parent process"};
  const auto state = member_->state();
  if (state->stopped) return {false, "the agent has stopped"};
  proxycfg::Decision decision = proxycfg::authorize(*state->config, peer_uri);
  return {decision.allowed, std::move(decision.reason)};
}

MeshUpstream Mesh::upstream(std::string_view service, std::string_view datacenter) const {
  const auto state = member_->state();
  const std::string& domain = state->roots.value->trust_domain;
  if (datacenter.empty()) datacenter = state->config->datacenter;
  return {model::service_uri(domain, datacenter, service),
          std::string(service) + ".default." + std::string(datacenter) + ".internal." + domain};
}

}  // namespace discovery::inline v0
