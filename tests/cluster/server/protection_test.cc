#include <cmath>
#include <string>

#include <catch2/catch.hpp>

#include "tests/cluster/server/server_world.h"

namespace discovery::server {
namespace {

/// "web" on the nodes "a" to "f", with a threshold of one half.
struct ProtectionWorld : World {
  ProtectionWorld() {
    report("abcdef", "passing");
    REQUIRE(apply(model::ProtectionCommand{false, {"Web", 0.5, 1min}}).ok());
  }
  void report(std::string_view nodes, const char* status, const char* id = "db",
              const char* service = "web") {
    for (const char node : nodes) {
      model::RegisterCommand command;
      command.node = node;
      command.address = "10.0.0.9";
      command.service.emplace().name = "web";
      model::HealthCheck& check = command.checks.emplace_back();
      check.check_id = id;
      check.service_id = service;
      check.status = status;
      check.output = std::to_string(++reports);
      REQUIRE(apply(command).ok());
    }
  }
  static model::Query passing() { return model::ListServiceHealth{"web", {}, {}, true}; }
  /// Protected instances are followed by "!".
  std::string served() {
    std::string nodes;
    const auto answer = ask(passing());
    for (const auto& row : std::get<model::CheckServiceNodes>(answer->value()))
      nodes += row.node->name + (row.is_protected ? "!" : "");
    return nodes;
  }
  int reports = 0;
};

TEST_CASE("protection adds the instances that passed last, up to the threshold", "[protection]") {
  ProtectionWorld world;
  world.report("fae", "critical");
  CHECK(world.served() == "bcd");
  world.report("db", "critical", "of-node", "");
  CHECK(world.served() == "b!cd!");
  world.report("a", "critical");  // only new output
  world.report("a", "critical", "second");
  CHECK(world.served() == "b!cd!");
  world.report("f", "passing");
  CHECK(world.served() == "b!cf");
  world.report("e", "warning");
  CHECK(world.served() == "ce!f");
  REQUIRE(world.apply(model::ProtectionCommand{true, {"web"}}).ok());
  CHECK(world.served() == "cf");
}

TEST_CASE("protection skips instances in maintenance, deregistered or never passing", "[protection]") {
  ProtectionWorld world;
  world.report("abcdef", "critical");
  world.report("f", "critical", "_node_maintenance", "");
  world.report("e", "critical", "_service_maintenance:web");
  CHECK(world.served() == "c!d!");
  REQUIRE(world.apply(model::DeregisterCommand{"", "d", "web", "", ""}).ok());
  CHECK(world.served() == "b!c!");
  world.report("dwxyz", "critical");
  CHECK(world.served() == "a!b!c!");
}

TEST_CASE("protection ends after its duration and wakes blocking queries", "[protection]") {
  ProtectionWorld world;
  world.simulation.run_for(10min);
  world.report("abcde", "critical");
  world.simulation.run_for(30s);
  world.report("f", "critical");
  const Waiting waiting(world, ProtectionWorld::passing(), world.ask(ProtectionWorld::passing())->meta.index);
  world.simulation.run_for(29s);
  CHECK(world.served() == "d!e!f!");
  CHECK_FALSE(waiting.result.has_value());
  world.simulation.run_for(3s);
  CHECK(waiting.result.has_value());
  CHECK(world.served() == "f!");
  world.simulation.run_for(30s);
  CHECK(world.served().empty());
}

TEST_CASE("invalid protection policies are refused by name", "[protection]") {
  World world;
  const auto refusal = [&](const ProtectionPolicy& policy) -> std::string {
    return world.apply(model::ProtectionCommand{false, policy}).status().message();
  };
  for (const double threshold : {0.0, -1.0, 50.0, std::nan("")})
    CHECK_THAT(refusal({"web", threshold}), Catch::Contains("Threshold"));
  CHECK_THAT(refusal({"web", 1, 25h}), Catch::Contains("MaxDuration"));
  CHECK_THAT(refusal({"", 1}), Catch::Contains("service name"));
}

}  // namespace
}  // namespace discovery::server
