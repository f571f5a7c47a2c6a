#pragma once

/// \file
/// Reads and writes snapshot archives in constant memory. Blocks: all calls.

#include <memory>
#include <string>
#include <string_view>

#include "lib/foundation/base/blob.h"
#include "lib/foundation/env/posix_files.h"

namespace discovery::cli {

/// Opens a file or pipe. Fails if it is large and does not start like an archive.
Result<base::ChunkSource> open_snapshot_file(const std::string& path);

/// An archive being downloaded. The file at its path is replaced only by commit().
class SnapshotDownload {
 public:
  explicit SnapshotDownload(std::string path);
  ~SnapshotDownload();
  SnapshotDownload(const SnapshotDownload&) = delete;
  SnapshotDownload& operator=(const SnapshotDownload&) = delete;

  /// False after a failure, which status() returns.
  bool append(std::string_view piece);
  const Status& status() const noexcept { return status_; }
  /// Errors: as raft::open_archive().
  Status verify() const;
  /// REQUIRES: verify() has succeeded.
  Status commit();

 private:
  const std::string path_, temporary_;
  env::PosixFiles files_;
  std::unique_ptr<env::File> file_;
  Status status_;
};

}  // namespace discovery::cli
