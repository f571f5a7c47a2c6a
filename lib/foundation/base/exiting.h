#pragma once

namespace discovery::base {

/// Set while this thread runs its loop inside an exit() that a callback has called. The host must not be
/// called then, because that callback may hold its locks.
inline bool& loop_is_exiting() noexcept {
  thread_local bool exiting = false;
  return exiting;
}

}  // namespace discovery::base
