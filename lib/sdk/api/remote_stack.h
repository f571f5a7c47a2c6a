#pragma once

#include <memory>
#include <optional>

#include "lib/agent/remote/options.h"
#include "lib/agent/remote/remote_agent.h"
#include "lib/agent/remote/remote_backend.h"
#include "lib/agent/remote/remote_events.h"
#include "lib/agent/stack/program_backend.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/sdk/api/mode_stack.h"

namespace discovery::api {

/// An agent that asks another one over HTTP. Threads: the loop's.
class RemoteStack final : public ModeStack {
 public:
  RemoteStack(env::Env& env, AgentOptions options)
      : env_(env), options_(std::move(options)), metrics_(env.clock(), {}) {}

  Status start() override;
  void shutdown(Duration grace, UniqueFunction<void()> done) override;
  node::Parts parts() override;
  std::string http_address() const override { return {}; }
  std::string dns_address() const override { return {}; }

  const AgentOptions& options() const override { return options_; }
  Status set_credentials(AgentOptions options) override;
  Status reload() override { return set_credentials(options_); }
  Status reload_token() override;
  Status reload_certificates() override;
  bool has_unsent_changes() const override { return agent_->is_removing(); }
  Status readiness() override { return {}; }
  void leave(UniqueFunction<void()> done) override { flush(std::move(done)); }
  void flush(UniqueFunction<void()> done) override;
  void request(http1::ClientRequest request, const Call& call, Responded done) override;
  std::string default_token() const override { return backend_->link().options().token; }
  std::unique_ptr<Views> make_views() override { return nullptr; }
  void register_services(std::vector<model::ServiceSpec> specs, const Call& call, Done done) override;
  void deregister_service(const std::string& id, const Call& call, Done done) override;
  void set_maintenance(const std::string& id, bool enable, const std::string& reason, const Call& call,
                       Done done) override;
  void release_service(const std::string& id) override { agent_->release_service(id); }

  remote::RemoteBackend& backend() noexcept { return *backend_; }

 private:
  /// Sets the gauges that tell of the way to the other agent.
  void show_link();
  void end();

  env::Env& env_;
  AgentOptions options_;
  metrics::Registry metrics_;
  std::unique_ptr<env::Workers> verifying_;  ///< saved snapshots; null until needed
  std::unique_ptr<remote::RemoteBackend> backend_;
  // These ask the backend, so they go first.
  std::optional<node::ProgramBackend> program_;
  std::unique_ptr<remote::RemoteAgent> agent_;
  std::unique_ptr<remote::RemoteEvents> events_;
  UniqueFunction<void()> ended_;  // while it shuts down
  std::unique_ptr<env::Timer> patience_;
};

}  // namespace discovery::api
