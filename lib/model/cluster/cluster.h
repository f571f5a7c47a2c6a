#pragma once

/// \file
/// The servers that agree with each other, as one of them sees it
/// (https://developer.hashicorp.com/consul/api-docs/operator).

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"
#include "lib/model/forward.h"

namespace discovery::model {

/// What a server says of its log.
struct LogStanding {
  std::optional<Duration> last_contact{};  ///< with the leader; nothing: there never was any
  std::uint64_t term = 0;                  ///< of the last entry
  Index index = 0;
  unsigned feature_level = 0;  ///< of the commands that it understands in full; see feature_level_of()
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

// --- autopilot ---------------------------------------------------------------------------------------------
// How the servers look after each other
// (https://developer.hashicorp.com/consul/api-docs/operator/autopilot).

/// What operators may set. A cluster that nobody told anything has these values.
struct AutopilotConfig {
  bool cleanup_dead_servers = true;  ///< a server that has failed goes when another one takes its place
  Duration last_contact_threshold = std::chrono::milliseconds(200);  ///< without its leader: unhealthy
  std::uint64_t max_trailing_logs = 250;  ///< so many entries behind its leader: unhealthy
  std::uint64_t min_quorum = 0;           ///< no server is taken away that leaves fewer
  Duration server_stabilization_time = std::chrono::seconds(10);  ///< healthy for so long: may vote
  std::string redundancy_zone_tag;
  bool disable_upgrade_migration = false;
  std::string upgrade_version_tag;
  RaftIndexes index;
};

template <class Archive, codec::Described<AutopilotConfig> R>
void describe(Archive& archive, R& config) {
  archive.field("CleanupDeadServers", config.cleanup_dead_servers);
  archive.duration("LastContactThreshold", config.last_contact_threshold);
  archive.field("MaxTrailingLogs", config.max_trailing_logs);
  archive.field("MinQuorum", config.min_quorum);
  archive.duration("ServerStabilizationTime", config.server_stabilization_time);
  archive.field("RedundancyZoneTag", config.redundancy_zone_tag);
  archive.field("DisableUpgradeMigration", config.disable_upgrade_migration);
  archive.field("UpgradeVersionTag", config.upgrade_version_tag);
  archive.field("CreateIndex", config.index.create);
  archive.field("ModifyIndex", config.index.modify);
}

// --- federation --------------------------------------------------------------------------------------------
// What datacenters say of how they are reached: through their mesh gateways
// (https://developer.hashicorp.com/consul/docs/connect/gateways/mesh-gateway/wan-federation-via-mesh-gateways).

/// One datacenter's word.
struct FederationState {
  std::string datacenter;
  std::vector<CheckServiceNode> mesh_gateways;
  std::string updated_at;          ///< RFC 3339, UTC
  Index primary_modify_index = 0;  ///< where it was changed last in the datacenter that leads all others
  RaftIndexes index;
};

/// A gateway that is read; what is written goes by the list beside the record.
template <class Archive>
void describe(Archive& archive, CheckServiceNode& row) {
  archive.field("Node", row.node);
  archive.field("Service", row.service);
  archive.field("Checks", row.checks);
}

template <class Archive, codec::Described<FederationState> R>
void describe(Archive& archive, R& state) {
  archive.field("Datacenter", state.datacenter);
  archive.field("MeshGateways", state.mesh_gateways, {.omit_empty = true});
  archive.time("UpdatedAt", state.updated_at);
  archive.field("PrimaryModifyIndex", state.primary_modify_index);
  archive.field("CreateIndex", state.index.create);
  archive.field("ModifyIndex", state.index.modify);
}

// --- chronicle ---------------------------------------------------------------------------------------------

/// When things happened, as one server has seen it: the state itself has no clock. Kept in memory, bounded,
/// and only of what changed, so there may be nothing about something that has long been as it is.
///
/// Threads: safe. Blocks: never.
class Chronicle {
 public:
  using Time = std::chrono::system_clock::time_point;

  /// One change of a check's state.
  struct Change {
    Time at;
    Text from;  ///< empty: it was registered
    Text to;
    std::string output;  ///< its beginning
  };

  virtual ~Chronicle() = default;

  /// The latest changes of a check, the oldest first.
  virtual std::vector<Change> changes(std::string_view node, std::string_view check_id) const = 0;
  /// Since when a check is in its state.
  virtual std::optional<Time> changed_at(std::string_view node, std::string_view check_id) const = 0;
  /// When a session began.
  virtual std::optional<Time> began_at(const Text& session_id) const = 0;
  /// Since when a key has been held by its session.
  virtual std::optional<Time> locked_at(std::string_view key) const = 0;
};

}  // namespace discovery::model
