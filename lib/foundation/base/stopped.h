#pragma once

#include <discovery/status.h>

namespace discovery::base {

/// The result of a call that its agent can no longer complete.
inline Status agent_stopped() { return {Code::kCancelled, "the agent has stopped"}; }

/// The result of a call whose caller has requested a stop.
inline Status call_cancelled() { return {Code::kCancelled, "the call was cancelled"}; }

}  // namespace discovery::base
