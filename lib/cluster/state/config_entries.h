#pragma once

#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/command.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/query.h"

namespace discovery::state {

/// Whether configuration entries would still fit together if the one of this kind and name became `wanted`,
/// or were deleted (null). `before` is what it is now. kFailedPrecondition with Consul's text. Takes time in
/// proportion to the chains that the entry has a part in. Pure.
Status check_config_graph(const Transaction& transaction, const model::ConfigKind& kind,
                          std::string_view name, const model::ConfigEntryPtr& wanted,
                          const model::ConfigEntryPtr& before);

// --- config entries ----------------------------------------------------------------------------------------
// How configuration entries are kept (https://developer.hashicorp.com/consul/docs/connect/config-entries).
// They speak of each other: a change that would make them contradict each other is refused. Deterministic.

/// What watches of one entry, or of all of a kind, are about.
std::string config_subject(std::string_view kind, std::string_view name = {});

/// Sets or deletes an entry. False if its comparison lost; then nothing was changed. kFailedPrecondition with
/// Consul's text: it contradicts others, or others need it.
Result<bool> write_config_entry(Transaction& transaction, const model::ConfigEntryCommand& command);

/// Puts back an entry of an image, as it was.
void put_back(Transaction& transaction, model::ConfigEntryPtr entry);

// --- intentions --------------------------------------------------------------------------------------------

/// The intention of that ID, or the one between two services; null if there is none.
model::IntentionPtr find_intention(const Snapshot& snapshot, std::string_view id);
model::IntentionPtr find_intention(const Snapshot& snapshot, std::string_view source,
                                   std::string_view destination);

/// Changes one source of a service's intentions; the last one takes the entry with it. Fine if there is none
/// to delete by its names. kFailedPrecondition with Consul's text. Deterministic. Threads: the writer's.
Status change_intention(Transaction& transaction, const model::IntentionChange& change);

}  // namespace discovery::state
