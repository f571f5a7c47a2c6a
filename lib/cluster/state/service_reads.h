#pragma once

/// \file
/// Reads of a service's instances and their health, in this cluster. Pure. Threads: any.

#include <optional>
#include <string_view>
#include <vector>

#include "lib/cluster/state/reads.h"

namespace discovery::state {

/// \name See evaluate()
/// @{
Evaluation read_instances(const model::ListServiceInstances& query, const Snapshot& snapshot);
Evaluation read_health(const model::ListServiceHealth& query, const Snapshot& snapshot);
/// @}

/// Whether the answer is sorted by Subject::instance, and a change of one instance of `changed_service` can
/// affect no other row.
bool has_independent_rows(const model::ListServiceHealth& query, std::string_view changed_service,
                          const Snapshot& snapshot);
/// The row of one instance, if the answer has it. `instance` is a Subject::instance.
/// REQUIRES: has_independent_rows().
std::optional<model::CheckServiceNode> read_health_row(const model::ListServiceHealth& query,
                                                       std::string_view instance, const Snapshot& snapshot);

/// Appends the checks of an instance, or those of the node itself if `service_id` is empty.
void append_checks(const Snapshot& snapshot, std::string_view node, std::string_view service_id,
                   std::vector<model::CheckPtr>& out);

/// The node of a table key that starts with one, in lower case.
inline std::string_view node_part(std::string_view key) { return key.substr(0, key.find('\0')); }

}  // namespace discovery::state
