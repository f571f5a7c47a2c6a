#pragma once

#include "lib/agent/diagnosis/self_check.h"
#include "lib/agent/local/config.h"

namespace discovery::node {

/// What an agent with this configuration offers to the network, and how that is protected. Pure.
diagnosis::Exposure exposure_of(const agent::Config& config, bool has_gossip_key);

}  // namespace discovery::node
