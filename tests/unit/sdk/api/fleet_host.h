#pragma once

#include <memory>
#include <string>
#include <utility>

#include <discovery/registry.h>

#include "lib/model/acl/acl.h"
#include "lib/sdk/api/handle_access.h"
#include "lib/sdk/api/open_session.h"
#include "lib/sdk/api/running_agent.h"
#include "lib/sdk/embedded/local_stack.h"
#include "tests/unit/node/fleet.h"

namespace discovery::api {

using namespace std::chrono_literals;

/// The public API on a simulated cluster: inside one of its agents, or in remote mode.
class FleetHost {
 public:
  FleetHost(node::Fleet& fleet, std::size_t agent) : core_(AgentCore::create(nullptr)) {
    node::Parts parts = fleet.agent(agent).parts();
    stack_ = std::make_unique<LocalStack>(*parts.env, fleet.agent(agent));
    parts.stack = stack_.get();
    core_->attach(parts);
  }
  FleetHost(env::Env& machine, const AgentOptions& options)
      : running_(*RunningAgent::start_on(machine, options, nullptr)), core_(running_->core()) {}
  ~FleetHost() {
    if (!running_) core_->detach();
  }
  FleetHost(const FleetHost&) = delete;
  FleetHost& operator=(const FleetHost&) = delete;

  AgentCore& core() const { return *core_; }
  Registry registry() const { return HandleAccess::registry(core_); }
  KVStore kv() const { return HandleAccess::kv(core_); }
  Async<Session> open_session(SessionSpec spec = {}, const Call& call = {}) const {
    return map_async<Session>(OpenSession::open(core_, std::move(spec), call), HandleAccess::session);
  }

 private:
  std::unique_ptr<LocalStack> stack_;
  std::unique_ptr<RunningAgent> running_;
  std::shared_ptr<AgentCore> core_;
};

/// `mode` is "embedded" (outside the cluster), "server", "client" or "remote".
inline std::unique_ptr<FleetHost> host_in(node::Fleet& fleet, const std::string& mode) {
  if (mode == "server") return std::make_unique<FleetHost>(fleet, 0);
  if (mode == "client") return std::make_unique<FleetHost>(fleet, fleet.add("host"));
  AgentOptions options{.node = "host"};
  if (mode == "remote") options = {.mode = Mode::kRemote, .remote_urls = {"http://s1:8500"}};
  return std::make_unique<FleetHost>(fleet.world.add_env("host"), options);
}

template <class T>
Result<T> result_of(node::Fleet& fleet, Async<T> operation) {
  const auto result = node::Fleet::begin(std::move(operation));
  if (!fleet.world.run_until([&] { return result->has_value(); }, 5min)) FAIL("the operation hangs");
  return std::move(**result);
}

template <class T>
T value_of(node::Fleet& fleet, Async<T> operation) {
  Result<T> result = result_of(fleet, std::move(operation));
  if (!result.ok()) FAIL(result.status().to_string());
  return *std::move(result);
}

template <class T>
std::string code_of(node::Fleet& fleet, Async<T> operation) {
  return std::string(to_string(result_of(fleet, std::move(operation)).status().code()));
}

inline constexpr const char* kFleetRootToken = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a11";

/// Default deny. Every agent but "tokenless" has an agent token.
inline void deny_by_default(agent::Config& config) {
  config.primary_datacenter = "dc1";
  config.acl = {.enabled = true, .default_policy = "deny"};
  if (config.server) config.acl.tokens.initial_management = kFleetRootToken;
  if (config.node_name != "tokenless") config.acl.tokens.agent = kFleetRootToken;
}

inline model::Outcome change_acls(node::Fleet& fleet, model::AclChange change) {
  const model::AclCommand command{std::make_shared<const model::AclChange>(std::move(change))};
  const std::size_t leader = fleet.await_leader();
  fleet.world.run_for(1s);  // the leader creates the root token
  return value_of(fleet, fleet.backend(leader).apply(command, {.token = kFleetRootToken}));
}

/// A token with the identity of one service.
inline model::AclToken service_token(node::Fleet& fleet, const std::string& service) {
  const auto token =
      std::make_shared<const model::AclToken>(model::AclToken{.service_identities = {{service}}});
  const auto made = change_acls(fleet, {.kind = model::AclKind::kToken, .records = {token}});
  return *std::get<model::AclTokenPtr>(std::get<model::AclRecords>(made.details->value()).at(0));
}

}  // namespace discovery::api
