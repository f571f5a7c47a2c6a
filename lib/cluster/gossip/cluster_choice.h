#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/gossip/serf.h"

namespace discovery::gossip {

/// Decides which cluster stands for each datacenter when a pool has servers of several: the agent's own, or
/// else the one with the most live servers. A tie keeps the choice. Servers without an
/// ID always count. Pure.
class ClusterChoice {
 public:
  /// How the message of admit() ends, also when another agent passes it on.
  static constexpr std::string_view kRemedy =
      "To move a server into the other cluster, stop it, rename its raft directory and start it again with "
      "retry_join set to that cluster";

  /// \name Each returns the members whose status has changed; a server of another cluster shows as failed.
  /// @{
  std::vector<Member> update(const Member& member);
  /// This agent is a server of that cluster.
  std::vector<Member> set_own(const std::string& datacenter, const std::string& cluster);
  /// @}

  /// Empty: no server of the datacenter has had an ID.
  std::string chosen(const std::string& datacenter) const;
  /// Refuses `nodes` if they would bring in another cluster than this server's, and nothing of its own.
  /// Changes to live members pass, so that their tags stay current; that includes a record of this server,
  /// which it must refute. kPermissionDenied.
  Status admit(std::span<const Node> nodes) const;
  /// Names a live server of the datacenter that belongs to another cluster; empty if there is none.
  std::string conflict(const std::string& datacenter) const;

 private:
  struct LiveServer {
    Member member{};
    std::string datacenter{}, cluster{};
  };

  bool is_foreign(const LiveServer& server) const;
  Member shown(const LiveServer& server) const;
  std::vector<Member> choose(const std::string& datacenter);

  std::map<std::string, LiveServer, std::less<>> servers_;  ///< by name
  std::map<std::string, std::string> chosen_;               ///< by datacenter
  std::string own_datacenter_, own_cluster_;
};

}  // namespace discovery::gossip
