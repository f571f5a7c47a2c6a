#include <algorithm>
#include <cmath>
#include <string>

#include <catch2/catch.hpp>

#include "lib/model/catalog/prepared_query.h"
#include "tests/unit/cluster/server/server_world.h"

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
  CHECK(world.served() == "b!c!");
}

TEST_CASE("new instances do not bring a failed one back", "[protection]") {
  ProtectionWorld world;
  world.report("a", "critical");
  world.report("stuvwxyz", "critical");
  CHECK(world.served() == "bcdef");
}

TEST_CASE("instances on failed nodes are protected last", "[protection]") {
  ProtectionWorld world;
  world.report("abcd", "critical");
  world.report("ef", "critical", "serfHealth", "");
  CHECK(world.served() == "b!c!d!");
}

TEST_CASE("the start and the end of protection are logged once", "[protection]") {
  ProtectionWorld world;
  const auto logged = [&](const char* text) {
    world.simulation.run_for(1s);
    const auto& lines = world.machine.log_lines();
    return std::count_if(lines.begin(), lines.end(),
                         [text](const auto& line) { return line.message.find(text) != std::string::npos; });
  };
  world.report("abcd", "critical");
  CHECK(logged(R"(protection of service "web" is active: 2 of 6)") == 1);
  world.report("e", "critical");
  CHECK(logged("is active") == 1);
  CHECK(logged("has ended") == 0);
  world.simulation.run_for(2min);
  CHECK(logged(R"(protection of service "web" has ended)") == 1);
}

TEST_CASE("prepared queries return protected instances, unless they can fail over", "[protection]") {
  ProtectionWorld world;
  const auto found = [&](std::int64_t nearest) {
    auto query = std::make_shared<model::PreparedQuery>();
    query->service = {.service = "web", .failover = {.nearest_n = nearest}, .only_passing = true};
    const auto answer = world.ask(model::ExecutePreparedQuery{.id_or_name = "q", .given = query});
    return std::get<model::QueryExecutions>(answer->value()).at(0)->nodes.size();
  };
  world.report("abcde", "critical");
  CHECK(found(0) == 3);
  CHECK(found(1) == 3);
  world.report("f", "critical");
  CHECK(found(0) == 3);
  CHECK(found(1) == 0);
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
