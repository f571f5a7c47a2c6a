#pragma once

/// \file
/// A clock with timers, for the hedges and pauses of asynchronous calls.

#include <functional>
#include <stop_token>

#include <discovery/env.h>
#include <discovery/types.h>

namespace discovery::inline v0 {

/// A clock that also runs tasks later. Implement it to start hedged attempts on your event loop; in tests,
/// use testing::Simulation::timers(). Threads: called on the threads of attempts and their observer.
struct TimerClock : Clock {
  /// Runs `task` once after `delay`, and not inside this call. After a stop request on `obsolete`, the task
  /// has no effect and may be dropped.
  virtual void after(Duration delay, std::function<void()> task, std::stop_token obsolete) = 0;
};

}  // namespace discovery::inline v0
