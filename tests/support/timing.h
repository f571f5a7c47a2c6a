#pragma once

#include <chrono>
#include <cstdlib>

namespace discovery {

/// Whether real time stayed below a limit. DISCOVERY_IGNORE_TIMING lifts the limit, for runs whose result
/// must not depend on the machine's load.
inline bool within_time_limit(std::chrono::nanoseconds elapsed, std::chrono::nanoseconds limit) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread changes the environment
  return elapsed < limit || std::getenv("DISCOVERY_IGNORE_TIMING") != nullptr;
}

}  // namespace discovery
