#pragma once

/// \file
/// What the log holds about the cluster itself: how its servers are looked after, what is noted about it, and
/// what datacenters say of their gateways. Deterministic.

#include <cstdint>
#include <optional>
#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/backend.h"
#include "lib/model/cluster/cluster.h"
#include "lib/model/command.h"
#include "lib/model/mesh/authority.h"
#include "lib/model/mesh/peering.h"
#include "lib/model/query.h"

namespace discovery::state {

/// The row of all that is noted.
inline constexpr std::string_view kMetadataRow = "system-metadata";

/// False if its comparison lost; then nothing was changed.
bool set_autopilot(Transaction& transaction, const model::AutopilotCommand& command);
/// Null until it was set.
model::AutopilotConfigPtr find_autopilot(const Snapshot& snapshot);

void note_metadata(Transaction& transaction, const model::SystemMetadataCommand& command);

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

// --- authority ---------------------------------------------------------------------------------------------

/// Changes the authority of the mesh. The result has lost if roots were to be changed that have another index
/// by now; kFailedPrecondition with Consul's text if it is the configuration that has, or if not exactly one
/// root is active. REQUIRES: is_logged(change.verb). Deterministic. Threads: the writer's.
Result<model::CommandResult> change_authority(Transaction& transaction, const model::AuthorityChange& change);

/// The authority of the mesh without its keys, or null. It may have no roots yet. Threads: any.
model::AuthorityPtr find_authority(const Snapshot& snapshot);

/// All keys of it. Threads: any.
std::vector<model::CaKey> ca_keys(const Snapshot& snapshot);

/// The number of the last certificate that was signed, or 0. Threads: any.
std::uint64_t last_serial(const Snapshot& snapshot);

/// Puts an authority of an image back, as it was.
void put_back(Transaction& transaction, model::Authority authority);

// --- peerings ----------------------------------------------------------------------------------------------
// What the log holds about other clusters (https://developer.hashicorp.com/consul/api-docs/peering).
// Deterministic.

/// Carries out one change. kFailedPrecondition with Consul's text if it does not fit to what is known; then
/// nothing was changed.
Status change_peering(Transaction& transaction, const model::PeeringChange& change);

/// The one of that name, or null; names are found without regard to case.
model::PeeringPtr find_peering(const Snapshot& snapshot, std::string_view name);
/// All, by name.
model::Peerings list_peerings(const Snapshot& snapshot);

/// \name Puts back what an image has of a peering: first itself, then what belongs to it
/// What belongs to none that is there is dropped.
/// @{
void put_back(Transaction& transaction, model::Peering peering);
void put_back(Transaction& transaction, model::TrustBundle bundle);
void put_back(Transaction& transaction, model::StoredSecrets secrets);
/// @}

}  // namespace discovery::state
