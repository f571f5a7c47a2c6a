#include "lib/sdk/embedded/mesh_member.h"

#include <utility>

#include "lib/agent/proxycfg/authorize.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/stopped.h"
#include "lib/frontend/proxy/remote_watch.h"
#include "lib/frontend/proxy/routes.h"
#include "lib/model/mesh/authority.h"
#include "lib/sdk/api/mode_stack.h"
#include "lib/sdk/api/remote_stack.h"
#include "lib/sdk/api/watch_source.h"

namespace discovery::api {
namespace {

using PublishedMeshState = detail::PublishedView<MeshMember::State>;

detail::Channel::View to_published(MeshMember::State state) {
  return std::make_shared<PublishedMeshState>(
      View<MeshMember::State>{{}, std::make_shared<const MeshMember::State>(std::move(state))});
}

/// Returns whether the value has changed. The index counts the changes.
template <class T>
bool advance_view(View<T>& view, T value) {
  if (view.value && *view.value == value) return false;
  view.value = std::make_shared<const T>(std::move(value));
  ++view.meta.index;
  return true;
}

/// Nothing if the snapshot predates the upstream.
std::optional<MeshPeerService> find_peer_service(const proxycfg::Snapshot& snapshot,
                                                 const model::Upstream& wanted) {
  for (const proxycfg::Upstream& upstream : snapshot.config->upstreams) {
    if (upstream.definition.destination_name != wanted.destination_name ||
        upstream.definition.destination_peer != wanted.destination_peer)
      continue;
    proxy::Warnings ignored;
    proxy::EndpointCache unused;
    const proxy::Target target =
        proxy::resolve_routes(snapshot, upstream, {}, {}, ignored, unused)->front().targets.front();
    if (target.uris.empty()) return MeshPeerService();
    MeshPeerService found{
        {target.uris.begin(), target.uris.end()}, target.sni, snapshot.config->peers.at(target.peer).pem()};
    for (const auto& gateway : *target.endpoints) found.gateways.push_back(*gateway);
    return found;
  }
  return std::nullopt;
}

}  // namespace

MeshMember::MeshMember(std::shared_ptr<AgentCore> core, const std::string& service, const Call& call)
    : core_(std::move(core)),
      has_own_token_(!call.token.empty()),
      timeout_(call.timeout),
      state_(std::make_shared<detail::Channel>(core_->executor(), to_published({}))),
      tracker_(base::StateTracker::watch(core_->observer(), service)) {
  auto instance = std::make_shared<model::ServiceInstance>();
  instance->name = service;
  registration_ = {std::move(instance), call.token, proxycfg::Consumer::kBuiltIn};
}

void MeshMember::join(const std::shared_ptr<MeshMember>& member, Completion<Mesh> done) {
  MeshMember& self = *member;
  const node::Parts& parts = self.core_->parts();
  self.self_ = member;
  self.core_->add(self);
  done.on_given_up([&self] { self.stop(base::call_cancelled()); });
  self.joining_.emplace(std::move(done));
  constexpr Duration kDefaultTimeout = std::chrono::seconds(30);
  self.deadline_ = parts.env->make_timer();
  self.deadline_->start(self.timeout_ > Duration::zero() ? self.timeout_ : kDefaultTimeout, [&self] {
    self.stop(self.failure_.ok() ? Status(Code::kDeadlineExceeded,
                                          "timed out waiting for the service's certificate and intentions")
                                 : self.failure_);
  });
  self.on_settings_changed();
  self.watch_ = parts.in_process ? parts.mesh->watch(self.registration_, self)
                                 : proxy::watch_remotely(static_cast<RemoteStack&>(*parts.stack).backend(),
                                                         self.registration_, self);
}

void MeshMember::subscribe(Topic topic, const std::shared_ptr<detail::Channel>& channel) {
  std::erase_if(subscribers_, [](const Subscriber& each) { return each.channel.expired(); });
  subscribers_.push_back({topic, channel});
  channel->publish(view_of(topic));
}

void MeshMember::subscribe(std::string service, std::string peer,
                           const std::shared_ptr<detail::Channel>& channel) {
  if (!watch_) return channel->close(agent_stopped());
  std::erase_if(peer_subscribers_, [](const PeerSubscriber& each) { return each.channel.expired(); });
  PeerSubscriber& added = peer_subscribers_.emplace_back();
  added.upstream.destination_type = "service";
  added.upstream.destination_name = std::move(service);
  added.upstream.destination_peer = std::move(peer);
  added.channel = channel;
  auto proxy = std::make_shared<model::ConnectProxy>();
  for (const PeerSubscriber& each : peer_subscribers_) {
    if (std::find(proxy->upstreams.begin(), proxy->upstreams.end(), each.upstream) == proxy->upstreams.end())
      proxy->upstreams.push_back(each.upstream);
  }
  auto instance = std::make_shared<model::ServiceInstance>(*registration_.service);
  instance->proxy = std::move(proxy);
  registration_.service = std::move(instance);
  watch_->update(registration_);
  notify_peer_subscribers();
}

void MeshMember::notify_peer_subscribers() {
  for (PeerSubscriber& each : peer_subscribers_) {
    const auto channel = each.channel.lock();
    if (!channel) continue;
    if (std::optional<MeshPeerService> found = find_peer_service(*snapshot_, each.upstream)) {
      const bool live_changed = std::exchange(each.view.meta.live, failure_.ok()) != failure_.ok();
      if (advance_view(each.view, *std::move(found)) || live_changed)
        channel->publish(std::make_shared<detail::PublishedView<MeshPeerService>>(each.view));
    }
    if (!failure_.ok()) channel->fail(failure_);
  }
}

std::shared_ptr<const MeshMember::State> MeshMember::state() const {
  return static_cast<const PublishedMeshState&>(*state_->shared()).view.value;
}

void MeshMember::on_snapshot(const proxycfg::SnapshotPtr& snapshot) {
  State next = *state();
  next.config = snapshot->config;
  const model::Leaf& leaf = *next.config->identities.at(registration_.service->name.str()).leaf;
  const std::chrono::system_clock::time_point expires(std::chrono::floor<std::chrono::system_clock::duration>(
      base::parse_timestamp(leaf.valid_before).value_or(Duration())));
  const bool new_leaf = advance_view(next.leaf, {leaf.uri, leaf.certificate, leaf.private_key, expires});
  const bool new_roots = advance_view(
      next.roots, {next.config->authority->trust_domain(), proxycfg::trusted_roots(*next.config)});
  set_state(std::move(next));
  if (new_roots) notify(Topic::kRoots);
  if (new_leaf) notify(Topic::kLeaf);
  snapshot_ = snapshot;
  notify_peer_subscribers();
  if (!joining_) return;
  deadline_.reset();
  Completion<Mesh> done = *std::move(joining_);
  joining_.reset();
  done(Mesh(std::shared_ptr<MeshMember>(
      this, [self = self_](MeshMember*) { (void)self->core_->post([self] { self->end(); }); })));
}

void MeshMember::on_status(const Status& status) {
  failure_ = status;
  const Code code = status.code();
  const bool refused =
      code == Code::kPermissionDenied || code == Code::kUnauthenticated || code == Code::kInvalidArgument;
  if (joining_ && !status.ok() && (refused || timeout_ <= Duration::zero())) return stop(status);
  tracker_.note(status);
  if (refused) on_settings_changed();  // the token can also change through the HTTP API
  State next = *state();
  set_live(next, status.ok());
  set_state(std::move(next));
  notify(Topic::kRoots);
  notify(Topic::kLeaf);
  notify_peer_subscribers();
}

void MeshMember::on_settings_changed() {
  if (has_own_token_) return;
  const std::string token = ModeStack::of(core_->parts()).default_token();
  if (std::exchange(registration_.token, token) != token && watch_) watch_->update(registration_);
}

void MeshMember::end() { stop(agent_stopped()); }

void MeshMember::stop(const Status& why) {
  const std::shared_ptr<MeshMember> self = std::exchange(self_, nullptr);
  if (!self) return;
  core_->remove(*this);
  watch_.reset();
  deadline_.reset();
  State last = *state();
  last.stopped = true;
  set_live(last, false);
  set_state(std::move(last));
  for (const Subscriber& each : std::exchange(subscribers_, {})) {
    if (const auto channel = each.channel.lock()) channel->close(why, view_of(each.topic));
  }
  for (const PeerSubscriber& each : std::exchange(peer_subscribers_, {})) {
    if (const auto channel = each.channel.lock()) channel->close(why);
  }
  if (joining_) (*joining_)(why);
}

void MeshMember::set_state(State next) { state_->publish(to_published(std::move(next))); }

void MeshMember::set_live(State& next, bool live) const {
  for (Meta* meta : {&next.leaf.meta, &next.roots.meta}) {
    if (std::exchange(meta->live, live) && !live) meta->as_of = core_->parts().env->clock().wall();
  }
}

detail::Channel::View MeshMember::view_of(Topic topic) const {
  if (topic == Topic::kLeaf) return std::make_shared<detail::PublishedView<MeshLeaf>>(state()->leaf);
  return std::make_shared<detail::PublishedView<MeshRoots>>(state()->roots);
}

void MeshMember::notify(Topic topic) {
  for (const Subscriber& each : subscribers_) {
    const auto channel = each.channel.lock();
    if (!channel || each.topic != topic) continue;
    channel->publish(view_of(topic));
    if (!failure_.ok()) channel->fail(failure_);
  }
}

}  // namespace discovery::api
