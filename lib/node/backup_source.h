#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <discovery/async.h>

#include "lib/agent/local/config.h"
#include "lib/model/agent/agent_control.h"

namespace discovery::node {

class Role;

/// The file system of `snapshot_dir`.
struct BackupDisk {
  std::uint64_t free_bytes = 0, total_bytes = 0;
  bool holds_raft = false;
};

/// What scheduled backups need from their agent. Threads: the loop's, except where stated.
struct BackupSource {
  std::string node_id;
  /// Empty on a client agent, and while the cluster has no ID.
  std::function<std::string()> cluster_id;
  /// As Server::save_state(). kNotLeader: it cannot confirm that its state is current.
  std::function<Async<model::SavedState>(bool stale)> save_state;
  /// How often a snapshot has replaced this server's state.
  std::function<Async<std::uint64_t>()> restores;
  /// Nothing for a bucket, or if the system does not tell. Threads: any. Blocks.
  std::function<std::optional<BackupDisk>()> disk;
};

/// `role` outlives the result.
BackupSource make_backup_source(Role& role, const agent::Config& config, std::string node_id);

}  // namespace discovery::node
