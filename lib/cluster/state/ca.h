#pragma once

#include <cstdint>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/backend.h"
#include "lib/model/mesh/authority.h"

namespace discovery::state {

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

}  // namespace discovery::state
