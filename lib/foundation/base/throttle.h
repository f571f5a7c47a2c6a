#pragma once

#include <algorithm>
#include <atomic>

#include <discovery/types.h>

namespace discovery::base {

/// Allows one event per `interval`, and up to `burst` worth of them at once. Threads: safe, lock-free.
class Throttle {
 public:
  Throttle(Duration interval, Duration burst) : interval_(interval), burst_(burst) {}

  bool allow(Duration now) {
    for (Duration spent = spent_until_.load(); spent <= now + burst_;) {
      if (spent_until_.compare_exchange_weak(spent, std::max(spent, now) + interval_)) return true;
    }
    return false;
  }

 private:
  const Duration interval_, burst_;
  std::atomic<Duration> spent_until_{Duration::zero()};
};

}  // namespace discovery::base
