#pragma once

/// \file
/// The members and the leader of a datacenter; see Agent::watch_cluster().

#include <cstdint>
#include <string>
#include <vector>

#include <discovery/export.h>

namespace discovery::inline v0 {

/// A member's state in the gossip pool.
enum class MemberStatus : std::uint8_t { kAlive, kLeaving, kLeft, kFailed };

/// An agent of the datacenter.
struct ClusterMember {
  std::string node{};
  std::string address{};
  std::uint16_t gossip_port = 0;
  MemberStatus status = MemberStatus::kAlive;
  bool server = false;

  friend bool operator==(const ClusterMember&, const ClusterMember&) = default;
};

/// The datacenter as one agent sees it.
struct ClusterView {
  /// The Raft leader's node name, or its address if it is not among `members`. Empty: none is known. For work
  /// that only one process may do, use LeaderElection instead.
  std::string leader{};
  std::vector<ClusterMember> members{};  ///< sorted by node name

  friend bool operator==(const ClusterView&, const ClusterView&) = default;
};

}  // namespace discovery::inline v0
