#pragma once

#include <cstdint>
#include <string>

#include <discovery/async.h>

#include "lib/agent/local/own_requests.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::node {

enum class ClusterState : std::uint8_t { kHasQuorum, kHasNoLeader, kUnreachable };

/// Asks the servers that this agent uses for `datacenter` whether their cluster works. `done` is not called
/// if the responses prove nothing, or after `owner` has ended.
void probe_cluster(const agent::OwnRequests& requests, const std::string& datacenter,
                   const base::Lifetime& owner, UniqueFunction<void(ClusterState)> done);

}  // namespace discovery::node
