// The role of a server: standalone, or a member of a Raft cluster.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/cluster/peering/service.h"
#include "lib/cluster/server/log/memory_log.h"
#include "lib/cluster/server/log/raft_log.h"
#include "lib/cluster/server/server.h"
#include "lib/node/cluster/rejoin_guard.h"
#include "lib/node/cluster/role.h"
#include "lib/node/serving/listeners.h"
#include "lib/node/settings.h"
#include "lib/node/telemetry/server_metrics.h"
#include "lib/node/tls/peering_certificate.h"

namespace discovery::node {
namespace {

/// The log entries that a new Consul server writes before it registers itself. Indexes are visible to
/// callers.
constexpr Index kConsulsOwnEntries = 12;

class ServerRole final : public Role {
 public:
  explicit ServerRole(Parts parts)
      : parts_(std::move(parts)),
        cluster_(make_cluster()),
        server_(make_server()),
        state_(cluster_ ? cluster_->attach(*server_) : *server_) {
    // Dashboards for Consul expect these counters from servers too.
    for (const char* name : {"client.rpc", "client.rpc.failed", "client.rpc.exceeded"})
      parts_.metrics.declare(metrics::Kind::kCounter, name);
  }

  model::Backend& state() override { return state_; }
  Components components() override {
    return {server_->access().identities(), server_.get(), &admission_, cluster_.get(), cluster_.get()};
  }
  MemberHandler member_handler() override {
    return cluster_ ? MemberHandler(std::bind_front(&ClusterMember::on_member, cluster_.get())) : nullptr;
  }

  Status start() override {
    const agent::Config& config = parts_.config;
    Status status = cluster_ ? rejoin_guard_.start(config.data_dir, config.server_rejoin_age_max) : Status();
    if (status.ok()) status = cluster_ ? cluster_->start() : server_->start();
    if (status.ok()) metrics_.emplace(parts_.env, parts_.metrics, *server_);
    return status;
  }

  Status join(Pools* pools, grpc::Server& grpc) override {
    if (Status status = cluster_ ? cluster_->listen(admission_) : Status(); !status.ok()) return status;
    if (cluster_ && pools != nullptr) cluster_->announce_cluster(*pools);
    if (Status status = pools != nullptr ? pools->start() : Status(); !status.ok()) return status;
    if (cluster_) cluster_->set_pools(pools);
    if (accepts_peers(parts_.config)) {
      peering_service_.emplace(
          parts_.env, grpc, state_,
          [this] { return server_->leader() != nullptr ? server_->leader()->peerings() : nullptr; },
          parts_.audit);
      peering_certificate_.emplace(
          PeeringCertificate::Parts{parts_.env, parts_.config, parts_.tls, state_,
                                    [this] { return server_->access().server_token(); }});
    }
    if (server_->leader() != nullptr) parts_.announce_leader();
    return {};
  }

  void drain(Duration grace, UniqueFunction<void()> done) override {
    if (cluster_) return cluster_->drain(grace, std::move(done));
    parts_.leave_pools(grace, std::move(done));
  }

  void detach() override {
    peering_certificate_.reset();
    peering_service_.reset();
    if (cluster_) cluster_->end();
  }
  void stop() override { server_.reset(); }

  void on_tokens_changed() override {
    const agent::AclTokensConfig& tokens = parts_.config.acl.tokens;
    server_->access().set_tokens(tokens.agent_recovery, tokens.replication);
  }

  bool enforces_acls(bool /*writes*/) override { return parts_.config.acl.enabled; }
  Async<model::SavedState> save_state(bool stale) override { return server_->save_state({}, stale); }

  bool lacks_servers() override { return server_->log().leader_address().empty(); }
  std::string describe_missing_servers(const Pools& pools) const override {
    return model::no_leader().message() + "; servers alive: " + std::to_string(pools.members_alive("consul"));
  }
  Status cluster_status() override { return server_->readiness(); }

 private:
  std::unique_ptr<ClusterMember> make_cluster() const {
    if (!ClusterMember::wanted(parts_.config) || parts_.host.make_log) return nullptr;
    return std::make_unique<ClusterMember>(
        ClusterMember::Parts{parts_.env, parts_.config, parts_.identity, parts_.tls, parts_.host.broken,
                             parts_.announce_leader, [this] { parts_.metrics.add(unknown_fields_); },
                             parts_.config.audit.rpc_enabled ? parts_.audit : nullptr});
  }

  std::unique_ptr<server::ReplicatedLog> make_log() const {
    const agent::Config& config = parts_.config;
    if (parts_.host.make_log) return parts_.host.make_log(parts_.env);
    if (cluster_) return cluster_->make_log();
    if (config.dev_mode || config.data_dir.empty())
      return std::make_unique<server::MemoryLog>(server_address(config), kConsulsOwnEntries);
    raft::NodeOptions options = raft_options(config, parts_.identity.self.node_id);
    options.last_index = kConsulsOwnEntries;
    options.on_fatal = parts_.host.broken;
    return std::make_unique<server::RaftLog>(parts_.env, std::move(options), nullptr);
  }

  std::unique_ptr<server::Server> make_server() const {
    auto log = make_log();
    server::ServerOptions options = server_options(parts_.config, parts_.identity);
    options.metrics = &parts_.metrics;
    options.check_override = parts_.host.check_override;
    if (cluster_) cluster_->introduce(options);
    return std::make_unique<server::Server>(parts_.env, std::move(options), std::move(log));
  }

  const Parts parts_;
  metrics::Series* const unknown_fields_ =
      parts_.metrics.declare(metrics::Kind::kCounter, "rpc.unknown_fields");
  RejoinGuard rejoin_guard_{parts_.env};
  server::Admission admission_{parts_.metrics, parts_.config.datacenter};
  const std::unique_ptr<ClusterMember> cluster_;  // null: standalone
  std::unique_ptr<server::Server> server_;
  model::Backend& state_;
  std::optional<ServerMetrics> metrics_;
  std::optional<PeeringCertificate> peering_certificate_;
  std::optional<peering::Service> peering_service_;
};

}  // namespace

std::unique_ptr<Role> make_server_role(Role::Parts parts) {
  return std::make_unique<ServerRole>(std::move(parts));
}

}  // namespace discovery::node
