#pragma once

/// \file
/// Reads of configuration entries, intentions and gateways. Thread-safe.

#include <optional>
#include <set>
#include <string>

#include "lib/cluster/state/reads.h"

namespace discovery::state {

/// The mesh part of evaluate(); std::nullopt for other queries.
std::optional<Evaluation> evaluate_mesh(const model::Query& query, const Snapshot& snapshot);

Evaluation read(const model::ListGatewayServices& query, const Snapshot& snapshot);
Evaluation read(const model::GetTopology& query, const Snapshot& snapshot);

/// The names that can be called in the mesh: of plain services, and all that have a virtual address.
std::set<std::string> callable_names(const Snapshot& snapshot);

/// Puts what configuration entries say of proxies and gateways into an answer with instances.
void merge_central_config(Evaluation& evaluation, const Snapshot& snapshot);

}  // namespace discovery::state
