#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <discovery/types.h>

#include "lib/cluster/server/cluster_view.h"
#include "lib/cluster/server/raft_log.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::server {

/// Whether a server is well, as its leader stands at `leader`.
bool is_healthy(const model::ClusterServer& server, const model::LogStanding& leader,
                const model::AutopilotConfig& config);

/// Watches how the servers of the cluster are, as each of them does. What follows from it is the leader's
/// (Membership). Threads: the loop's.
class Autopilot {
 public:
  /// All outlive it.
  Autopilot(env::Env& env, const state::Store& state, const RaftLog& log, Neighbours& neighbours,
            std::string datacenter);

  static constexpr Duration kInterval = std::chrono::seconds(2);

  void start() { refresh(); }
  /// Polls the servers early after an election, which outdates what is known of them.
  void on_raft_change();
  /// Who belongs to it is true now; how they are was seen last. Valid until the next call.
  const model::ClusterState& cluster() {
    look();
    return cluster_;
  }
  /// For how long a server has been healthy without a break; nothing if it is not.
  std::optional<Duration> stable_for(const std::string& id) const;
  /// As of the last poll that the server answered; 0 if there was none.
  unsigned feature_level_of(const std::string& id) const {
    const auto seen = seen_.find(id);
    return seen == seen_.end() ? 0 : seen->second.log.feature_level;
  }
  /// Since when there is somebody to tell how servers are.
  Duration running_for() const { return env_.clock().monotonic() - began_; }
  /// Is called after each look.
  void on_refresh(std::function<void()> refreshed) { refreshed_ = std::move(refreshed); }
  /// What operators have set.
  model::AutopilotConfig config() const;

 private:
  struct Seen {
    bool healthy = false;
    Duration since{};
    std::chrono::system_clock::time_point wall{};
    model::LogStanding log{};
    std::uint64_t answered = 0;  ///< the round in which it was
  };

  void refresh();
  void end_round();
  void look();

  env::Env& env_;
  const state::Store& state_;
  const RaftLog& log_;
  Neighbours& neighbours_;
  const std::string datacenter_;
  const Duration began_;
  std::map<std::string, Seen> seen_;  ///< by id
  std::uint64_t round_ = 0;
  Index index_at_poll_ = 0,
        index_to_reach_ = 0;  ///< own last index when the current and the last complete poll began
  std::string leader_;
  std::size_t pending_ = 0;
  model::ClusterState cluster_;
  std::function<void()> refreshed_;
  base::Lifetime lifetime_;
  const std::unique_ptr<env::Timer> timer_, patience_;
};

}  // namespace discovery::server
