#pragma once

/// \file
/// The clock of locks and sessions.

#include <chrono>

namespace discovery::os {

/// Monotonic time that also advances while the machine sleeps, as it does for the servers. Blocks: never.
std::chrono::nanoseconds continuous_time() noexcept;

}  // namespace discovery::os
