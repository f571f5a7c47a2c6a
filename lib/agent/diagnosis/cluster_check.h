#pragma once

/// \file
/// The rules by which an agent judges its datacenter. Pure and thread-safe.

#include <cstddef>
#include <string>
#include <vector>

#include "lib/agent/diagnosis/condition.h"
#include "lib/agent/diagnosis/problem.h"

namespace discovery::diagnosis {

/// An agent that has not left, as gossip describes it. Its texts are untrusted.
struct AgentFacts {
  std::string name{};
  bool alive = true;
  std::string release{};  ///< of discoveryd, "0.3.0"; empty for Consul and earlier releases
  std::string build{};    ///< Consul's version and revision, "1.16.4:1a2b3c4d"
  std::vector<Condition> conditions{};

  bool server = false;
  /// \name Of servers
  /// @{
  bool acls = false, read_replica = false;
  unsigned expect = 0;  ///< its bootstrap_expect
  bool bootstraps_alone = false;
  /// @}
};

struct RaftMember {
  std::string name{};
  bool votes = true, healthy = true;
};

/// The Raft configuration and its health.
struct RaftFacts {
  bool has_leader = true;
  std::vector<RaftMember> members{};
  std::string failure{};  ///< why a client agent could not ask a server
};

struct ClusterFacts {
  std::vector<AgentFacts> agents{};
  RaftFacts raft{};
};

/// A problem is listed for so many nodes; one more entry counts the rest.
inline constexpr std::size_t kMaxNodesPerRule = 20;

/// All problems, the most severe first.
std::vector<Problem> diagnose(const ClusterFacts& cluster, Time now);

}  // namespace discovery::diagnosis
