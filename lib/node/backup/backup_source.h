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
  /// Null on a client agent. Returns an empty ID while the cluster has none.
  std::function<std::string()> cluster_id;
  /// As Server::save_state(). kNotLeader: it cannot confirm that its state is current.
  std::function<Async<model::SavedState>(bool stale)> save_state;
  /// How often a snapshot has replaced this server's state.
  std::function<Async<std::uint64_t>()> restores;
  /// Nothing for a bucket, or if the system does not tell. Threads: any. Blocks.
  std::function<std::optional<BackupDisk>()> disk;
  /// The index after which the Raft log begins. A restore moves it beyond all earlier states. 0 without a
  /// log.
  std::function<Index()> log_base;
};

/// `role` outlives the result.
BackupSource make_backup_source(Role& role, const agent::Config& config, std::string node_id);

}  // namespace discovery::node
