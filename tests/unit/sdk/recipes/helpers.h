#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/leader.h>
#include <discovery/testing/simulation.h>

#include "tests/support/environment.h"

namespace discovery::recipes_test {

using namespace std::chrono_literals;
using World = testing::Simulation;

template <class T>
T value_of(Result<T> result) {
  INFO(result.status().to_string());
  REQUIRE(result.ok());
  return *std::move(result);
}

inline void check_error(const Status& status, Code code, const std::string& text) {
  INFO(status.to_string());
  CHECK(status.code() == code);
  CHECK(status.message().find(text) != std::string::npos);
}

/// Waits in real time.
inline bool eventually(const std::function<bool()>& reached) {
  const auto deadline = std::chrono::steady_clock::now() + 20s;
  while (!reached() && std::chrono::steady_clock::now() < deadline) std::this_thread::sleep_for(2ms);
  return reached();
}

/// An agent that serves HTTP on the loopback address of its machine.
inline AgentOptions local_daemon() { return {.data_dir = "/data", .http_listen = "127.0.0.1:8500"}; }

/// A simulated program that leads until it is told to stop.
struct Candidate {
  Candidate(World& world, const std::string& machine, LeaderOptions options = {},
            AgentOptions agent_options = {.mode = Mode::kRemote})
      : agent(value_of(world.start(std::move(agent_options), machine))) {
    if (options.key.empty()) options.key = "leader";
    options.on_error = [this](const Status& error) { errors.push_back(error); };
    leadership = value_of(lead_async(*agent, std::move(options), [this](const Term& term) {
      terms.push_back(term);
      return term.stopped();
    }));
  }
  Candidate(const Candidate&) = delete;
  Candidate& operator=(const Candidate&) = delete;

  bool leading() const { return leadership->leading() && !terms.empty() && terms.back().alive(); }
  /// Closes its sockets without releasing anything.
  void kill() { agent.reset(); }

  std::vector<Term> terms;
  std::vector<Status> errors;
  std::unique_ptr<Agent> agent;
  std::optional<Leadership> leadership;
};

}  // namespace discovery::recipes_test
