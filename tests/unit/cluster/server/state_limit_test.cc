#include "lib/cluster/server/requests/state_limit.h"

#include <catch2/catch.hpp>

#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

/// A state for snapshots of 4 MiB, whose log is never compacted.
struct LimitedState {
  Status write(const model::Command& command) {
    const std::string entry = model::encode(command);
    if (Status status = limit.admit(command, entry.size()); !status.ok()) return status;
    logged += entry.size();
    return machine.apply(++index, entry).status();
  }
  Status put(int key, std::size_t bytes = 100'000) {
    return write(model::KvOperation{Verb::kSet, "k/" + std::to_string(key), std::string(bytes, 'v')});
  }
  Status offer(const std::string& service, const std::string& output) {
    model::RegisterCommand command;
    command.node = "n";
    command.address = "10.0.0.9";
    command.service.emplace().name = service;
    command.check.emplace().check_id = "c";
    command.check->output = output;
    REQUIRE(model::validate(command).ok());
    return write(command);
  }

  env::Simulation simulation{1};
  StateMachine machine{[](Index, const state::Touched&, const state::Aftermath&) {}};
  Index index = 0;
  std::uint64_t logged = 0;
  StateLimit limit{simulation.add_env("one"), machine.store(), [this] { return logged; }, 4U << 20};
};

TEST_CASE_METHOD(LimitedState, "a full state refuses only new data, until some is deleted", "[state_limit]") {
  REQUIRE(offer("web", "").ok());
  int keys = 0;
  while (keys < 31) REQUIRE(put(keys++).ok());
  simulation.run_for(2s);
  CHECK(limit.health().ok());
  while (keys < 33) REQUIRE(put(keys++).ok());
  simulation.run_for(2s);
  CHECK_THAT(limit.health().message(), Catch::Contains("takes 3 MiB"));
  while (keys < 50 && put(keys).ok()) ++keys;
  CHECK(keys == 40);
  simulation.run_for(2s);
  while (keys < 5000 && put(keys, 0).ok()) ++keys;

  CHECK(put(0, 100'001).code() == Code::kResourceExhausted);
  CHECK(offer("api", "").code() == Code::kResourceExhausted);
  CHECK(write(model::TxnCommand{{model::KvOperation{Verb::kSet, "k/new-key", "v"}}}).code() ==
        Code::kResourceExhausted);
  CHECK_THAT(limit.health().message(), Catch::Contains("new data is refused"));
  CHECK(put(0).ok());
  CHECK(offer("web", "connection refused").ok());
  CHECK(limit.admit(model::SessionCommand{}, 500).ok());
  CHECK(limit.admit(model::TxnCommand{{model::CheckOperation{"get", {}}}}, 500).ok());  // precedes a removal
  CHECK(limit.admit(model::KvOperation{Verb::kLock, "leader", "me"}, 500).ok());

  REQUIRE(write(model::KvOperation{Verb::kDeleteTree, "k/", ""}).ok());
  simulation.run_for(2s);
  CHECK(limit.health().ok());
  CHECK(put(0).ok());
}

TEST_CASE_METHOD(LimitedState, "a long log does not make a small state full", "[state_limit]") {
  for (int round = 0; round < 60; ++round) {
    REQUIRE(put(0).ok());
    simulation.run_for(1s);
  }
  CHECK(put(1).ok());
  CHECK(limit.health().ok());
}

TEST_CASE_METHOD(LimitedState, "a new leader admits some data before it has measured", "[state_limit]") {
  logged = 8U << 20;
  CHECK(offer("web", "").ok());
  CHECK(put(0, 1000).ok());
  CHECK_THAT(put(1, 1000).message(), Catch::Contains("try again"));
  simulation.run_for(1s);
  CHECK(put(1).ok());
}

}  // namespace
}  // namespace discovery::server
