#pragma once

#include <functional>

#include "lib/foundation/env/env.h"

namespace discovery::env {

/// Lets the owner of a listener manage its file descriptors. Either function may be null.
struct AcceptGate {
  std::function<bool()> must_wait{};     ///< while it is true, connections stay in the kernel's backlog
  std::function<void()> on_exhausted{};  ///< the process has no descriptor left
};

/// Has no effect on a simulated listener, which takes no descriptors. Threads: the loop's.
void set_gate(Listener& listener, AcceptGate gate);

}  // namespace discovery::env
