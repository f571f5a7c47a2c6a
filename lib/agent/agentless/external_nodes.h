#pragma once

/// \file
/// How the leader completes catalog writes that concern external nodes.

#include <discovery/status.h>

#include "lib/agent/agentless/quota.h"
#include "lib/model/command.h"

namespace discovery::agentless {

/// Completes a registration or a transaction, and returns what it changes of probes. A node keeps its mark
/// if a write omits it. A registration fails if the policy refuses a new probe. It keeps the result of an
/// unchanged one; unless the leader `can_confirm` failures, it fails rather than discard a failure.
Result<NodeWrites> complete_external_writes(const state::Snapshot& state, const Policy& policy,
                                            bool can_confirm, model::Command& command);

}  // namespace discovery::agentless
