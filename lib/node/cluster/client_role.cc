// The role of a client agent, which forwards requests to the servers.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/cluster/client/client_backend.h"
#include "lib/cluster/client/rpc_accounting.h"
#include "lib/foundation/env/background_task.h"
#include "lib/node/acl_marker.h"
#include "lib/node/agent_tokens.h"
#include "lib/node/cluster/role.h"
#include "lib/node/settings.h"
#include "lib/node/tls/enrolment.h"

namespace discovery::node {
namespace {

constexpr const char* kNoServers = "No known Consul servers";

class ClientRole final : public Role {
 public:
  explicit ClientRole(Parts parts)
      : parts_(std::move(parts)), backend_(make_backend()), calls_(parts_.env, backend_->servers().rpc()) {
    accounting_.verify_with(backend_->servers().rpc());
    apply_rpc_limit();
    if (parts_.config.auto_encrypt.tls || parts_.config.auto_config.enabled) {
      certificate_.emplace(IssuedCertificate::Parts{parts_.env, parts_.config, parts_.tls, *backend_,
                                                    [this] { return backend_->servers().any(); },
                                                    parts_.sync});
    }
  }

  model::Backend& state() override { return *backend_; }
  Components components() override {
    return {.identities = backend_->identities(), .servers = &calls_, .learned = learned_};
  }
  MemberHandler member_handler() override {
    return [this](gossip::PoolKind /*pool*/, const gossip::Member& member) { on_member(member); };
  }

  Status start() override {
    if (!parts_.config.acl.enabled) learned_->acls_enabled = acl_marker_.load(parts_.config.data_dir);
    return certificate_ ? certificate_->start() : Status();
  }
  Status join(Pools* pools, grpc::Server& /*grpc*/) override { return pools->start(); }
  void drain(Duration grace, UniqueFunction<void()> done) override {
    parts_.leave_pools(grace, std::move(done));
  }
  void detach() override { certificate_.reset(); }
  void stop() override { backend_.reset(); }

  void on_reload() override { apply_rpc_limit(); }
  void on_tokens_changed() override {
    backend_->tokens().set_recovery_token(parts_.config.acl.tokens.agent_recovery);
    if (certificate_) certificate_->hurry();
  }
  void on_new_leader() override { backend_->defaults().refresh(); }

  /// A client without ACLs of its own applies the cluster's. If it has never learned them, it still checks
  /// writes when it has a stored token to protect.
  bool enforces_acls(bool writes) override {
    if (parts_.config.acl.enabled || learned_->acls_enabled) return true;
    return writes && !backend_->defaults().current() &&
           (!parts_.config.acl.tokens.agent.empty() || parts_.holds_tokens());
  }
  Async<model::SavedState> save_state(bool stale) override { return calls_.save_state({}, stale); }
  void add_stats(model::AgentStats& stats) override {
    stats["consul"]["known_servers"] = std::to_string(backend_->servers().alive());
  }

  Status certificate_failure() const override { return certificate_ ? certificate_->failure() : Status(); }
  bool lacks_servers() override { return backend_->servers().alive() == 0; }
  std::string describe_missing_servers(const Pools& /*pools*/) const override { return kNoServers; }
  Status cluster_status() override {
    if (lacks_servers()) return {Code::kUnavailable, kNoServers};
    if (!certificate_failure().ok())
      return {Code::kUnavailable, "auto_encrypt: this agent has no certificate"};
    if (const Status calls = env::TaskRegister::status(parts_.env, "rpc"); !calls.ok())
      return {Code::kUnavailable, "no server answers: " + calls.message()};
    return backend_->defaults().current() ? Status()
                                          : Status(Code::kUnavailable, "no server has answered yet");
  }

 private:
  std::unique_ptr<client::ClientBackend> make_backend() {
    const agent::Config& config = parts_.config;
    return std::make_unique<client::ClientBackend>(
        parts_.env, config.node_name,
        accounting_.attach({.datacenter = config.datacenter,
                            .dial = parts_.tls.dial(config.datacenter),
                            .timeout = timeout_or_none(config.limits.rpc_client_timeout),
                            .hold = config.rpc_hold_timeout}),
        token_options(config),
        client::ClusterDefaults::Options{
            .local = {config.acl.enabled, config.acl.default_policy != "deny",
                      config.default_intention_policy},
            .agent_token = [&config] { return agent_token(config.acl.tokens).secret(); },
            .on_change = std::bind_front(&ClientRole::use_defaults, this)});
  }

  client::RpcAccounting::TokenUse use_of(const std::string& token) const {
    const agent::AclTokensConfig& tokens = parts_.config.acl.tokens;
    return {.acls_enabled = parts_.config.acl.enabled || learned_->acls_enabled,
            .by_agent = token == agent_token(tokens).secret(),
            .by_anybody = acl::is_anonymous(token) || token == tokens.default_token || token == tokens.dns};
  }

  void apply_rpc_limit() {
    accounting_.set_limit(parts_.config.limits.rpc_rate, parts_.config.limits.rpc_max_burst);
  }

  void use_defaults(const acl::DefaultPolicies& policies) {
    learned_->acls_enabled = policies.acls_enabled;
    if (!parts_.config.acl.enabled) acl_marker_.set(policies.acls_enabled);
    learned_->acl_allow = policies.acl_allow;
    learned_->intention_allow = policies.intention_allow;
    parts_.set_intention_default(policies.intention_allow);
  }

  void on_member(const gossip::Member& member) {
    client::ServerList& servers = backend_->servers();
    const bool had_none = servers.alive() == 0;
    servers.on_member(member);
    if (servers.alive() > 0 && gossip::read_server(member)) backend_->defaults().refresh();
    if (!had_none || servers.alive() == 0) return;
    if (certificate_) certificate_->hurry();
    parts_.sync();
  }

  const Parts parts_;
  client::RpcAccounting accounting_{parts_.metrics, std::bind_front(&ClientRole::use_of, this)};
  AclMarker acl_marker_{parts_.env};
  const std::shared_ptr<http::LearnedDefaults> learned_ = std::make_shared<http::LearnedDefaults>();
  std::unique_ptr<client::ClientBackend> backend_;
  rpc::RemoteCalls calls_;
  std::optional<IssuedCertificate> certificate_;
};

}  // namespace

std::unique_ptr<Role> make_client_role(Role::Parts parts) {
  return std::make_unique<ClientRole>(std::move(parts));
}

}  // namespace discovery::node
