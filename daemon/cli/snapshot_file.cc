#include "daemon/cli/snapshot_file.h"

#include <cerrno>
#include <fstream>
#include <random>
#include <utility>

#include "lib/cluster/raft/snapshot.h"
#include "lib/cluster/raft/spool.h"
#include "lib/foundation/env/posix.h"

namespace discovery::cli {
namespace {

struct BlockReader {
  static constexpr std::size_t kBlockBytes = std::size_t{64} << 10;

  Result<std::string_view> read() {
    file.read(block.data(), kBlockBytes);
    if (file.bad()) return env::posix_error("cannot read " + path, errno);
    return std::string_view(block.data(), static_cast<std::size_t>(file.gcount()));
  }

  std::string path;
  std::string block = std::string(kBlockBytes, '\0');
  std::ifstream file{path, std::ios::binary};
};

}  // namespace

Result<base::ChunkSource> open_snapshot_file(const std::string& path) {
  const auto reader = std::make_shared<BlockReader>(BlockReader{path});
  if (!reader->file) return env::posix_error("cannot open " + path, errno);
  const Result<std::string_view> head = reader->read();
  if (!head.ok()) return head.status();
  if (head->size() == BlockReader::kBlockBytes) {
    if (const Status status = raft::check_archive_head(*head); !status.ok())
      return Status(status.code(), path + ": " + status.message());
  }
  return base::ChunkSource([reader, first = *head]() mutable -> Result<std::string_view> {
    if (!first.empty()) return std::exchange(first, {});
    return reader->read();
  });
}

/// The random name keeps concurrent downloads apart.
SnapshotDownload::SnapshotDownload(std::string path)
    : path_(std::move(path)),
      temporary_(path_ + "." + std::to_string(std::random_device()()) + ".unverified") {}

SnapshotDownload::~SnapshotDownload() {
  if (file_) (void)files_.remove(temporary_);
}

bool SnapshotDownload::append(std::string_view piece) {
  if (!file_) {
    auto opened = files_.open(temporary_, env::Files::Access::kWrite);
    status_ = opened.status();
    if (opened.ok()) file_ = *std::move(opened);
  }
  if (status_.ok()) status_ = file_->append(piece);
  return status_.ok();
}

Status SnapshotDownload::verify() const {
  if (!file_) return raft::open_archive(std::string_view()).status();
  const auto open = [this] { return base::ByteWindow(raft::read_chunks(*file_, file_->size())); };
  return raft::open_archive({file_->size(), open}).status();
}

Status SnapshotDownload::commit() {
  if (Status status = file_->sync(); !status.ok()) return status;
  return files_.rename(temporary_, path_);
}

}  // namespace discovery::cli
