#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/cluster/gossip/serf.h"
#include "lib/cluster/server/cluster_view.h"
#include "lib/cluster/server/leader/autopilot.h"
#include "lib/cluster/server/log/raft_log.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/model/command.h"

namespace discovery::server {

/// What is to be written so that the catalog says of an agent what gossip does: nothing if it says that
/// already. `member` is null if gossip has forgotten it; its node then stays until its TTL sessions end.
std::optional<model::Command> settle_member(const state::Snapshot& state, std::string_view name,
                                            const gossip::Member* member, const std::string& datacenter);

/// The catalog releases a node's name only once its holder has failed. Returns the write that fails a
/// holder of `name` whose ID is not `id`.
std::optional<model::Command> fail_replaced_node(const state::Snapshot& state, std::string_view name,
                                                 std::string_view id, const std::string& datacenter);

/// The next step towards the servers that should agree with each other: those who have come get the log, and
/// those who have left go. Nothing if all is as it should be.
std::optional<raft::Change> next_change(const raft::Configuration& cluster,
                                        const std::vector<KnownServer>& known, std::string_view self);

/// A leader's duty towards the members of the datacenter's pool: the catalog tells whether each is alive, and
/// servers among them belong to the cluster, vote once they are stable, and go when they are gone. Threads:
/// the loop's.
class Membership {
 public:
  /// What it works on; all outlive it.
  struct Parts {
    RaftLog& log;
    Neighbours& neighbours;
    Autopilot& autopilot;
  };
  /// Puts a command into the log.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  Membership(env::Env& env, const state::Store& state, Parts parts, std::string datacenter, std::string self,
             Propose propose);
  ~Membership();
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;

  /// Everything is looked through now, and then as often as this.
  static constexpr Duration kInterval = std::chrono::minutes(1);
  /// How often it is looked whether servers are to vote, or to go.
  static constexpr Duration kServerInterval = std::chrono::seconds(10);
  static constexpr Duration kRetry = std::chrono::seconds(1);

  void begin();
  /// Something has happened to a member.
  void on_member(std::string_view name);

 private:
  void look_at_all();
  void look_soon(Duration pause);
  void look();
  void settle_servers();
  void change(const raft::Change& change);
  void add_unless_foreign(const raft::Change& addition);
  void add_with_level(const raft::Change& addition, unsigned level);
  void record_servers();
  std::optional<raft::Change> pruned_server(const std::vector<KnownServer>& known) const;
  std::optional<raft::Change> promotion();
  std::optional<raft::Change> clean_up();
  void dismiss_removed(const std::vector<KnownServer>& known);

  env::Env& env_;
  const state::Store& state_;
  const Parts parts_;
  const std::string datacenter_, self_;
  const Propose propose_;
  std::set<std::string> due_;  ///< names that are to be looked at
  /// Whether it had the time to hear of all members: else those who are missing may yet come.
  bool knows_all_ = false;
  std::size_t pending_ = 0;    ///< commands on their way
  bool changing_ = false;      ///< a change of the servers is
  std::size_t recording_ = 0;  ///< pending writes of server records
  /// A server without this cluster's ID that was not added.
  struct Deferred {
    Duration until{};
    std::string reason{};  ///< as last logged
  };
  std::map<std::string, Deferred> deferred_;  ///< by server ID
  Duration looked_at_servers_{};
  std::map<std::string, env::BackgroundTask> failed_updates_;  ///< by member
  base::Lifetime lifetime_;
  const std::unique_ptr<env::Timer> all_, timer_, servers_;
};

}  // namespace discovery::server
