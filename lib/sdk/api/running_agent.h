#pragma once

#include <memory>
#include <string>
#include <vector>

#include <discovery/agent.h>
#include <discovery/env.h>
#include <discovery/metric.h>

#include "lib/agent/stack/stack.h"
#include "lib/agent/stack/stack_thread.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/sdk/api/agent_core.h"
#include "lib/sdk/api/credential_files.h"
#include "lib/sdk/api/observer_queue.h"

namespace discovery::api {

/// What is behind an Agent: its stack, on a thread of its own or on somebody's loop, and the core that the
/// handles share.
class RunningAgent {
 public:
  /// As Agent::start().
  static Result<std::unique_ptr<RunningAgent>> start(const AgentOptions& options, Environment environment);
  /// The same for a stack of any kind. `environment` has all that the stack is to log to.
  static Result<std::unique_ptr<RunningAgent>> start(node::MakeStack make, const Environment& environment);
  /// On the loop of `env`, which outlives it, e.g. of a simulated machine. Here and at its destruction the
  /// caller is on that loop.
  static Result<std::unique_ptr<RunningAgent>> start_on(env::Env& env, const AgentOptions& options,
                                                        std::shared_ptr<Executor> executor);
  static Result<std::unique_ptr<RunningAgent>> start_on(env::Env& env, node::MakeStack make,
                                                        std::shared_ptr<Executor> executor);
  ~RunningAgent();
  RunningAgent(const RunningAgent&) = delete;
  RunningAgent& operator=(const RunningAgent&) = delete;
  /// Destroys it for a handle's destructor, wherever that is called.
  static void end(std::unique_ptr<RunningAgent> running);

  const std::shared_ptr<AgentCore>& core() const noexcept { return core_; }
  const std::string& http_address() const noexcept { return http_; }
  const std::string& dns_address() const noexcept { return dns_; }
  /// Whose loop it is on; null: it has a thread of its own. Threads: the loop's.
  const env::Env* env() const noexcept { return stack_ ? core_->parts().env : nullptr; }
  /// What it has counted and measured so far, by name.
  Async<std::vector<Metric>> metrics() const;

 private:
  explicit RunningAgent(std::shared_ptr<Executor> executor, std::shared_ptr<ObserverQueue> changes = nullptr)
      : changes_(std::move(changes)), core_(AgentCore::create(std::move(executor), changes_)) {}
  Status begin_in(const Environment& environment, node::MakeStack make);
  void begin(env::Env& env, node::Stack& stack, bool has_own_thread);
  void follow(std::unique_ptr<CredentialFiles> files);
  Status begin_on(env::Env& env, node::MakeStack make);

  const std::shared_ptr<ObserverQueue> changes_;  // null unless it is an Agent
  const std::shared_ptr<AgentCore> core_;
  std::string http_, dns_;
  std::unique_ptr<CredentialFiles> credential_files_;  // null unless it is an Agent
  std::unique_ptr<env::AsioEnv> env_;                  // on a host's io_context
  std::unique_ptr<node::Stack> stack_;                 // on somebody's loop
  std::unique_ptr<node::StackThread> thread_;          // else
};

}  // namespace discovery::api
