#pragma once

#include <stdexcept>
#include <string>

namespace discovery::base {

/// Checks, in every build, a condition that only a bug can violate; never use it on input. The exception ends
/// the instance's event loop, which reports it through Environment::on_fatal. Threads: the loop's.
inline void check_invariant(bool holds, const char* invariant) {
  if (!holds) throw std::logic_error(std::string("invariant violated: ") + invariant);
}

}  // namespace discovery::base
