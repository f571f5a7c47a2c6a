#pragma once

#include <functional>
#include <memory>
#include <string>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/agent/local/config.h"
#include "lib/audit/log.h"
#include "lib/cluster/server/requests/admission.h"
#include "lib/frontend/http/api.h"
#include "lib/net/grpc/server.h"
#include "lib/node/agent_host.h"
#include "lib/node/cluster/cluster_member.h"
#include "lib/node/cluster/pools.h"
#include "lib/node/tls/agent_tls.h"

namespace discovery::node {

/// What differs between a server, which holds the state, and a client agent, which forwards to servers.
/// Threads: the main loop's.
class Role {
 public:
  /// All of it outlives the role. The callbacks may be used from start() until stop() returns.
  struct Parts {
    env::Env& env;
    const agent::Config& config;  ///< the running one
    const agent::AgentIdentity& identity;
    const AgentHost& host;
    metrics::Registry& metrics;
    AgentTls& tls;
    std::function<void()> announce_leader;  ///< tells all agents that this server leads
    std::function<void()> sync;             ///< starts anti-entropy
    std::function<bool()> holds_tokens;     ///< whether a local service or check has a token
    std::function<void(bool allow)> set_intention_default;
    /// Leaves the gossip pools if the host wants that, and calls `done` within `grace`.
    std::function<void(Duration grace, UniqueFunction<void()> done)> leave_pools;
    audit::Log* audit = nullptr;  ///< null: there is no audit log
  };

  /// For the operator endpoints, metrics and serving loops. Valid until stop().
  struct Components {
    auth::Identities& identities;
    server::Server* server = nullptr;                  ///< null on a client agent
    server::Admission* admission = nullptr;            ///< likewise
    ClusterMember* cluster = nullptr;                  ///< null unless this is a server in a Raft cluster
    rpc::ClusterCalls* servers = nullptr;              ///< null on a standalone server
    std::shared_ptr<http::LearnedDefaults> learned{};  ///< the servers' default policies; null on a server
  };
  using MemberHandler = std::function<void(gossip::PoolKind, const gossip::Member&)>;

  virtual ~Role() = default;

  /// The state of all datacenters, without request limits.
  virtual model::Backend& state() = 0;
  virtual Components components() = 0;
  /// Null on a standalone server.
  virtual MemberHandler member_handler() = 0;

  /// \name Life cycle, in order
  /// @{
  /// Opens the state, before the local agent loads.
  virtual Status start() = 0;
  /// Starts `pools`, which may be null, and what serves other agents and peers.
  virtual Status join(Pools* pools, grpc::Server& grpc) = 0;
  /// Prepares the cluster for this agent's stop, and calls `done` within `grace`.
  virtual void drain(Duration grace, UniqueFunction<void()> done) = 0;
  /// Stops using the pools, the gRPC server and the local agent.
  virtual void detach() = 0;
  /// Destroys the state, which fails all pending requests.
  virtual void stop() = 0;
  /// @}

  /// \name Changes of the running configuration and of the cluster
  /// @{
  virtual void on_reload() {}
  virtual void on_tokens_changed() = 0;
  virtual void on_new_leader() {}
  /// @}

  /// Whether the agent's own endpoints check the permissions of a caller who reads or writes.
  virtual bool enforces_acls(bool writes) = 0;
  virtual Async<model::SavedState> save_state(bool stale) = 0;
  virtual void add_stats(model::AgentStats& /*stats*/) {}

  /// \name Readiness
  /// @{
  /// Why the agent has no certificate yet; ok if it has one or needs none.
  virtual Status certificate_failure() const { return {}; }
  /// Whether it knows no leader (a server) or no server (a client agent).
  virtual bool lacks_servers() = 0;
  /// The message for that condition.
  virtual std::string describe_missing_servers(const Pools& pools) const = 0;
  /// Ok if it can serve requests: as a voter (a server), or through a server (a client agent).
  virtual Status cluster_status() = 0;
  /// @}
};

std::unique_ptr<Role> make_server_role(Role::Parts parts);
std::unique_ptr<Role> make_client_role(Role::Parts parts);

}  // namespace discovery::node
