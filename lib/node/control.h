#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/local/config.h"
#include "lib/cluster/auth/tokens.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/model/agent/agent_control.h"
#include "lib/node/agent_host.h"
#include "lib/node/cluster/cluster_member.h"
#include "lib/node/cluster/pools.h"

namespace discovery::server {
class Server;
}  // namespace discovery::server

namespace discovery::node {

/// The AgentControl of one running agent.
/// Threads: the loop's. Blocks: as model::AgentControl says.
class Control final : public model::AgentControl {
 public:
  /// What it works on; all of it outlives it.
  struct Parts {
    env::Env& env;
    const agent::AgentIdentity& identity;
    const agent::Config& config;  ///< the running one
    const AgentHost& host;
    /// Takes over a configuration, or leaves all as it is and says why.
    std::function<Status(agent::Config fresh)> apply;
    /// Likewise, of tokens alone.
    std::function<Status(agent::AclTokensConfig fresh)> apply_tokens;
    std::function<model::AgentStats()> stats;
    server::Server* server;      ///< null: it is a client agent
    rpc::ClusterCalls* servers;  ///< null: its server is alone
    Pools* pools;                ///< null: the agent is in none
    ClusterMember* cluster;      ///< null: either of these
    auth::Identities& identities;
  };

  explicit Control(Parts parts) : parts_(std::move(parts)) {}
  ~Control() override { lifetime_.end(); }
  Control(const Control&) = delete;
  Control& operator=(const Control&) = delete;

  Async<Unit> reload(Call call) override;
  Async<Unit> leave(Call call) override;
  Async<Unit> join(std::string address, bool wan, Call call) override;
  Async<Unit> force_leave(std::string node, bool prune, bool wan, Call call) override;
  Async<std::vector<model::KeyringReport>> change_keys(model::KeyOrder order, Call call) override;
  Async<model::ClusterState> cluster(Call call, Consistency consistency) override;
  Async<Unit> remove_server(std::string id, std::string address, Call call) override;
  Async<Unit> transfer_leadership(std::string id, Call call) override;
  Async<model::ReplicationStatus> replication(Call call) override;
  Async<acl::Uses> learn(Duration duration, Call call) override;
  model::Coordinate coordinate() override;
  Async<std::vector<model::DatacenterPlaces>> datacenters() override;
  Async<model::SavedState> save_state(Call call, bool stale) override;
  Async<std::map<std::string, std::size_t>> restore_state(model::IncomingArchive archive, Call call) override;
  model::AgentStats stats() override { return parts_.stats(); }
  std::string runtime_config() override;
  std::string host() override;
  Status set_token(std::string_view name, std::string token) override;
  const std::string& default_token() const override { return parts_.config.acl.tokens.default_token; }

 private:
  void begin_reload(Async<Unit>::Callback done);
  Status take_over(Result<agent::Config> fresh);

  Parts parts_;
  env::BackgroundTask reload_task_{parts_.env, "reload"};
  bool reloading_ = false;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
