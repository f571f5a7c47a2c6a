// The cluster recovers by itself from address changes and replaced servers, and reports staleness truthfully.

#include <catch2/catch.hpp>

#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

void require_healthy(Fleet& fleet, Duration within) {
  std::string defect;
  fleet.eventually([&] { return (defect = fleet.cluster_defect()).empty(); }, within);
  INFO(defect);
  REQUIRE(defect.empty());
}

TEST_CASE("servers that all restart at other addresses elect a leader, and clients find them",
          "[node][healing]") {
  const bool swapped = GENERATE(false, true);
  Fleet fleet(GENERATE(1U, 2U, 3U));
  const std::size_t client = fleet.add("c1");
  require_healthy(fleet, 20s);
  REQUIRE(fleet.put(client, "a", "1").ok());
  for (std::size_t at = 0; at < 3; ++at) {
    fleet.crash(at);
    fleet.move(at, (swapped ? "10.0.0." : "10.0.9.") + std::to_string((at + 1) % 3 + 1));
  }
  for (std::size_t at = 0; at < 3; ++at) fleet.restart(at);
  require_healthy(fleet, 1min);
  CHECK(fleet.eventually([&] { return fleet.get(client, "a") == "1"; }));
}

TEST_CASE("a single server corrects its own address", "[node][healing]") {
  Fleet fleet(1, 1);
  REQUIRE(fleet.put(0, "a", "1").ok());
  fleet.crash(0);
  fleet.move(0, "10.0.9.9");
  fleet.restart(0);
  require_healthy(fleet, 1s);
  const std::size_t second = fleet.add("s2", [](agent::Config& config) { config.server = true; });
  CHECK(fleet.put(second, "a", "2").ok());
}

TEST_CASE("servers can be moved or replaced one at a time", "[node][healing]") {
  const auto change = GENERATE(as<std::string>(), "move", "wipe", "both");
  CAPTURE(change);
  Fleet fleet(GENERATE(1U, 2U));
  require_healthy(fleet, 20s);
  for (std::size_t at = 0; at < 3; ++at) {
    fleet.crash(at);
    if (change != "wipe") fleet.move(at, "10.0.9." + std::to_string(at + 1));
    if (change != "move") fleet.wipe(at);
    fleet.restart(at);
    require_healthy(fleet, change == "both" ? 90s : 30s);
    REQUIRE(fleet.wait_for(fleet.offer(at, "web")).ok());
  }
  CHECK(fleet.eventually([&] { return fleet.find(0, "web") == "s1 s2 s3 "; }));
}

TEST_CASE("a leader that loses its quorum says so to queries that were blocked", "[node][healing]") {
  Fleet fleet(4);
  require_healthy(fleet, 20s);
  const std::size_t leader = fleet.await_leader();
  model::Read read;
  read.min_index = fleet.put(leader, "a", "1")->index;
  read.wait = 20s;
  read.consistency = GENERATE(Consistency::kStale, Consistency::kDefault, Consistency::kConsistent);
  const auto blocked = Fleet::begin(fleet.backend(leader).query(model::GetKey{"a"}, read));
  fleet.world.run_for(1s);
  fleet.isolate(leader);
  REQUIRE(fleet.world.run_until([&] { return blocked->has_value(); }, 10s));
  const Result<model::Answer>& answer = **blocked;
  if (read.consistency != Consistency::kStale) {
    CHECK(answer.status().message() == "No cluster leader");
  } else {
    REQUIRE(answer.ok());
    CHECK_FALSE(answer->meta.known_leader);
    CHECK(answer->meta.last_contact >= 3s);
    CHECK(answer->meta.last_contact < 4s);
  }
}

TEST_CASE("a read at a deposed leader waits for rpc_hold_timeout at most", "[node][healing]") {
  Fleet fleet(5, 3, [](agent::Config& config) { config.rpc_hold_timeout = 2s; });
  require_healthy(fleet, 20s);
  const std::size_t leader = fleet.await_leader();
  fleet.isolate(leader);
  const Duration began = fleet.world.now();
  CHECK(fleet.get(leader, "a", Consistency::kConsistent) == "No cluster leader");
  CHECK(fleet.world.now() - began < 3s);
}

TEST_CASE("autopilot reports a healthy cluster right after an election and under load", "[node][healing]") {
  Fleet fleet(6);
  const std::size_t leader = fleet.await_leader();
  require_healthy(fleet, 300ms);
  for (int i = 0; i < 400; ++i)
    Fleet::begin(fleet.backend(leader).apply(model::KvOperation{.key = "a", .value = ""}, {}));
  fleet.world.run_for(100ms);
  CHECK(fleet.cluster_defect().empty());
}

TEST_CASE("a follower knows the CA roots as soon as there is a leader", "[node][healing]") {
  Fleet fleet(7);
  const std::size_t follower = (fleet.await_leader() + 1) % 3;
  model::Read read;
  read.consistency = Consistency::kStale;
  CHECK(fleet.wait_for(fleet.backend(follower).query(model::GetAuthority{}, read)).ok());
}

}  // namespace
}  // namespace discovery::node
