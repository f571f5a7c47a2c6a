#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/node/agent_stack.h"
#include "lib/sdk/api/mode_stack.h"

namespace discovery::api {

/// An agent in this process: embedded, client or server. It runs the same node::AgentStack as the daemon.
class LocalStack final : public ModeStack {
 public:
  LocalStack(env::Env& env, AgentOptions options, node::AgentHost host)
      : env_(env), options_(std::move(options)), host_(std::move(host)) {}
  /// Around an agent that is already running, and outlives this. Do not call start().
  LocalStack(env::Env& env, node::AgentStack& agent) : env_(env), agent_(&agent) {}

  Status start() override;
  void shutdown(Duration grace, UniqueFunction<void()> done) override {
    agent_->shutdown(grace, std::move(done));
  }
  node::Parts parts() override { return agent_->parts(); }
  std::string http_address() const override { return agent_->http_address(); }
  std::string dns_address() const override { return agent_->dns_address(); }

  const AgentOptions& options() const override { return options_; }
  Status set_credentials(AgentOptions options) override;
  Status reload() override;
  Status reload_token() override;
  Status reload_certificates() override;
  Status readiness() override { return unreachable_.ok() ? agent_->readiness() : unreachable_; }
  void leave(UniqueFunction<void()> done) override;
  void request(http1::ClientRequest request, const Call& call, Responded done) override;
  std::string default_token() const override { return program_token(agent_->config().acl.tokens); }
  std::string views_directory() override;
  std::unique_ptr<Views> make_views() override;
  void register_services(std::vector<model::ServiceSpec> specs, const Call& call, Done done) override;
  void deregister_service(const std::string& id, const Call& call, Done done) override;
  void set_maintenance(const std::string& id, bool enable, const std::string& reason, const Call& call,
                       Done done) override;
  model::LocalAgent& owned_checks() override;
  void release_service(const std::string& id) override;

 private:
  agent::NodeAgent& node_agent() { return agent_->node_agent(); }
  /// `done`, which first records its result in the audit log.
  Done audited(model::Activity activity, const Call& call, Done done);
  Status check_addresses(const agent::Config& config);
  Result<agent::Config> reread_config();

  env::Env& env_;
  AgentOptions options_;
  node::AgentHost host_;  // until start()
  Status unreachable_;    // why other members cannot reach this one
  bool has_left_ = false;
  std::vector<UniqueFunction<void()>> awaiting_leave_;
  std::unique_ptr<node::AgentStack> own_agent_;
  node::AgentStack* agent_ = nullptr;
};

}  // namespace discovery::api
