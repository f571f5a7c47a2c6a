#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/gossip/consul_pool.h"
#include "lib/cluster/gossip/serf.h"
#include "lib/model/cluster/cluster.h"

namespace discovery::server {

/// What a server knows of the other agents of its datacenter beside the log, and can ask of them. Threads:
/// the loop's.
class Neighbours {
 public:
  virtual ~Neighbours() = default;

  /// All members of the datacenter's pool that are remembered, this agent among them, by name. Valid until
  /// the next event.
  virtual const std::map<base::Text, gossip::Member, std::less<>>& members() const = 0;
  /// The ID of this server's cluster; empty: it has none yet.
  virtual std::string cluster_id() const = 0;
  /// Says to all agents that this server leads: what they have to tell it they tell again.
  virtual void announce_leader() = 0;
  /// Says of a failed member that it has left.
  virtual void force_leave(const std::string& name) = 0;
  /// Whether a member of the Raft configuration has left or was forced to, even if gossip has pruned it.
  virtual bool has_left(const std::string& id) const = 0;
  /// Asks the leader to transfer leadership to this server.
  virtual void request_leadership(UniqueFunction<void(Status)> done) = 0;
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
/// Whether `server` belongs to another cluster than this server.
bool is_foreign(const Neighbours& neighbours, const gossip::PoolAgent& server);
/// The servers among the members, by name, without those of other clusters.
std::vector<KnownServer> known_servers(const Neighbours& neighbours, std::string_view datacenter);

}  // namespace discovery::server
