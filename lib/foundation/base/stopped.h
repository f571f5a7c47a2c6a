#pragma once

#include <discovery/status.h>

namespace discovery::base {

/// The result of a call that its agent can no longer complete.
inline Status agent_stopped() { return {Code::kCancelled, "the agent has stopped"}; }

}  // namespace discovery::base
