#pragma once

#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/command.h"
#include "lib/model/mesh/intention.h"

namespace discovery::state {

/// Makes a command name its source in the letter case of the stored one. The leader does it before logging,
/// because other versions apply the command by the exact name.
void use_stored_spelling(const Snapshot& snapshot, model::IntentionCommand& command);

/// The intention of that ID, or the one between two services; null if there is none.
model::IntentionPtr find_intention(const Snapshot& snapshot, std::string_view id);
model::IntentionPtr find_intention(const Snapshot& snapshot, std::string_view source,
                                   std::string_view destination);

/// Changes one source of a service's intentions; the last one takes the entry with it. Fine if there is none
/// to delete by its names. kFailedPrecondition with Consul's text. Deterministic. Threads: the writer's.
Status change_intention(Transaction& transaction, const model::IntentionChange& change);

}  // namespace discovery::state
