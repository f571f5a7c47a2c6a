#pragma once

/// \file
/// What the log holds about other clusters (https://developer.hashicorp.com/consul/api-docs/peering).
/// Deterministic.

#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/mesh/peering.h"
#include "lib/model/query.h"

namespace discovery::state {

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
