#pragma once

#include <array>
#include <condition_variable>
#include <cstddef>
#include <future>
#include <mutex>
#include <system_error>

#include <absl/cleanup/cleanup.h>

#include "lib/foundation/base/signal_mask.h"

namespace discovery::base {

/// Reads on another thread while what was read before is used. Where there is no thread to be had, or
/// none is worth it, it reads on demand: what comes of it is the same.
/// `Reader` has `bool next(Rows&)`, which is false at the end, and outlives this. Threads: one.
template <class Reader, class Rows>
class ReadAhead {
 public:
  ReadAhead(Reader& reader, bool worth_a_thread) : reader_(reader) {
    if (!worth_a_thread) return;
    try {
      const SignalsBlocked blocked;
      reading_ = std::async(std::launch::async, [this] { read(); });
    } catch (const std::system_error&) {  // no more threads for this process or user
    }
  }
  ~ReadAhead() { end(); }
  ReadAhead(const ReadAhead&) = delete;
  ReadAhead& operator=(const ReadAhead&) = delete;

  /// As Reader::next(), and throws what that does.
  bool next(Rows& rows) {
    if (!reading_.valid()) return reader_.next(rows);
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return taken_ < read_ || ended_; });
    if (taken_ == read_) return reading_.get(), false;
    rows.swap(ring_[taken_++ % ring_.size()]);
    changed_.notify_one();
    return true;
  }

 private:
  void read() {
    const absl::Cleanup ends = [this] { end(); };
    for (Rows rows; reader_.next(rows); changed_.notify_one()) {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return read_ - taken_ < ring_.size() || ended_; });
      if (ended_) return;
      rows.swap(ring_[read_++ % ring_.size()]);
    }
  }
  void end() {
    const std::lock_guard lock(mutex_);
    ended_ = true;
    changed_.notify_one();
  }

  Reader& reader_;
  std::mutex mutex_;  ///< guards the ring, its counts and its end
  std::condition_variable changed_;
  std::array<Rows, 16> ring_;
  std::size_t read_ = 0, taken_ = 0;
  bool ended_ = false;
  std::future<void> reading_;  ///< last: its end waits for the thread
};

}  // namespace discovery::base
