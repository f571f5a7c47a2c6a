#pragma once

#include <ctime>
#include <memory>

#include <discovery/env.h>
#include <discovery/types.h>

namespace discovery::env {

/// The system's clocks; the monotonic one goes on in suspend.
std::shared_ptr<Clock> make_system_clock();

/// The current value of a POSIX clock.
Duration read_clock(clockid_t clock);

}  // namespace discovery::env
