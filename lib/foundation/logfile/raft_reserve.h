#pragma once

/// \file
/// The disk space that logs and backups leave to Raft.

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

namespace discovery {

struct RaftReserve {
  std::uint64_t working;  ///< for the next snapshot, a log of that size and a restore
  std::uint64_t growth;
};
/// Pure.
RaftReserve raft_reserve(std::uint64_t disk_bytes, std::uint64_t snapshot_bytes);

/// Tells whether a log may grow. It may use half of the space for growth, which backups leave free, so that
/// backups do not stop it. Threads: one at a time. Blocks: on the disk.
class RaftDisk {
 public:
  /// Everything fits while `directory` does not exist.
  explicit RaftDisk(std::string directory) : directory_(std::move(directory)) {}

  /// Whether `bytes` more in the open `file` leave the reserve, or are on another disk.
  bool has_room(int file, std::uint64_t bytes);

 private:
  std::uint64_t snapshot_bytes();

  std::string directory_;
  std::uint64_t snapshot_bytes_ = 0;
  std::chrono::steady_clock::time_point measure_at_{};
};

}  // namespace discovery
