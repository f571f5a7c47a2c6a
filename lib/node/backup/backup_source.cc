#include "lib/node/backup/backup_source.h"

#include <sys/stat.h>

#include <utility>

#include "lib/cluster/server/log/raft_log.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/base/and_then.h"
#include "lib/node/cluster/role.h"
#include "lib/node/telemetry/host_facts.h"

namespace discovery::node {
namespace {

std::optional<BackupDisk> measure_backup_disk(const std::string& directory,
                                              const std::string& raft_directory) {
  const std::optional<diagnosis::DiskSpace> space = disk_space(directory);
  if (!space || space->total_bytes == 0) return std::nullopt;
  struct stat backups {};
  struct stat log {};
  const bool shared = ::stat(directory.c_str(), &backups) == 0 && ::stat(raft_directory.c_str(), &log) == 0 &&
                      backups.st_dev == log.st_dev;
  return BackupDisk{space->free_bytes, space->total_bytes, shared};
}

}  // namespace

BackupSource make_backup_source(Role& role, const agent::Config& config, std::string node_id) {
  server::Server* const server = role.components().server;
  const auto restores = [server]() -> Async<std::uint64_t> {
    if (server == nullptr) return std::uint64_t{0};
    return base::and_then<std::uint64_t>(
        server->ask_itself(model::GetLeader{}),
        [](const model::Answer& answer) -> Async<std::uint64_t> { return answer.meta.epoch; });
  };
  std::function<std::string()> cluster_id;
  if (server != nullptr) cluster_id = [server] { return server->log().cluster_id().value_or(""); };
  const auto log_base = [server] {
    const auto* const log =
        server != nullptr ? dynamic_cast<const server::RaftLog*>(&server->log()) : nullptr;
    return log != nullptr ? log->node().core().log().base().index : 0;
  };
  return {.node_id = std::move(node_id),
          .cluster_id = std::move(cluster_id),
          .save_state = [&role](bool stale) { return role.save_state(stale); },
          .restores = restores,
          .disk = std::bind_front(measure_backup_disk, config.snapshot_dir, config.data_dir + "/raft"),
          .log_base = log_base};
}

}  // namespace discovery::node
