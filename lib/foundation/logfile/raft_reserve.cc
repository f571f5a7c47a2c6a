#include "lib/foundation/logfile/raft_reserve.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

namespace discovery {

RaftReserve raft_reserve(std::uint64_t disk_bytes, std::uint64_t snapshot_bytes) {
  constexpr std::uint64_t kMinGrowth = std::uint64_t{32} << 20, kMaxGrowth = std::uint64_t{1} << 30;
  return {3 * snapshot_bytes, std::min({kMinGrowth + 10 * snapshot_bytes, disk_bytes / 4, kMaxGrowth})};
}

bool RaftDisk::has_room(int file, std::uint64_t bytes) {
  struct stat raft {};
  struct stat log {};
  struct statvfs disk {};
  if (directory_.empty() || ::stat(directory_.c_str(), &raft) != 0 || ::fstat(file, &log) != 0) return true;
  if (!S_ISREG(log.st_mode) || log.st_dev != raft.st_dev || ::fstatvfs(file, &disk) != 0 ||
      disk.f_blocks == 0)
    return true;
  const RaftReserve reserve = raft_reserve(disk.f_blocks * disk.f_frsize, snapshot_bytes());
  return disk.f_bavail * disk.f_frsize >= bytes + reserve.working + reserve.growth / 2;
}

/// Of the largest one.
std::uint64_t RaftDisk::snapshot_bytes() {
  const auto now = std::chrono::steady_clock::now();
  if (now < measure_at_) return snapshot_bytes_;
  measure_at_ = now + std::chrono::seconds(5);
  snapshot_bytes_ = 0;
  std::error_code failed, is_no_file;
  for (std::filesystem::recursive_directory_iterator one(directory_ + "/snapshots", failed), end;
       !failed && one != end; one.increment(failed)) {
    const std::uint64_t size = one->file_size(is_no_file);
    if (!is_no_file) snapshot_bytes_ = std::max(snapshot_bytes_, size);
  }
  return snapshot_bytes_;
}

}  // namespace discovery
