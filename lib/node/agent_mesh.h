#pragma once

#include "lib/agent/local/local_proxies.h"
#include "lib/agent/proxycfg/manager.h"

namespace discovery::node {

/// An agent's source of proxy snapshots. Threads: the loop's.
class AgentMesh {
 public:
  /// All arguments outlive it.
  AgentMesh(env::Env& env, const agent::Config& config, model::Backend& backend, model::LeafSource& leaves,
            agent::NodeAgent& agent);

  proxycfg::Manager& manager() { return manager_; }
  agent::LocalProxies& proxies() { return proxies_; }

 private:
  proxycfg::Manager manager_;
  agent::LocalProxies proxies_;
};

}  // namespace discovery::node
