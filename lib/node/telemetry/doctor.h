#pragma once

#include <chrono>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/agent/diagnosis/cluster_check.h"
#include "lib/agent/diagnosis/journal.h"
#include "lib/agent/diagnosis/self_check.h"
#include "lib/agent/local/config.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/agent/finding.h"
#include "lib/node/cluster/pools.h"
#include "lib/node/telemetry/exposure.h"
#include "lib/node/tls/agent_tls.h"

namespace discovery::node {

/// Collects the facts for the rules of lib/agent/diagnosis, and passes the results on to gossip, the log and
/// the metrics. Threads: the loop's. Blocks: for one statvfs() of the data directory per check.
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
  };

  static constexpr Duration kInterval = std::chrono::seconds(5);

  explicit Doctor(Parts parts);

  /// Checks now and every kInterval. Call it once the agent has joined its pools.
  void start();
  /// The findings of the whole datacenter. A client agent asks a server with the caller's token, and reports
  /// a failure of that as a finding. Checks no permission. kInvalidArgument for another datacenter.
  Async<std::vector<model::Finding>> diagnose(const Call& call);

 private:
  void check();
  bool may_read_all_names(const Call& call) const;
  /// Checks this agent, announces the result, and returns its facts followed by those of the others.
  std::vector<diagnosis::AgentFacts> survey(bool includes_others);
  std::vector<diagnosis::Condition> check_self();
  std::vector<diagnosis::Condition> check_tasks();
  /// A client agent may learn them only in time for the next check.
  void resolve_rights();
  void resolve(const std::string& token, std::shared_ptr<const acl::Authorizer>& rights);
  std::optional<diagnosis::Condition> check_disk();
  std::vector<diagnosis::Certificate> certificates();
  void report(const std::vector<diagnosis::Problem>& problems);
  diagnosis::Time now() const;

  const Parts parts_;
  diagnosis::Journal journal_;
  std::optional<diagnosis::Severity> disk_severity_;
  model::AuthorityPtr authority_;  ///< from which `mesh_certificates_` were read
  std::vector<diagnosis::Certificate> mesh_certificates_;
  std::list<env::BackgroundTask> state_checks_;
  ImplicitRights rights_;
  unsigned resolving_ = 0;
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
