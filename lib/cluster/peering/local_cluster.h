#pragma once

/// \file
/// How this cluster appears to its peers, and how it reaches them. Pure.

#include <optional>
#include <string>

#include "lib/cluster/state/store.h"
#include "lib/model/mesh/peering.h"
#include "lib/model/query.h"

namespace discovery::peering {

/// Nothing while there is no CA.
std::optional<model::TrustBundle> own_bundle(const state::Snapshot& snapshot);

model::CheckServiceNodes mesh_gateways(const state::Snapshot& snapshot, const std::string& datacenter);
/// Whether the mesh entry sets PeerThroughMeshGateways.
bool peers_through_gateways(const state::Snapshot& snapshot);

/// Where peers dial this cluster. kFailedPrecondition if there is no such address.
Result<model::Names> own_addresses(const state::Snapshot& snapshot, const std::string& datacenter);
/// The local mesh gateways through which peers are dialed, if any.
model::Names exit_addresses(const state::Snapshot& snapshot, const std::string& datacenter);
/// Where this cluster dials a peer, in order of preference.
model::Names dial_addresses(const state::Snapshot& snapshot, const std::string& datacenter,
                            const model::Peering& peering);

/// The instances of a service that is local, or imported from `peer`.
model::CheckServiceNodes instances_of(const state::Snapshot& snapshot, std::string_view service,
                                      std::string_view peer = {});

}  // namespace discovery::peering
