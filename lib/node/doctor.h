#pragma once

#include <functional>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/agent/finding.h"
#include "lib/node/agent_tls.h"
#include "lib/node/pools.h"

namespace discovery::node {

/// Looks for problems of the agent and its cluster. Threads: the loop's.
class Doctor {
 public:
  /// The references outlive it. The backend, the server and the pools end first, after which the loop runs no
  /// more of its callbacks.
  struct Parts {
    env::Env& env;
    const agent::Config& config;  ///< the running one
    const agent::AgentIdentity& identity;
    metrics::Registry& metrics;
    AgentTls& tls;
    model::Backend& state;
    model::AgentControl& control;
    server::Server* server;  ///< null on a client agent
    Pools* pools;            ///< null: the agent is in none
    std::function<Status()> backup_health;
    std::function<Status()> audit_health;
  };

  explicit Doctor(Parts parts) : parts_(std::move(parts)) {}

  /// Call it once the agent has joined its pools.
  void start() {}
  Async<std::vector<model::Finding>> diagnose(const Call& /*call*/) {
    return Status(Code::kFailedPrecondition, parts_.config.node_name + " has no checks");
  }

 private:
  const Parts parts_;
};

}  // namespace discovery::node
