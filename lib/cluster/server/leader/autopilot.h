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
#include <vector>

#include <discovery/types.h>

#include "lib/cluster/server/cluster_view.h"
#include "lib/cluster/server/feature_use.h"
#include "lib/cluster/server/log/raft_log.h"
#include "lib/cluster/server/log/server_records.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::server {

/// Whether a server is well, as its leader stands at `leader`.
bool is_healthy(const model::ClusterServer& server, const model::LogStanding& leader,
                const model::AutopilotConfig& config);

/// Tracks the health and the feature levels of a cluster's servers; the leader acts on them (Membership). The
/// leader judges health by its own replication progress, the other servers by polling. Threads: the loop's.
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
  /// The last known level, from a poll or from the replicated state; 0 if there is none.
  unsigned feature_level_of(const std::string& id) const { return levels_.find(id).value_or(0); }
  /// A live member that has yet to answer its first poll, as just after a bootstrap or a join; or null.
  const model::ClusterServer* unpolled_server();
  /// Whether a server is known to support these features.
  bool supports(const std::string& id, const FeatureUse& use) const;
  /// Whether a server is known to support every feature that the state uses, and to have dropped no data.
  bool supports_state(const std::string& id) const;
  /// The fewest voters that cleanup may leave: `min_quorum`, or the largest `bootstrap_expect` among the
  /// servers.
  std::size_t min_voters() const;
  /// The writes that bring the replicated records of the servers up to date. REQUIRES: this server leads.
  std::vector<model::SystemMetadataCommand> record_updates();
  /// Ok once this server has a committed vote and has caught up with the current leader; else kUnavailable.
  Status voting_status() const;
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
    model::LogStanding log{};    ///< its latest answer to a poll
    std::uint64_t answered = 0;  ///< the round of that answer
    Duration answered_at{};
    Index stored = 0;                        ///< its durable index at the latest sample
    std::optional<Duration> behind_since{};  ///< since when that index has lagged without advancing
    bool stalled = false;
  };

  void refresh();
  void end_round();
  void take_answer(const std::string& id, const model::LogStanding& standing);
  void look();
  void update_records(const state::Snapshot& state, const std::vector<KnownServer>& known);
  model::LogStanding standing_of(const std::string& id, Seen& seen);
  void sample_progress(Seen& seen, Index stored, Index target);
  void judge(model::ClusterServer& server, const model::LogStanding& leader,
             const model::AutopilotConfig& config);
  void sort_voters(std::vector<std::string>& voters);
  std::optional<unsigned> copy_level(const std::string& id) const;
  std::optional<model::SystemMetadataCommand> update_copy_level(const raft::Server& server);
  void scan_features();
  void guard_features();
  const raft::Core& core() const { return log_.node().core(); }

  env::Env& env_;
  const state::Store& state_;
  const RaftLog& log_;
  Neighbours& neighbours_;
  const std::string datacenter_;
  const Duration began_;
  std::map<std::string, Seen> seen_;  ///< by id
  std::uint64_t round_ = 0, ended_round_ = 0;
  Index index_at_poll_ = 0,
        index_to_reach_ = 0;  ///< own last index when the current and the last complete poll began
  Index index_to_store_ = 0;  ///< the last entry of the current term when the current poll began
  std::string leader_;
  std::optional<Index> index_to_join_;  ///< the leader's last index when it first answered a poll
  ServerRecords levels_{"discovery/feature-level/"}, expects_{"discovery/bootstrap-expect/"};
  std::uint64_t adopted_in_term_ = 0;  ///< the latest term in which this server took over records as leader
  FeatureUse in_use_;
  Index scanned_configuration_ = 0;  ///< the index of the Raft configuration for which `in_use_` holds
  Duration next_scan_{}, next_warning_{};
  std::size_t pending_ = 0;
  model::ClusterState cluster_;
  std::function<void()> refreshed_;
  base::Lifetime lifetime_;
  const std::unique_ptr<env::Timer> timer_, patience_;
  const std::unique_ptr<env::Workers> scanner_;
};

}  // namespace discovery::server
