#pragma once

/// \file
/// What exit() does for agents that are still running on their own thread. It waits briefly for the changes
/// that they have begun. If OpenSSL is about to free its state, it also deregisters their services and stops
/// them. In a callback on that thread, it does the same by running the loop itself.

#include <memory>

#include "lib/agent/stack/stack_thread.h"
#include "lib/sdk/api/agent_core.h"
#include "lib/sdk/api/observer_queue.h"

namespace discovery::api {

/// `thread` is the agent's. `changes`, unless null, is closed before globals are destroyed. Threads: any.
void add_exit_handling(std::shared_ptr<AgentCore> core, node::StackThread& thread,
                       std::shared_ptr<ObserverQueue> changes);
/// Waits if exit() is stopping the agent on another thread. Threads: any.
void remove_exit_handling(const AgentCore& core);

}  // namespace discovery::api
