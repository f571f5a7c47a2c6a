#pragma once

#include <functional>
#include <memory>
#include <string>

#include "lib/cluster/ca/leaves.h"
#include "lib/foundation/env/background_task.h"
#include "lib/node/tls/agent_tls.h"

namespace discovery::node {

/// Obtains the certificate that a server presents to cluster peers from the mesh CA, and replaces it before
/// it expires and after a root rotation. Threads: the loop's. Blocks: never.
class PeeringCertificate {
 public:
  /// All of these outlive it.
  struct Parts {
    env::Env& env;
    const agent::Config& config;
    AgentTls& tls;
    model::Backend& backend;
    std::function<std::string()> server_token;  ///< empty until the leader has initialized ACLs
  };
  explicit PeeringCertificate(Parts parts);

 private:
  void request_in(Duration delay);
  void request();
  void on_leaf(const Result<model::LeafAnswer>& answer);
  Status install(const model::LeafPtr& leaf);

  const Parts parts_;
  env::BackgroundTask task_{parts_.env, "peering", "the server certificate"};
  mesh::Leaves leaves_;
  const std::unique_ptr<env::Timer> timer_;
  model::LeafPtr installed_;
  int failures_ = 0;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
