#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

#include <discovery/env.h>
#include <discovery/status.h>

#include "lib/audit/refusal_budget.h"
#include "lib/foundation/logfile/log_file.h"
#include "lib/model/acl/share.h"

namespace discovery::audit {

/// Writes lines to a file on a thread of its own. While the file fails it keeps a bounded backlog, counts the
/// lines beyond it, and records that gap once it can write again. Threads: safe. Blocks: only stop().
class Writer {
 public:
  static constexpr std::size_t kMaxBacklogBytes = std::size_t{16} << 20;
  /// Lines within this time are written together.
  static constexpr Duration kBatchDelay = std::chrono::milliseconds(10);
  static constexpr Duration kRetryDelay = std::chrono::milliseconds(250);

  /// Suppressed refusals are reported after the first of these. The delay doubles while they continue.
  static constexpr Duration kFirstSummaryDelay = std::chrono::seconds(1),
                            kLastSummaryDelay = std::chrono::minutes(10);

  struct Counters {
    std::uint64_t accepted = 0, dropped = 0;
    Status failure{};              ///< of the latest attempt to write
    std::uint64_t suppressed = 0;  ///< refusals beyond their budget
  };
  enum class Note : std::uint8_t { kGap, kSuppressed, kReopened };
  /// Returns a line about the log itself, which stands for so many others.
  using NoteLine = std::function<std::string(Note note, std::uint64_t lines)>;

  /// `log` is used until stop() returns. `max_file_bytes` is the file's; 0: any size. Throws what std::thread
  /// does.
  Writer(LogFile file, std::int64_t max_file_bytes, LogSink& log, NoteLine note_line);
  ~Writer() { stop(); }
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  /// `line` ends with a newline.
  void add(std::string_view line);
  /// The same for a request that had no effect. Its line does not count toward the size at which the file
  /// rotates. It is only counted if the budget of its share is spent, or the file fails.
  void add_refusal(std::string_view line, acl::Share share);
  /// Counts a line that could not be made.
  void drop();
  /// Tries once more to write the backlog, and then `last_line`. Later lines are ignored.
  void stop(std::string last_line = {});
  Counters counters() const;

 private:
  void run();
  void queue(std::string_view line);
  void take(std::string& lines, bool last);
  void begin_file_if_new();
  Status write(std::string& lines);
  void report(const Status& status, std::size_t unwritten_bytes);

  LogFile file_;
  std::uint64_t generation_ = 0;  ///< of the file that the budgets are for
  const std::size_t piece_bytes_;
  LogSink& log_;
  const NoteLine note_line_;
  mutable std::mutex mutex_;  ///< guards all below
  std::condition_variable wake_;
  std::string queued_;
  std::size_t taken_bytes_ = 0;  ///< that the thread has taken from `queued_` and not yet written
  std::uint64_t gap_ = 0;        ///< lines that were lost after those in `queued_`
  RefusalBudget open_budget_, reserved_budget_;
  std::size_t exempt_bytes_ = 0;  ///< of refusals in `queued_`
  std::uint64_t unreported_ = 0;  ///< suppressed refusals
  std::chrono::steady_clock::time_point summary_at_{};
  Duration summary_delay_{};
  std::string last_line_;
  Counters counters_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace discovery::audit
