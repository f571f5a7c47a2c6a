#pragma once

#include "lib/frontend/envoy/json.h"

namespace discovery::envoy {

/// The TagSpecifiers that turn the parts of cluster and listener names into Consul's metric labels. With
/// `deprecated`, destination labels also get the names that they had before Consul 1.9.
Json name_tags(bool deprecated);

}  // namespace discovery::envoy
