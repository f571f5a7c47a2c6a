#pragma once

/// \file
/// Which voters have `agentless.enabled`, as their gossip tags say.

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "lib/cluster/server/server.h"

namespace discovery::agentless {

struct Voter {
  std::string id, name;
  bool leads = false;
  bool follows = false;               ///< it has had recent contact with the leader, and is not the leader
  bool is_healthy = false;            ///< and not leaving
  std::optional<bool> has_setting{};  ///< nothing while gossip does not know it
};

/// In the order of the Raft configuration. Empty for a server without a cluster. Threads: the loop's.
std::vector<Voter> list_voters(server::Server& server);

/// False while the leader or its setting is unknown.
bool leader_lacks_setting(std::span<const Voter> voters);
/// Whether the leader forms a quorum with followers that lack the setting, and no healthy follower has it.
bool is_sole_checker(std::span<const Voter> voters);
/// The IDs of the followers with the setting. Empty unless the followers form a quorum without the leader.
std::vector<std::string> find_successors(std::span<const Voter> voters);

}  // namespace discovery::agentless
