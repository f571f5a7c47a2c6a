#pragma once

#include <string_view>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/config/config_entry.h"

namespace discovery::state {

/// Whether configuration entries would still fit together if the one of this kind and name became `wanted`,
/// or were deleted (null). `before` is what it is now. kFailedPrecondition with Consul's text. Takes time in
/// proportion to the chains that the entry has a part in. Pure.
Status check_config_graph(const Transaction& transaction, const model::ConfigKind& kind,
                          std::string_view name, const model::ConfigEntryPtr& wanted,
                          const model::ConfigEntryPtr& before);

}  // namespace discovery::state
