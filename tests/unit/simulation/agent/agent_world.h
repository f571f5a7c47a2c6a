#pragma once

/// \file
/// A whole agent on a simulated machine, and another machine that asks it.

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"
#include "lib/net/http1/client.h"
#include "lib/node/agent_stack.h"

namespace discovery::node::testing {

inline Result<std::unique_ptr<AgentStack>> create_agent(env::SimEnv& machine, agent::Config config,
                                                        AgentHost host = {}) {
  config.dev_mode = true;
  config.node_id = "8d85027d-1b8b-63af-a8a8-08c1179ed0a3";
  config.bind_addr = machine.address();
  config.client_addr = {machine.address()};
  host.dns_over_udp = false;
  return AgentStack::create(machine, std::move(config), std::move(host));
}

/// An agent that serves on its machine.
inline std::unique_ptr<AgentStack> make_agent(env::SimEnv& machine, agent::Config config,
                                              AgentHost host = {}) {
  auto agent = create_agent(machine, std::move(config), std::move(host));
  REQUIRE(agent.ok());
  return *std::move(agent);
}

struct World {
  env::Simulation simulation;
  env::SimEnv& machine;
  env::SimEnv& client;
  std::unique_ptr<AgentStack> agent;

  explicit World(std::uint64_t seed = 1) : World(seed, agent::Config(), AgentHost()) {}
  World(std::uint64_t seed, agent::Config config, AgentHost host)
      : simulation(seed), machine(simulation.add_env("server")), client(simulation.add_env("client")) {
    config.node_name = "one";
    agent = make_agent(machine, std::move(config), std::move(host));
    REQUIRE(agent->start().ok());
  }

  /// A request from another machine.
  struct Call {
    std::optional<Result<http1::ClientResponse>> result;
    Duration answered_at{};
    std::unique_ptr<http1::Fetch> fetch;
  };
  std::unique_ptr<Call> begin(std::string method, std::string target, std::string body = {}) {
    auto call = std::make_unique<Call>();
    http1::ClientRequest request;
    request.method = std::move(method);
    request.target = std::move(target);
    request.host = "agent";
    request.body = std::move(body);
    http1::ClientLimits limits;
    limits.timeout = std::chrono::hours(1);
    call->fetch = http1::fetch(client, agent->facts().http.at(0), std::move(request), limits,
                               [this, raw = call.get()](Result<http1::ClientResponse> response) {
                                 raw->result = std::move(response);
                                 raw->answered_at = simulation.now();
                               });
    return call;
  }
  http1::ClientResponse ask(std::string method, std::string target, std::string body = {}) {
    const auto call = begin(std::move(method), std::move(target), std::move(body));
    REQUIRE(simulation.run_until([&] { return call->result.has_value(); }, std::chrono::seconds(10)));
    REQUIRE(call->result->ok());
    return **call->result;
  }
};

inline bool has(const http1::ClientResponse& response, const std::string& part) {
  return response.body.find(part) != std::string::npos;
}

}  // namespace discovery::node::testing
