#pragma once

#include <string>

#include "lib/cluster/state/store.h"

namespace discovery::server {

/// The feature level that a server needs to store a state without loss.
struct FeatureUse {
  unsigned level = 0;
  std::string feature{};  ///< one that needs this level; empty at level 0
};

/// Pure. Its time is linear in the number of instances, checks and ACL records.
FeatureUse features_in_use(const state::Snapshot& state);

}  // namespace discovery::server
