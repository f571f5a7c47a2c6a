#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <discovery/mesh.h>

#include "lib/agent/proxycfg/manager.h"
#include "lib/sdk/api/agent_core.h"

namespace discovery::api {

/// Follows a native service's snapshots for its Mesh handles. Threads: the loop's, unless noted.
class MeshMember final : public Attached, private proxycfg::Observer {
 public:
  struct State {
    std::shared_ptr<const proxycfg::ProxyConfig> config{};
    View<MeshLeaf> leaf{};
    View<MeshRoots> roots{};
    bool stopped = false;
  };
  enum class Topic : std::uint8_t { kLeaf, kRoots };

  MeshMember(std::shared_ptr<AgentCore> core, const std::string& service, const Call& call);

  /// Completes with the first snapshot. The member then runs until its last handle or the agent goes.
  static void join(const std::shared_ptr<MeshMember>& member, Completion<Mesh> done);

  /// Feeds `channel` for as long as it exists.
  void subscribe(Topic topic, const std::shared_ptr<detail::Channel>& channel);

  /// The same for a peer's service, which is read from now on.
  void subscribe(std::string service, std::string peer, const std::shared_ptr<detail::Channel>& channel);

  /// \name Threads: any
  /// @{
  std::shared_ptr<const State> state() const;
  AgentCore& core() const { return *core_; }
  /// @}

 private:
  struct Subscriber {
    Topic topic;
    std::weak_ptr<detail::Channel> channel;
  };

  struct PeerSubscriber {
    model::Upstream upstream{};
    std::weak_ptr<detail::Channel> channel{};
    View<MeshPeerService> view{};
  };

  void notify_peer_subscribers();
  void on_snapshot(const proxycfg::SnapshotPtr& snapshot) override;
  void on_status(const Status& status) override;
  void on_settings_changed() override;
  void end() override;
  void stop(const Status& why);
  void set_state(State next);
  void set_live(State& next, bool live) const;
  detail::Channel::View view_of(Topic topic) const;
  void notify(Topic topic);

  const std::shared_ptr<AgentCore> core_;
  const bool has_own_token_;
  const Duration timeout_;
  const std::shared_ptr<detail::Channel> state_;  // unlike a mutex, readable after fork()
  proxycfg::Registration registration_;
  std::shared_ptr<MeshMember> self_;  // while it runs
  std::optional<Completion<Mesh>> joining_;
  std::unique_ptr<env::Timer> deadline_;
  std::unique_ptr<proxycfg::ProxyWatch> watch_;
  std::vector<Subscriber> subscribers_;
  std::vector<PeerSubscriber> peer_subscribers_;
  proxycfg::SnapshotPtr snapshot_;
  Status failure_;
  base::StateTracker tracker_;
};

}  // namespace discovery::api
