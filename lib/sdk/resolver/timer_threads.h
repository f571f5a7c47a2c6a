#pragma once

#include <cstddef>
#include <memory>

#include <discovery/timer_clock.h>

namespace discovery::resolver {

inline constexpr std::size_t kMaxTimerThreads = 256;

/// The system's clock, with timers on threads that start on demand. While a task runs, another thread waits
/// for the next one, so a task that blocks holds up no other, up to kMaxTimerThreads. Tasks must not throw.
/// The destructor drops pending tasks, and may run inside a task. Threads: safe.
std::shared_ptr<TimerClock> make_timer_threads();

}  // namespace discovery::resolver
