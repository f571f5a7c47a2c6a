#include "lib/audit/writer.h"

#include <algorithm>
#include <new>
#include <utility>

#include "lib/foundation/base/signal_mask.h"

namespace discovery::audit {
namespace {

/// The file is rotated only between pieces.
constexpr std::int64_t kMaxPieceBytes = std::int64_t{256} << 10;
constexpr std::int64_t kPiecesPerFile = 16;

}  // namespace

Writer::Writer(LogFile file, std::int64_t max_file_bytes, LogSink& log, GapLine gap_line)
    : file_(std::move(file)),
      piece_bytes_(static_cast<std::size_t>(
          max_file_bytes > 0 ? std::min(max_file_bytes / kPiecesPerFile, kMaxPieceBytes) : kMaxPieceBytes)),
      log_(log),
      gap_line_(std::move(gap_line)),
      thread_(base::spawn_thread([this] { run(); })) {}

void Writer::add(std::string_view line) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  // A gap stays in one piece, so that its line is in the right place.
  if (gap_ > 0 || queued_.size() + taken_bytes_ >= kMaxBacklogBytes) {
    ++gap_;
    ++counters_.dropped;
    return;
  }
  if (queued_.empty()) wake_.notify_one();
  queued_ += line;
  ++counters_.accepted;
}

void Writer::drop() {
  const std::lock_guard lock(mutex_);
  ++gap_;
  ++counters_.dropped;
  wake_.notify_one();
}

void Writer::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

Writer::Counters Writer::counters() const {
  const std::lock_guard lock(mutex_);
  return counters_;
}

void Writer::run() {
  std::string lines;
  for (bool last = false; !last;) {
    try {
      std::unique_lock lock(mutex_);
      wake_.wait(lock, [&] { return stopping_ || !queued_.empty() || gap_ > 0 || !lines.empty(); });
      last = wake_.wait_for(lock, lines.empty() ? kBatchDelay : kRetryDelay, [this] { return stopping_; });
      const bool is_behind = !lines.empty();
      if (is_behind) lines += std::exchange(queued_, {});
      if (!is_behind) lines.swap(queued_);
      if (gap_ > 0 && (!is_behind || last)) {
        lines += gap_line_(gap_);
        gap_ = 0;
      }
      taken_bytes_ = lines.size();
      lock.unlock();
      const Status status = write(lines);
      report(status, lines.size());
    } catch (const std::bad_alloc&) {  // the lines are still there, and are tried again
    }
  }
  if (!lines.empty()) {
    log_.write(Level::kError, "audit",
               std::to_string(std::count(lines.begin(), lines.end(), '\n')) +
                   " lines of the audit log are lost, because the agent stops");
  }
}

/// Removes what it has written from `lines`.
Status Writer::write(std::string& lines) {
  std::size_t done = 0;
  Status status;
  while (done < lines.size() && status.ok()) {
    const std::size_t end = lines.find('\n', std::min(done + piece_bytes_, lines.size() - 1)) + 1;
    std::string_view piece = std::string_view(lines).substr(done, end - done);
    status = file_.append(piece);
    done = end - piece.size();
  }
  lines.erase(0, done);
  if (lines.empty() && lines.capacity() > 4 * kMaxPieceBytes) lines.shrink_to_fit();
  return status;
}

void Writer::report(const Status& status, std::size_t unwritten_bytes) {
  std::unique_lock lock(mutex_);
  taken_bytes_ = unwritten_bytes;
  const bool was_ok = std::exchange(counters_.failure, status).ok();
  lock.unlock();
  if (was_ok && !status.ok())
    log_.write(Level::kError, "audit",
               status.message() + "; requests continue, and their lines wait in memory");
  if (!was_ok && status.ok()) log_.write(Level::kInfo, "audit", "the audit log is being written again");
}

}  // namespace discovery::audit
