#pragma once

/// \file
/// What exit() does for agents that are still running on their own thread. It waits briefly for the changes
/// that they have begun. If OpenSSL is about to free its state, it also deregisters their services and stops
/// them. In a callback on that thread, it deregisters the services and runs the loop itself.

#include <functional>
#include <memory>

#include "lib/api/agent_core.h"

namespace discovery::api {

/// `stop` ends the agent's thread. Threads: any.
void add_exit_handling(std::shared_ptr<AgentCore> core, std::function<void()> stop);
/// Waits if `stop` is running on another thread. Threads: any.
void remove_exit_handling(const AgentCore& core);

}  // namespace discovery::api
