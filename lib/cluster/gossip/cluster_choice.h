#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/gossip/consul_pool.h"
#include "lib/cluster/gossip/serf.h"

namespace discovery::gossip {

/// Decides which cluster stands for each datacenter when a pool has servers of several: the agent's own, or
/// else the one with the most live servers. A tie keeps the choice. A cluster that has run beside the chosen
/// one is no rebuild of it, so it must also outnumber that one's failed servers. So must its ancestor, which
/// does not win at all if the agent has followed the recovery.
///
/// A server without an ID belongs to the cluster that lists it as a member. The rest form one cluster. Pure.
class ClusterChoice {
 public:
  /// How the message of admit() ends, also when another agent passes it on.
  static constexpr std::string_view kRemedy =
      "To move a server into the other cluster, stop it, rename its raft directory and start it again with "
      "retry_join set to that cluster";

  /// \name Each returns the members whose status has changed; a server of another cluster shows as failed.
  /// @{
  std::vector<Member> update(const Member& member);
  /// Gossip no longer remembers the member.
  std::vector<Member> forget(std::string_view name);
  /// This agent is a server of that cluster; empty: it has no ID yet.
  std::vector<Member> set_own(const std::string& datacenter, const std::string& cluster);
  /// @}

  /// A live server of another cluster than `chosen`.
  struct Challenger {
    std::string name{}, datacenter{}, chosen{};
  };
  /// Those that are not known to have run beside the chosen cluster, which may have failed unnoticed.
  std::vector<Challenger> challengers() const;
  /// The chosen cluster has had a leader since challengers() returned this one.
  void confirm_rival(const Challenger& challenger);
  /// The chosen cluster has named no leader, or has not answered. It yields to its own recovery then, after
  /// the time for an election if it has answered. Returns changed members.
  std::vector<Member> note_no_leader(const Challenger& challenger, bool answered, Duration now);

  /// Empty: no cluster, or one without an ID.
  std::string chosen(const std::string& datacenter) const;
  /// Refuses `nodes` if they would bring in another cluster than this server's, and nothing of its own.
  /// Changes to live members pass, so that their tags stay current; that includes a record of this server,
  /// which it must refute. kPermissionDenied.
  Status admit(std::span<const Node> nodes) const;
  /// Names a live server of the datacenter that belongs to another cluster; empty if there is none. After a
  /// recovery gossip lists lost servers for a while, so only an agent that knows them to run reports the two
  /// sides.
  std::string conflict(const std::string& datacenter) const;

 private:
  /// A live or failed server.
  struct Record {
    Member member{};
    PoolAgent agent{};
    std::string cluster{};  ///< announced or inferred
    bool foreign = false;
    bool rival = false;                         ///< see confirm_rival()
    std::optional<Duration> unopposed_since{};  ///< see note_no_leader()

    bool alive() const { return member.status == Member::Status::kAlive; }
    Member shown() const;
  };

  std::string infer_cluster(const Record& server) const;
  bool counts(const Record& server) const;
  bool is_replaced(const Record& server) const;
  bool is_left_to_raft(const Record& server) const;
  std::string largest(const std::string& datacenter) const;
  std::vector<Member> choose(const std::string& datacenter);

  std::map<std::string, Record, std::less<>> servers_;  ///< by name
  std::map<std::string, std::string> chosen_;           ///< by datacenter
  std::set<std::string> superseded_;  ///< IDs of clusters that the agent has left for their recovery
  std::string own_datacenter_, own_cluster_;
};

}  // namespace discovery::gossip
