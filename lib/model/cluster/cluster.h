#pragma once

/// \file
/// The servers that agree with each other, as one of them sees it
/// (https://developer.hashicorp.com/consul/api-docs/operator).

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/acl/default_policies.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

/// What a server says of its log.
struct LogStanding {
  std::optional<Duration> last_contact{};  ///< with the leader; nothing: there never was any
  std::uint64_t term = 0;                  ///< of the last entry
  Index index = 0;
  unsigned feature_level = 0;  ///< of the commands that it understands in full; see Feature
  std::optional<acl::DefaultPolicies> defaults{};  ///< only in Status.RaftStats, for client agents
  /// Its state comes from the log or from a leader, not from a snapshot that an older release may have
  /// written.
  bool state_rebuilt = false;
};

/// How far a secondary datacenter has copied the primary's ACLs
/// (https://developer.hashicorp.com/consul/api-docs/acl#check-acl-replication).
struct ReplicationStatus {
  bool enabled = false, running = false;
  std::string source{};
  std::string type{};                                       ///< "policies", or with them "tokens"
  Index policy_index = 0, role_index = 0, token_index = 0;  ///< the primary's
  std::string last_success{}, last_error{};                 ///< RFC 3339; empty: never
  std::string last_error_message{};
};
template <class Archive, codec::Described<ReplicationStatus> R>
void describe(Archive& archive, R& status) {
  archive.field("Enabled", status.enabled);
  archive.field("Running", status.running);
  archive.field("SourceDatacenter", status.source);
  archive.field("ReplicationType", status.type);
  archive.field("ReplicatedIndex", status.policy_index);
  archive.field("ReplicatedRoleIndex", status.role_index);
  archive.field("ReplicatedTokenIndex", status.token_index);
  archive.time("LastSuccess", status.last_success);
  archive.time("LastError", status.last_error);
  archive.field("LastErrorMessage", status.last_error_message);
}

struct ClusterServer {
  std::string id{}, name{}, address{};  ///< the address is that for other servers
  std::string version{};
  std::string raft_version{};  ///< empty: gossip does not know it
  int status = 0;              ///< in the pool: as Member::status; 0: not known there
  bool leads = false, votes = false;
  bool read_replica = false;  ///< it is not to have a vote
  LogStanding log{};
  bool healthy = false;
  std::chrono::system_clock::time_point stable_since{};  ///< since when it is healthy, or is not
  Labels meta{};                                         ///< the node's
};

struct ClusterState {
  std::vector<ClusterServer> servers{};
  std::vector<std::string> voters{};  ///< the ids: the leader first, then who is well, the longest first

  const ClusterServer* leader() const noexcept {
    const auto found =
        std::find_if(servers.begin(), servers.end(), [](const ClusterServer& each) { return each.leads; });
    return found == servers.end() ? nullptr : &*found;
  }
  bool healthy() const noexcept {
    return std::all_of(servers.begin(), servers.end(),
                       [](const ClusterServer& each) { return each.healthy; });
  }
  /// How many voters may fail, and the others still agree.
  std::size_t failure_tolerance() const noexcept {
    const auto well =
        static_cast<std::size_t>(std::count_if(servers.begin(), servers.end(), [](const ClusterServer& each) {
          return each.votes && each.healthy;
        }));
    const std::size_t majority = voters.size() / 2 + 1;
    return well > majority ? well - majority : 0;
  }
};

}  // namespace discovery::model
