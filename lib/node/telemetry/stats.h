#pragma once

#include "lib/agent/local/config.h"
#include "lib/model/agent/agent_control.h"
#include "lib/model/agent/local_agent.h"
#include "lib/node/cluster/cluster_member.h"
#include "lib/node/cluster/pools.h"

namespace discovery::server {
class Server;
}  // namespace discovery::server

namespace discovery::node {

/// What an agent says of its inner state, in Consul's words
/// (https://developer.hashicorp.com/consul/commands/info). The agent must answer at once; the pointers may be
/// null. Threads: the loop.
model::AgentStats collect_stats(const agent::AgentIdentity& identity, model::LocalAgent& agent,
                                const server::Server* server, const ClusterMember* cluster,
                                const Pools* pools);

}  // namespace discovery::node
