#pragma once

/// \file
/// What an agent has learned about stored backups by reading them. Pure.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/foundation/base/gunzip_stream.h"
#include "lib/foundation/base/snapshot_tar.h"

namespace discovery::node {

struct BackupFacts {
  /// The ID of the cluster that saved it, or of the node if the cluster had none. Empty: it cannot be told.
  std::string origin{};
  std::uint64_t bytes = 0;
  std::uint64_t kept_until = 0;  ///< Unix time before which it is exempt from the retention
  std::uint64_t raft_index = 0;  ///< of its state; known only after a read
};

/// By name. It is a cache: a missing entry costs one more read of that archive.
using BackupIndex = std::map<std::string, BackupFacts>;

std::string format_backup_index(const std::string& target, const BackupIndex& index);
/// Empty if `text` is damaged or describes another target.
BackupIndex parse_backup_index(const std::string& target, std::string_view text);

/// Verifies an archive that arrives in pieces and finds its origin, in constant memory.
class BackupInspector {
 public:
  /// `facts` outlives it, and is complete after the last piece.
  explicit BackupInspector(BackupFacts& facts) : facts_(facts) { facts_ = {}; }

  /// kDataLoss: the archive is damaged. Other errors prove nothing.
  Status add(std::string_view piece, bool last);

 private:
  Status finish();

  BackupFacts& facts_;
  base::GunzipStream gzip_;
  base::SnapshotTar tar_{0, /*checks_sums=*/true};
  std::string state_piece_;
};

}  // namespace discovery::node
