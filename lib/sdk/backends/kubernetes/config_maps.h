#pragma once

#include <string>

#include "lib/sdk/backends/kubernetes/informer.h"

namespace discovery::backends::kubernetes {

/// The entries of ConfigMaps, as the keys CONFIGMAP/ENTRY. kFailedPrecondition if no key can match.
Result<FollowerPtr> follow_config_maps(const Host& host, ApiClient& client, const std::string& name_space,
                                       const KeyQuery& query, Reading reading, Emit<model::KvEntries> emit);

}  // namespace discovery::backends::kubernetes
