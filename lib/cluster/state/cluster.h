#pragma once

/// \file
/// What the log holds about the cluster itself: how its servers are looked after, what is noted about it, and
/// what datacenters say of their gateways. Deterministic.

#include <optional>
#include <string>
#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/cluster/state/tables.h"
#include "lib/model/command.h"
#include "lib/model/query.h"

namespace discovery::state {

/// The row of all that is noted.
inline constexpr std::string_view kMetadataRow = "system-metadata";

/// False if its comparison lost; then nothing was changed.
bool set_autopilot(Transaction& transaction, const model::AutopilotCommand& command);
/// Null until it was set.
model::AutopilotConfigPtr find_autopilot(const Snapshot& snapshot);

void note_metadata(Transaction& transaction, const model::SystemMetadataCommand& command);

/// \name The feature level that a joining server needs, or 0
/// Deletes keep it: an older server would also misapply the entries of data that has since been deleted, and
/// keep the result in its snapshot after an upgrade.
/// @{
unsigned level_to_join(const Snapshot& snapshot);
void raise_level_to_join(Transaction& transaction, unsigned level);

/// The feature level at which a non-voter has stored a state that needed a higher one, if it has.
std::optional<unsigned> copy_level(const Snapshot& snapshot, std::string_view server_id);
/// Its key in the system metadata.
std::string copy_level_key(std::string_view server_id);
/// @}

/// kFailedPrecondition if it is nobody's word.
Status set_federation_state(Transaction& transaction, const model::FederationStateCommand& command);
/// Of one datacenter; without one all, by datacenter.
model::FederationStates federation_states(const Snapshot& snapshot, std::string_view datacenter = {});

/// \name Puts back a record of an image, as it was
/// @{
void put_back(Transaction& transaction, model::AutopilotConfigPtr config);
void put_back(Transaction& transaction, std::string_view key, SystemMetadata metadata);
void put_back(Transaction& transaction, model::FederationStatePtr state);
/// @}

}  // namespace discovery::state
