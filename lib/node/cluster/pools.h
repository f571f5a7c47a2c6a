#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/agent/cloud/joiner.h"
#include "lib/agent/diagnosis/condition.h"
#include "lib/agent/local/config.h"
#include "lib/agent/local/own_requests.h"
#include "lib/cluster/gossip/cluster_choice.h"
#include "lib/cluster/gossip/consul_pool.h"
#include "lib/cluster/gossip/pool.h"
#include "lib/cluster/gossip/retry_join.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/agent/agent_control.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/backend.h"

namespace discovery::node {

/// An agent's part in its pools: that of its datacenter, and that of the servers of all datacenters.
///
/// A pool must not look like a cluster. An agent that is none's member (Parts::member) keeps Consul's agents
/// of the same datacenter out: who joins them is told so, and they hear nothing of this one. Serf's own
/// members and servers of other datacenters are welcome.
///
/// Threads: the loop's. Blocks: only start(), which reads small files.
class Pools {
 public:
  using PoolKind = gossip::PoolKind;
  struct Parts {
    env::Env& env;
    const agent::Config& config;  ///< the running one
    const agent::AgentIdentity& identity;
    agent::OwnRequests backend;  ///< is told where this node is in the network
    metrics::Registry& metrics;
    /// A user event has come, from this node or another: each comes once.
    std::function<void(const gossip::UserEventMessage&)> hear;
    /// It was told to join somebody, and cannot, however often it tries. Null: it goes on alone.
    std::function<void(Status)> join_failed{};
    /// Something has happened to a member of a pool; a server of another cluster shows as failed. Null: this
    /// agent's server is alone.
    std::function<void(PoolKind, const gossip::Member&)> member{};
    /// Whether the agent has lost its datacenter's servers; `retry_join` is repeated while it has.
    std::function<bool()> lacks_servers{};
  };

  explicit Pools(Parts parts);
  Pools(const Pools&) = delete;
  Pools& operator=(const Pools&) = delete;

  /// Opens the ports, and begins to join others. kInvalidArgument (a key), kUnavailable (an address is in
  /// use), kPermissionDenied.
  Status start();

  /// \name What model::AgentControl says of them
  /// @{
  Async<Unit> join(std::string address, bool wan);
  Status force_leave(const std::string& node, bool prune, bool wan);
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order);
  const model::Coordinate& coordinate() const { return lan_.pool->serf().coordinate(); }
  std::vector<model::DatacenterPlaces> datacenters() const;
  /// Leaves both; `done` is called then, and not if this goes first.
  void leave(UniqueFunction<void()> done);
  /// @}

  /// All datacenters: this one, then the others by the median of the round trips to their servers.
  std::vector<std::string> nearest_datacenters() const;
  /// Whether it is among those, or has a server that is remembered from before a restart.
  bool knows_datacenter(const std::string& datacenter) const;
  /// By name; none of a pool that it is not in.
  std::vector<model::Member> members(bool wan) const;
  /// Those of the datacenter, as gossip has them. Valid until the next event.
  const std::map<base::Text, gossip::Member, std::less<>>& lan_members() const {
    return lan_.pool->serf().members();
  }
  /// How many members of its datacenter's pool are alive; of one role, if that is not empty.
  std::size_t members_alive(std::string_view role = {}) const;
  /// Tells the datacenter what is wrong with this agent, in the tag kConditionsTag. Sends nothing if the tag
  /// stays the same or the agent is leaving. REQUIRES: start().
  void announce(const std::vector<diagnosis::Condition>& conditions);
  /// members() omits this tag, because reading it takes operator:read.
  static constexpr std::string_view kConditionsTag = "doctor";
  /// Announces this server's cluster ID and its members' node IDs, and keeps servers of other clusters out.
  /// Also before start().
  void set_cluster(const std::string& id, std::vector<std::string> members);
  /// The ID of the cluster that this agent takes for its datacenter's; empty: it knows none.
  std::string cluster() const { return lan_.clusters.chosen(parts_.config.datacenter); }
  /// Describes a server of another cluster that is in the LAN pool or was recently kept out; otherwise empty.
  std::string cluster_conflict() const;
  /// Calls `done` once the first attempt of `retry_join` has ended. REQUIRES: start(), and `retry_join` is
  /// set.
  void after_first_join(UniqueFunction<void()> done);
  /// Fires a user event in the datacenter's pool. kInvalidArgument with Serf's text.
  Status fire(std::string name, std::string payload);
  /// The datacenter's pool; null before start().
  const gossip::Pool* lan_pool() const noexcept { return lan_.pool.get(); }
  /// Why the LAN pool is not joined: a failed provider lookup, or Pool::join_failure(). REQUIRES: start().
  Status join_failure() const;
  bool encrypted() const { return !lan_.pool->keyring().empty(); }
  /// The key that it speaks with there. REQUIRES: encrypted().
  const std::string& primary_key() const { return lan_.pool->keyring().keys().front(); }
  /// The groups "serf_lan" and "serf_wan" of the agent's inner state.
  void add_stats(model::AgentStats& stats) const;

  /// How often the state is told of this node's place: so many members a second do it.
  static constexpr int kPlacesPerSecond = 64;
  static constexpr Duration kPlaceInterval = std::chrono::seconds(15);

 private:
  /// One of the two.
  struct Part {
    PoolKind kind;
    std::unique_ptr<gossip::Pool> pool{};  ///< null: it is not in it
    std::unique_ptr<cloud::Joiner> joiner{};
    std::unique_ptr<gossip::RetryJoin> joining{};
    std::unique_ptr<env::Timer> rejoining{};
    bool left = false;
    gossip::ClusterChoice clusters{};
    Status last_join{};  ///< of `retry_join`
  };
  struct KeyChange {
    std::vector<model::KeyringReport> reports{};
    std::size_t pending = 0;
    Async<std::vector<model::KeyringReport>>::Callback done{};
  };

  Part& part(bool wan) { return wan ? wan_ : lan_; }
  Status open(Part& part);
  void join_at_start(Part& part);
  void end_join_attempt(Part& part, const Status& result);
  /// Whether the pool lacks the servers that `retry_join` looks for.
  bool is_lost(const Part& part) const;
  Status missed_join(const Part& part) const;
  void note_refusal(const Status& status);
  void update_tags(Part& part, const std::function<base::Labels(base::Labels)>& change);
  void report_members(const Part& part, const std::vector<gossip::Member>& members);
  void check_challengers_in(Duration pause);
  void check_challenger(Part& part, const gossip::ClusterChoice::Challenger& challenger);
  void schedule_rejoin(Part& part);
  bool knows_other_datacenter() const;
  void give_up(const Status& why);
  void take(Part& part, const gossip::SerfEvent& event);
  void count(std::string_view what);
  void take_report(Part& part, const gossip::KeyReport& report);
  void finish_leaving();
  void begin_change(const model::KeyOrder& order, const std::shared_ptr<KeyChange>& change);
  void flood_in(Duration pause);
  void tell_place_later();
  void tell_place();

  const Parts parts_;
  env::BackgroundTask coordinate_task_{parts_.env, "sync", "the node's coordinate"};
  env::BackgroundTask wan_join_task_{parts_.env, "join", [this] { return missed_join(wan_); }};
  env::BackgroundTask lan_join_task_{parts_.env, "join", [this] { return missed_join(lan_); }};
  Part lan_{PoolKind::kLan}, wan_{PoolKind::kWan};
  std::vector<UniqueFunction<void()>> leaving_;
  /// By the pool and its query; with the number of its report.
  std::map<std::pair<PoolKind, std::uint64_t>, std::pair<std::shared_ptr<KeyChange>, std::size_t>> changes_;
  std::unique_ptr<env::Timer> place_timer_, flood_timer_, challenger_timer_;
  std::optional<model::Coordinate> told_place_;
  std::string own_cluster_, logged_cluster_;
  std::vector<std::string> own_members_;
  std::string refusal_;  ///< the latest between clusters, by either side
  Duration refusal_expires_{};
  bool tried_join_ = false;
  UniqueFunction<void()> after_first_join_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
