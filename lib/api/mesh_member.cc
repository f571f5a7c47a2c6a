#include "lib/api/mesh_member.h"

#include <utility>

#include "lib/agent/proxycfg/authorize.h"
#include "lib/api/mode_stack.h"
#include "lib/api/watch_source.h"
#include "lib/foundation/base/go_time.h"
#include "lib/model/mesh/authority.h"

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

}  // namespace

MeshMember::MeshMember(std::shared_ptr<AgentCore> core, const std::string& service, const Call& call)
    : core_(std::move(core)),
      has_own_token_(!call.token.empty()),
      timeout_(call.timeout),
      state_(std::make_shared<detail::Channel>(core_->executor(), to_published({}))) {
  auto instance = std::make_shared<model::ServiceInstance>();
  instance->name = service;
  registration_ = {std::move(instance), call.token, proxycfg::Consumer::kBuiltIn};
}

void MeshMember::join(const std::shared_ptr<MeshMember>& member, Completion<Mesh> done) {
  MeshMember& self = *member;
  const node::Parts& parts = self.core_->parts();
  self.self_ = member;
  self.core_->add(self);
  done.on_given_up([&self] { self.stop({Code::kCancelled, "the caller has given up"}); });
  self.joining_.emplace(std::move(done));
  constexpr Duration kDefaultTimeout = std::chrono::seconds(30);
  self.deadline_ = parts.env->make_timer();
  self.deadline_->start(self.timeout_ > Duration::zero() ? self.timeout_ : kDefaultTimeout, [&self] {
    self.stop(self.failure_.ok()
                  ? Status(Code::kDeadlineExceeded, "no certificate and intentions within the timeout")
                  : self.failure_);
  });
  self.on_settings_changed();
  ModeStack& stack = ModeStack::of(parts);
  if (const Status known = stack.check_mesh_default(self.registration_.token); !known.ok())
    return self.stop(known);
  self.watch_ = stack.watch_mesh(self.registration_, self);
}

void MeshMember::subscribe(Topic topic, const std::shared_ptr<detail::Channel>& channel) {
  std::erase_if(subscribers_, [](const Subscriber& each) { return each.channel.expired(); });
  subscribers_.push_back({topic, channel});
  channel->publish(view_of(topic));
}

std::shared_ptr<const MeshMember::State> MeshMember::state() const {
  return static_cast<const PublishedMeshState&>(*state_->shared()).view.value;
}

void MeshMember::on_snapshot(const proxycfg::SnapshotPtr& snapshot) {
  State next = *state();
  next.config = snapshot->config;
  const model::Leaf& leaf = *next.config->identities.at(registration_.service->name.str()).leaf;
  const std::chrono::system_clock::time_point expires(
      base::parse_timestamp(leaf.valid_before).value_or(Duration()));
  const bool new_leaf = advance_view(next.leaf, {leaf.uri, leaf.certificate, leaf.private_key, expires});
  const bool new_roots = advance_view(
      next.roots, {next.config->authority->trust_domain(), proxycfg::trusted_roots(*next.config)});
  set_state(std::move(next));
  if (new_roots) notify(Topic::kRoots);
  if (new_leaf) notify(Topic::kLeaf);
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
  if (refused) on_settings_changed();  // the token can also change through the HTTP API
  State next = *state();
  set_live(next, status.ok());
  set_state(std::move(next));
  notify(Topic::kRoots);
  notify(Topic::kLeaf);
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
