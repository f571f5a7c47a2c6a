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

#include "lib/foundation/logfile/log_file.h"

namespace discovery::audit {

/// Writes lines to a file on a thread of its own. While the file fails it keeps a bounded backlog, counts the
/// lines beyond it, and records that gap once it can write again. Threads: safe. Blocks: only stop().
class Writer {
 public:
  static constexpr std::size_t kMaxBacklogBytes = std::size_t{16} << 20;
  /// Lines within this time are written together.
  static constexpr Duration kBatchDelay = std::chrono::milliseconds(10);
  static constexpr Duration kRetryDelay = std::chrono::milliseconds(250);

  struct Counters {
    std::uint64_t accepted = 0, dropped = 0;
    Status failure{};  ///< of the latest attempt to write
  };
  /// Returns the line that stands for so many lost ones.
  using GapLine = std::function<std::string(std::uint64_t lost)>;

  /// `log` is used until stop() returns. `max_file_bytes` is the file's; 0: any size. Throws what std::thread
  /// does.
  Writer(LogFile file, std::int64_t max_file_bytes, LogSink& log, GapLine gap_line);
  ~Writer() { stop(); }
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  /// `line` ends with a newline.
  void add(std::string_view line);
  /// Counts a line that could not be made.
  void drop();
  /// Tries once more to write the backlog. Later lines are ignored.
  void stop();
  Counters counters() const;

 private:
  void run();
  Status write(std::string& lines);
  void report(const Status& status, std::size_t unwritten_bytes);

  LogFile file_;
  const std::size_t piece_bytes_;
  LogSink& log_;
  const GapLine gap_line_;
  mutable std::mutex mutex_;  ///< guards all below
  std::condition_variable wake_;
  std::string queued_;
  std::size_t taken_bytes_ = 0;  ///< that the thread has taken from `queued_` and not yet written
  std::uint64_t gap_ = 0;        ///< lines that were lost after those in `queued_`
  Counters counters_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace discovery::audit
