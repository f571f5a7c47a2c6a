#pragma once

/// \file
/// How the servers look after each other
/// (https://developer.hashicorp.com/consul/api-docs/operator/autopilot).

#include <chrono>
#include <cstdint>
#include <string>

#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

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

}  // namespace discovery::model
