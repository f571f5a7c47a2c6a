// Agent::watch_cluster(). Consul has no blocking query for members or the leader, so both are polled.

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <discovery/agent.h>

#include "lib/sdk/api/running_agent.h"
#include "lib/sdk/api/watch_source.h"

namespace discovery::api {
namespace {

ClusterView make_cluster_view(const std::vector<model::Member>& members, const std::string& leader_address) {
  ClusterView view{.leader = leader_address};
  const auto leader = env::Endpoint::parse(leader_address, 0);
  for (const model::Member& member : members) {
    const auto has_tag = [&](std::string_view name, std::string_view value) {
      const auto* found = member.tags.find(name);
      return found != nullptr && *found == value;
    };
    // Serf numbers the states from 1, in the same order.
    const auto status = member.status >= 1 && member.status <= 3
                            ? static_cast<MemberStatus>(member.status - 1)
                            : MemberStatus::kFailed;
    view.members.push_back({member.name, member.address, member.port, status, has_tag("role", "consul")});
    if (leader && status != MemberStatus::kLeft && member.address == leader->address &&
        has_tag("port", std::to_string(leader->port)))
      view.leader = member.name;
  }
  std::sort(view.members.begin(), view.members.end(),
            [](const auto& a, const auto& b) { return a.node < b.node; });
  return view;
}

/// Owned by its pending task or call, so it ends with the agent. Threads: the loop's.
class ClusterPoller final : public std::enable_shared_from_this<ClusterPoller> {
 public:
  ClusterPoller(std::shared_ptr<AgentCore> core, std::shared_ptr<detail::Channel> channel,
                std::weak_ptr<void> watch, View<ClusterView> initial)
      : core_(std::move(core)),
        channel_(std::move(channel)),
        watch_(std::move(watch)),
        last_(std::move(initial)) {}
  ~ClusterPoller() {
    last_.meta.live = false;
    channel_->close(agent_stopped(), std::make_shared<detail::PublishedView<ClusterView>>(last_));
  }
  ClusterPoller(const ClusterPoller&) = delete;
  ClusterPoller& operator=(const ClusterPoller&) = delete;

  void poll() {
    if (watch_.expired()) return;
    core_->parts()
        .backend->query(model::GetLeader{}, {})
        .then([self = shared_from_this()](const Result<model::Answer>& answer) {
          const model::Names leader = answer.ok() ? std::get<model::Names>(answer->value()) : model::Names();
          if (self->core_->attached()) self->read_members(leader.empty() ? "" : leader.front());
        });
  }

 private:
  static constexpr Duration kInterval = std::chrono::milliseconds(500);

  void read_members(const std::string& leader) {
    core_->parts()
        .local->members(false, "", {})
        .then([self = shared_from_this(), leader](const Result<std::vector<model::Member>>& members) {
          if (!self->core_->attached()) return;
          self->core_->post_after(kInterval, [self] { self->poll(); });
          members.ok() ? self->update(make_cluster_view(*members, leader)) : self->fail(members.status());
        });
  }

  void update(ClusterView view) {
    failing_ = false;
    tracker_.note({});
    last_.meta.as_of = core_->parts().env->clock().wall();
    if (std::exchange(last_.meta.live, true) && view == *last_.value) return;
    ++last_.meta.index;
    last_.meta.known_leader = !view.leader.empty();
    last_.value = std::make_shared<const ClusterView>(std::move(view));
    publish();
  }

  void fail(const Status& cause) {
    tracker_.note(cause);
    if (!std::exchange(failing_, true)) channel_->fail(cause);
    if (std::exchange(last_.meta.live, false)) publish();
  }

  void publish() { channel_->publish(std::make_shared<detail::PublishedView<ClusterView>>(last_)); }

  const std::shared_ptr<AgentCore> core_;
  const std::shared_ptr<detail::Channel> channel_;
  const std::weak_ptr<void> watch_;
  View<ClusterView> last_;
  bool failing_ = false;
  base::StateTracker tracker_ = base::StateTracker::watch(core_->observer(), "cluster");
};

}  // namespace
}  // namespace discovery::api

namespace discovery::inline v0 {

Watch<ClusterView> Agent::watch_cluster() const {
  const auto& core = running_->core();
  const View<ClusterView> initial{{.live = false}, std::make_shared<const ClusterView>()};
  auto channel = std::make_shared<detail::Channel>(
      core->executor(), std::make_shared<detail::PublishedView<ClusterView>>(initial));
  auto watching = std::make_shared<bool>();
  if (!core->post([poller = std::make_shared<api::ClusterPoller>(core, channel, watching, initial)] {
        poller->poll();
      }))
    channel->close(api::agent_stopped());
  return detail::WatchAccess::make<ClusterView>(std::move(channel), std::move(watching));
}

}  // namespace discovery::inline v0
