#pragma once

#include <optional>
#include <vector>

#include "lib/cluster/query/evaluation.h"
#include "lib/model/answer.h"

namespace discovery::query {

/// Brings an answer to a ListServiceHealth up to date by reading only the `changed` instances. `index` is the
/// rule of that answer. The result has no subjects, since they stay the same. Empty if the whole query must
/// be evaluated instead, or if the update would take too long for the event loop. Pure. Threads: any.
std::optional<Evaluated> update_health(const Question& question, const model::SharedAnswer& previous,
                                       const state::IndexRule& index, std::vector<state::Subject> changed,
                                       const state::Snapshot& snapshot);

/// \name For an evaluation in progress, whose subjects are not known yet. Pure.
/// @{
/// Appends the subjects of a commit that health answers can depend on. False if there are too many by now.
bool record_changes(const state::Touched& commit, std::vector<state::Subject>& changes);
/// Those of the recorded changes that concern an answer with these subjects. Empty unless each is of one
/// instance.
std::optional<std::vector<state::Subject>> changed_instances(const state::Touched& subjects,
                                                             const std::vector<state::Subject>& changes);
/// @}

}  // namespace discovery::query
