#pragma once

#include <discovery/agent.h>
#include <discovery/c.h>

namespace discovery::c_api {

/// The agent of a handle. Throws if the handle is null.
Agent& agent_of(discovery_agent* agent);

}  // namespace discovery::c_api
