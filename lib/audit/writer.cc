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

Writer::Writer(LogFile file, std::int64_t max_file_bytes, LogSink& log, NoteLine note_line)
    : file_(std::move(file)),
      piece_bytes_(static_cast<std::size_t>(
          max_file_bytes > 0 ? std::min(max_file_bytes / kPiecesPerFile, kMaxPieceBytes) : kMaxPieceBytes)),
      log_(log),
      note_line_(std::move(note_line)),
      open_budget_(max_file_bytes),
      reserved_budget_(max_file_bytes),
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
  queue(line);
}

void Writer::add_refusal(std::string_view line, acl::Share share) {
  const auto now = std::chrono::steady_clock::now();
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  RefusalBudget& budget = share == acl::Share::kWhole ? reserved_budget_ : open_budget_;
  const bool has_room =
      gap_ == 0 && counters_.failure.ok() && queued_.size() + taken_bytes_ < kMaxBacklogBytes / 4;
  if (has_room && budget.take(line.size(), now.time_since_epoch())) {
    exempt_bytes_ += line.size();
    return queue(line);
  }
  ++counters_.suppressed;
  if (unreported_++ > 0) return;
  const bool continues = now - summary_at_ < kLastSummaryDelay;
  summary_delay_ =
      std::clamp(continues ? 2 * summary_delay_ : Duration(), kFirstSummaryDelay, kLastSummaryDelay);
  summary_at_ = now + summary_delay_;
  wake_.notify_one();
}

void Writer::queue(std::string_view line) {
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

void Writer::stop(std::string last_line) {
  {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(stopping_, true)) last_line_ = std::move(last_line);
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
      const auto has_work = [&] { return stopping_ || !queued_.empty() || gap_ > 0 || !lines.empty(); };
      wake_.wait(lock, [&] { return has_work() || unreported_ > 0; });
      wake_.wait_until(lock, summary_at_, has_work);
      last = wake_.wait_for(lock, lines.empty() ? kBatchDelay : kRetryDelay, [this] { return stopping_; });
      take(lines, last);
      const std::size_t exempt = std::exchange(exempt_bytes_, 0);
      lock.unlock();
      if (file_.follow_path()) lines.insert(0, note_line_(Note::kReopened, 0));
      file_.exempt(exempt);
      const Status status = write(lines);
      begin_file_if_new();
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

/// Appends to `lines` what is queued, and the notes that are due. REQUIRES: the lock.
void Writer::take(std::string& lines, bool last) {
  const bool adds_notes = lines.empty() || last;
  if (lines.empty()) {
    lines.swap(queued_);
  } else {
    lines += std::exchange(queued_, {});
  }
  if (adds_notes && gap_ > 0) {
    lines += note_line_(Note::kGap, gap_);
    gap_ = 0;
  }
  if (adds_notes && unreported_ > 0 && (last || std::chrono::steady_clock::now() >= summary_at_)) {
    const std::string summary = note_line_(Note::kSuppressed, unreported_);
    lines += summary;
    exempt_bytes_ += summary.size();
    unreported_ = 0;
  }
  if (last) lines += last_line_;
  taken_bytes_ = lines.size();
}

void Writer::begin_file_if_new() {
  if (std::exchange(generation_, file_.generation()) == file_.generation()) return;
  const std::lock_guard lock(mutex_);
  open_budget_.begin_file();
  reserved_budget_.begin_file();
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
