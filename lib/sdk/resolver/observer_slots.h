#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <list>
#include <mutex>

#include "lib/sdk/resolver/timer_threads.h"

namespace discovery::resolver {

/// Limits the threads that a blocking observer can hold, so that calls and timers keep the others.
/// Threads: safe.
class ObserverSlots {
 public:
  using Steady = std::chrono::steady_clock;
  static constexpr std::size_t kSlots = kMaxTimerThreads * 3 / 4;

  /// `threads` must outlive this.
  explicit ObserverSlots(TimerClock& threads) : threads_(threads) {}

  /// Takes a slot for a call that has waited since `since`. False if none becomes free soon.
  bool enter(Steady::time_point since);
  void leave() noexcept;
  /// Runs `task` on a thread once a slot is free. It must keep this object alive, and must not throw.
  void run_later(std::function<void()> task);

 private:
  void start(const std::function<void()>& task) noexcept;

  TimerClock& threads_;
  std::mutex mutex_;  ///< guards all below
  std::condition_variable freed_;
  std::list<std::function<void()>> later_;
  std::size_t taken_ = 0;
  bool stuck_ = false;  ///< a wait has timed out, and no slot has become free since
};

}  // namespace discovery::resolver
