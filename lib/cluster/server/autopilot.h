#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/gossip/consul_pool.h"
#include "lib/cluster/gossip/serf.h"
#include "lib/cluster/server/raft_log.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/model/cluster/cluster.h"
#include "lib/model/command.h"

namespace discovery::server {

/// What a server knows of the other agents of its datacenter beside the log, and can ask of them. Threads:
/// the loop's.
class Neighbours {
 public:
  virtual ~Neighbours() = default;

  /// All members of the datacenter's pool that are remembered, this agent among them, by name. Valid until
  /// the next event.
  virtual const std::map<base::Text, gossip::Member, std::less<>>& members() const = 0;
  /// Says to all agents that this server leads: what they have to tell it they tell again.
  virtual void announce_leader() = 0;
  /// Says of a failed member that it has left.
  virtual void force_leave(const std::string& name) = 0;
  /// Asks the server at an RPC address how its log stands.
  virtual void ask_standing(const std::string& address,
                            UniqueFunction<void(Result<model::LogStanding>)> done) = 0;
  /// Asks it who belongs to its cluster: none if it is in none yet.
  virtual void ask_peers(const std::string& address,
                         UniqueFunction<void(Result<std::vector<std::string>>)> done) = 0;
};

/// A server of a datacenter, as gossip knows it.
struct KnownServer {
  gossip::PoolAgent agent{};
  gossip::Member::Status status = gossip::Member::Status::kNone;
  std::string address{};  ///< for other servers
};
/// The servers among the members, by name.
std::vector<KnownServer> known_servers(const Neighbours& neighbours, std::string_view datacenter);

// --- autopilot ---------------------------------------------------------------------------------------------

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

// --- membership --------------------------------------------------------------------------------------------

/// What is to be written so that the catalog says of an agent what gossip does: nothing if it says that
/// already. `member` is null if gossip has forgotten it.
std::optional<model::Command> settle_member(const state::Snapshot& state, std::string_view name,
                                            const gossip::Member* member, const std::string& datacenter);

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
  std::optional<raft::Change> promotion();
  std::optional<raft::Change> clean_up();

  env::Env& env_;
  const state::Store& state_;
  const Parts parts_;
  const std::string datacenter_, self_;
  const Propose propose_;
  std::set<std::string> due_;  ///< names that are to be looked at
  /// Whether it had the time to hear of all members: else those who are missing may yet come.
  bool knows_all_ = false;
  std::size_t pending_ = 0;  ///< commands on their way
  bool changing_ = false;    ///< a change of the servers is
  Duration looked_at_servers_{};
  base::Lifetime lifetime_;
  const std::unique_ptr<env::Timer> all_, timer_, servers_;
};

}  // namespace discovery::server
