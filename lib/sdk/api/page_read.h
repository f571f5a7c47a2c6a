#pragma once

#include "lib/sdk/api/agent_core.h"

namespace discovery::api {

/// Reads a page of keys with their values. A remote agent that cannot page sends the whole prefix; if that is
/// too large, this lists the page's keys and reads their values in transactions. Threads: the loop's.
void read_page(AgentCore& core, model::ListKeysWithValues query, model::Read read,
               Async<model::Answer>::Callback done);

}  // namespace discovery::api
