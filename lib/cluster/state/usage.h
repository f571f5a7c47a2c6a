#pragma once

/// \file
/// How many instances speak for the mesh, by kind: counted as they come and go. The counts are rows of the
/// index table, where Consul has counters as well; images leave them out, since the records tell them.

#include <cstddef>
#include <string_view>

#include "lib/cluster/state/store.h"
#include "lib/model/catalog/records.h"
#include "lib/model/query.h"

namespace discovery::state {

/// What the names of these rows begin with.
inline constexpr std::string_view kUsageRows = "usage.";
inline constexpr std::string_view kMeshGatewaysRow = "usage.mesh-gateway";

/// An instance has come (`by` 1) or gone (-1).
void count_usage(Transaction& transaction, const model::ServiceInstance& instance, int by);

/// The counts by kind, also of those that are none, "connect-native", and "billable": of plain services.
/// `instances` is the number of all.
model::Counts usage_counts(const Snapshot& snapshot, std::size_t instances);

}  // namespace discovery::state
