#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "lib/foundation/env/env.h"

namespace discovery::env {

/// Carries tasks from one event loop to another, in order. The receiver is woken after the sender has run the
/// callbacks that are ready, so that all tasks from them share one wake-up.
class Channel : public std::enable_shared_from_this<Channel> {
 public:
  using Task = UniqueFunction<void()>;
  /// After running tasks for this long, the receiver serves its sockets and timers.
  static constexpr Duration kTimeSlice = std::chrono::microseconds(500);
  /// A sender that still produces tasks after this long wakes the receiver, so that both work in parallel.
  static constexpr Duration kMaxWakeDelay = std::chrono::microseconds(300);

  /// Both exist until close().
  Channel(Env& sender, Env& receiver) : sender_(sender), receiver_(receiver) {}

  /// Threads: any.
  void send(Task task);
  /// Wakes the receiver now, for a sender that is about to block.
  void flush() { post_drain(); }
  /// Destroys queued and later tasks without running them. REQUIRES: no other thread uses the channel.
  void close();

 private:
  void wake_if_deferred();
  void post_drain();
  void drain();

  Env& sender_;
  Env& receiver_;
  bool closed_ = false;
  std::optional<Duration> wake_by_;  // the sender's; set while a wake-up is deferred
  std::vector<Task> batch_;          // the receiver's
  std::size_t next_ = 0;             // in batch_
  std::mutex mutex_;                 // guards what follows
  std::vector<Task> queued_;
  bool scheduled_ = false;
};

}  // namespace discovery::env
