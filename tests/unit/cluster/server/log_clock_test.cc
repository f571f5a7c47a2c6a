// Key history and protection under a wrong wall clock.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/cluster/server/log/raft_log.h"
#include "lib/model/log/clock_entry.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

constexpr Duration kTwoMonths = 60 * 24h;

/// A durable server with one replaced value and one protected instance, which both last ten minutes.
struct ClockWorld : World {
  static std::unique_ptr<ReplicatedLog> on_disk(env::Env& env) {
    raft::NodeOptions options;
    options.directory = "/data/raft";
    options.core.id = "one";
    options.bootstrap = {{raft::Server::kVoter, "one", "10.0.0.1:8300"}};
    return std::make_unique<RaftLog>(env, std::move(options), nullptr);
  }

  explicit ClockWorld(Duration skew = {}) : World({}, on_disk) {
    machine.set_wall_skew(skew);
    await_leader();
    REQUIRE(apply(model::HistoryCommand{.policy = {"", 10, 10min}}).ok());
    REQUIRE(apply(model::ProtectionCommand{false, {"web", 1, 10min}}).ok());
    for (const char* status : {"passing", "critical"}) {
      REQUIRE(put("password", status).ok());
      model::RegisterCommand command;
      command.node = "n";
      command.address = "10.0.0.9";
      command.service.emplace().name = "web";
      command.checks.emplace_back().check_id = "db";
      command.checks.back().status = status;
      REQUIRE(apply(command).ok());
    }
  }

  void await_leader() {
    REQUIRE(simulation.run_until([this] { return server->leader() != nullptr; }, 1min));
  }
  /// A new leader knows only what is in the log, whether it is another server or the same one.
  void restart(Duration outage = {}) {
    server.reset();
    simulation.run_for(outage);
    ServerOptions options;
    options.node.name = "one";
    options.node.address = "10.0.0.1";
    server = std::make_unique<Server>(machine, std::move(options), on_disk(machine));
    REQUIRE(server->start().ok());
    await_leader();
  }
  void set_clock(Duration skew, bool restarts) {
    machine.set_wall_skew(skew);
    if (restarts) restart();
  }

  model::KeyVersions versions(const std::string& key) {
    return std::get<model::KeyVersions>(ask(model::ListKeyVersions{key})->value());
  }
  ProtectionStatus protection() {
    return std::get<model::Protections>(ask(model::ListProtections{"web"})->value()).at(0);
  }
  /// Whether both still last, or neither does.
  void check_lasting(bool expected) {
    CHECK(versions("password").size() == (expected ? 2U : 1U));
    CHECK(protection().protected_instances == (expected ? 1U : 0U));
  }
  std::ptrdiff_t jumps() const {
    return std::count_if(machine.log_lines().begin(), machine.log_lines().end(), [](const auto& line) {
      return line.message.find("wall clock jumped") != std::string::npos;
    });
  }
  Duration wall() { return machine.clock().wall().time_since_epoch(); }
};

TEST_CASE("a wrong clock neither hastens nor delays expiry", "[history][protection][clock]") {
  const auto skew = GENERATE(as<Duration>(), kTwoMonths, -kTwoMonths, 1h, -1h, 2min, 1000 * kTwoMonths);
  const bool restarts = GENERATE(false, true);
  const bool corrected = GENERATE(false, true);
  CAPTURE(skew.count(), restarts, corrected);
  ClockWorld world;
  world.simulation.run_for(5min);
  world.set_clock(skew, restarts);
  for (const char* value : {"1", "2"}) REQUIRE(world.put("meanwhile", value).ok());
  world.simulation.run_for(4s);
  if (corrected) world.set_clock({}, restarts);
  world.simulation.run_for(4min + 45s);
  world.check_lasting(true);
  world.simulation.run_for(40s);
  world.check_lasting(false);
  CHECK(world.jumps() == (corrected ? 2 : 1));
  CHECK(world.versions("meanwhile").size() == 2);
  world.simulation.run_for(5min);
  CHECK(world.versions("meanwhile").size() == 1);
}

TEST_CASE("correcting a clock that was wrong from the start destroys nothing", "[history][clock]") {
  ClockWorld world(GENERATE(as<Duration>(), kTwoMonths, -kTwoMonths, -1000 * kTwoMonths));
  world.set_clock({}, GENERATE(false, true));
  world.simulation.run_for(9min + 50s);
  world.check_lasting(true);
  world.simulation.run_for(20s);
  world.check_lasting(false);
}

TEST_CASE("a change of the leader delays expiry by one tick at most", "[history][protection][clock]") {
  const bool skewed = GENERATE(false, true);
  CAPTURE(skewed);
  ClockWorld world;
  for (int round = 0; round < 19; ++round) {
    world.simulation.run_for(30s);
    world.set_clock(skewed && round % 2 == 0 ? kTwoMonths : 0s, true);
  }
  world.check_lasting(true);
  // A leader that distrusts its clock loses the time since the last tick, here at most 10 s.
  world.simulation.run_for(33s + (skewed ? 19 * 10s : 0s));
  world.check_lasting(false);
  CHECK((world.jumps() == 0) == !skewed);
}

TEST_CASE("changes keep their wall-clock times across an outage, which does not age them",
          "[history][clock]") {
  ClockWorld world;
  const Duration before = world.wall();
  world.restart(7 * 24h);
  REQUIRE(world.put("password", "later").ok());
  const model::KeyVersions versions = world.versions("password");
  REQUIRE(versions.size() == 3);
  CHECK(std::chrono::abs(versions[0].time - world.wall()) < 2s);
  CHECK(std::chrono::abs(versions[1].time - before) < 2s);
  CHECK(versions[1].replaced_time == versions[0].time);
  CHECK(std::chrono::abs(world.protection().until.value().time_since_epoch() - world.wall() - 10min) < 4s);
}

TEST_CASE("a clock entry keeps its largest jumps", "[history][clock]") {
  model::ClockEntry entry{1000s};
  entry.add({1, 1h});
  for (Index index = 2; index < 100; ++index) entry.add({index, 1h + index * 2s});
  const model::ClockEntry read = model::ClockEntry::parse(entry.to_string());
  CHECK(read.jumps.size() == model::ClockEntry::kMaxJumps);
  CHECK(read.wall_time(5s, 1) == 5s);
  CHECK(read.wall_time(5s, 2) == 1h + 5s);
  CHECK(read.offset_at() == 1h + 198s);
  CHECK(model::ClockEntry::parse("7 1:x").to_string() == "7");
}

}  // namespace
}  // namespace discovery::server
