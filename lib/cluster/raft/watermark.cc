#include "lib/cluster/raft/watermark.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "lib/foundation/deflate/crc32.h"

namespace discovery::raft {
namespace {

/// The content of the file; numbers are little-endian, as in the log.
struct WatermarkRecord {
  std::uint64_t durable = 0, committed = 0;
  std::uint32_t alone = 0, checksum = 0;

  std::string_view bytes() const { return {reinterpret_cast<const char*>(this), sizeof *this}; }
  std::uint32_t expected_checksum() const {
    return base::crc32(bytes().substr(0, offsetof(WatermarkRecord, checksum)));
  }
};
static_assert(sizeof(WatermarkRecord) == 24);

}  // namespace

WatermarkFile::~WatermarkFile() {
  if (file_) (void)file_->sync();
}

Result<std::optional<Watermark>> WatermarkFile::load() {
  const std::lock_guard lock(mutex_);
  const auto file = files_.open(path_, env::Files::Access::kRead);
  if (file.status().code() == Code::kNotFound) return std::optional<Watermark>();
  if (!file.ok()) return file.status();
  WatermarkRecord record;
  const Result<std::size_t> size = (*file)->read(0, {reinterpret_cast<char*>(&record), sizeof record});
  if (!size.ok()) return size.status();
  if (record.checksum != record.expected_checksum()) return std::optional<Watermark>();
  mark_ = {record.durable, record.committed, record.alone != 0};
  return std::optional(mark_);
}

Status WatermarkFile::set(Watermark mark) {
  const std::lock_guard lock(mutex_);
  return store(mark);
}

Status WatermarkFile::lower(Index durable) {
  const std::lock_guard lock(mutex_);
  return durable < mark_.durable ? store({durable, mark_.committed, mark_.alone}) : Status();
}

void WatermarkFile::raise(const Watermark& mark) {
  const std::lock_guard lock(mutex_);
  (void)store({std::max(mark.durable, mark_.durable), std::max(mark.committed, mark_.committed), mark.alone});
}

Status WatermarkFile::store(Watermark mark) {
  mark.committed = std::min(mark.committed, mark.durable);
  const bool falls = mark.durable < mark_.durable || mark.committed < mark_.committed;
  if (!file_) {
    auto opened = files_.open(path_, env::Files::Access::kWrite);
    if (!opened.ok()) return falls ? opened.status() : Status();
    file_ = *std::move(opened);
  }
  WatermarkRecord record{mark.durable, mark.committed, mark.alone ? 1U : 0U};
  record.checksum = record.expected_checksum();
  Status status = file_->overwrite(0, record.bytes());
  if (falls && status.ok()) status = file_->sync();
  if (falls && !status.ok()) return status;
  mark_ = mark;
  return {};
}

}  // namespace discovery::raft
