// Three servers that find each other by gossip, agree by Raft and ask each other by RPC: whole agents on
// simulated machines, which fall, come back and lose sight of each other.

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

using namespace std::chrono_literals;

TEST_CASE("three servers begin a cluster, and outlive the loss of their leader", "[node][cluster]") {
  Fleet fleet(3);
  const std::size_t leader = fleet.await_leader();
  const std::size_t follower = (leader + 1) % 3, other = (leader + 2) % 3;

  REQUIRE(fleet.put(follower, "a", "1").ok());
  CHECK(fleet.get(other, "a") == "1");
  CHECK(fleet.get(follower, "a", Consistency::kConsistent) == "1");
  CHECK(fleet.world.run_until([&] { return fleet.get(other, "a", Consistency::kStale) == "1"; }, 1s));
  model::SessionCommand create;
  create.session.node = "s1";
  const auto session = fleet.wait_for(fleet.backend(follower).apply(create, {}));
  INFO(session.status().message());
  REQUIRE(session.ok());
  CHECK(fleet.wait_for(fleet.backend(other).renew_session(session->id.str(), {})).ok());

  fleet.crash(leader);
  const auto written = fleet.put(follower, "a", "2");
  INFO(written.status().to_string());
  // It may have gone to the one who fell: then nobody knows what became of it.
  REQUIRE((written.ok() || written.status().code() == Code::kUnknownOutcome));
  const Duration began = fleet.world.now();
  REQUIRE(fleet.put(follower, "a", "2").ok());
  CHECK(fleet.world.now() - began < 7s);
  CHECK(fleet.get(other, "a") == "2");
  fleet.restart(leader);
  (void)fleet.await_leader();
  CHECK(fleet.get(leader, "a") == "2");
  CHECK(fleet.world.run_until([&] { return fleet.all_alike(); }, 1min));
}

TEST_CASE("an idle server writes nothing to its disk", "[node][durable]") {
  Fleet fleet(5, 1, [](agent::Config& config) { config.lan.retry_join.clear(); });
  (void)fleet.await_leader();
  REQUIRE(fleet.put(0, "a", "1").ok());
  REQUIRE(fleet.wait_for(fleet.offer(0, "web")).ok());
  fleet.world.run_for(2min);  // the first coordinate is news

  env::SimFiles& disk = fleet.machine(0).sim_files();
  disk.lose_power_after(1);
  for (int minute = 0; minute < 180; ++minute) {
    fleet.world.run_for(1min);
    REQUIRE(fleet.get(0, "a", Consistency::kConsistent) == "1");
    INFO("minute " << minute);
    REQUIRE(disk.has_power());
  }
  CHECK_FALSE(fleet.put(0, "a", "2").ok());
  CHECK_FALSE(disk.has_power());
}

TEST_CASE("the catalog says of each server how it is", "[node][cluster]") {
  Fleet fleet(4, 4, [](agent::Config& config) { config.bootstrap_expect = 3; });
  const std::size_t leader = fleet.await_leader();
  const std::size_t lost = (leader + 1) % 3;
  const auto health = [&](std::size_t number) -> std::string {
    const auto answer = fleet.wait_for(
        fleet.backend(leader).query(model::ListNodeChecks{"s" + std::to_string(number + 1)}, {}));
    if (!answer.ok()) return answer.status().message();
    const auto& checks = std::get<model::Checks>(answer->value());
    return checks.empty() ? "gone" : checks[0]->status.str();
  };
  for (std::size_t i = 0; i < 3; ++i)
    CHECK(fleet.world.run_until([&] { return health(i) == "passing"; }, 20s));
  fleet.crash(lost);
  CHECK(fleet.world.run_until([&] { return health(lost) == "critical"; }, 30s));
  // Then it is taken out of the cluster, so that another one may fail.
  CHECK(fleet.world.run_until([&] { return health(lost) == "gone"; }, 60s));
  const auto peers = fleet.wait_for(fleet.backend(leader).query(model::ListPeers{}, {}));
  CHECK(std::get<model::Names>(peers->value()).size() == 3);
  // It comes back as one who has to catch up, and gets its vote.
  fleet.restart(lost);
  CHECK(fleet.world.run_until([&] { return health(lost) == "passing"; }, 60s));
  REQUIRE(fleet.put(lost, "back", "1").ok());
}

TEST_CASE("nothing that was acknowledged is lost, whoever falls or loses sight of the others",
          "[node][cluster]") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    INFO("seed " << seed);
    std::mt19937_64 random(seed);
    Fleet fleet(seed);
    (void)fleet.await_leader();
    struct Write {
      std::string key, value;
      Fleet::Waiting<model::Outcome> outcome;
    };
    std::vector<Write> writes;
    for (int step = 0; step < 60; ++step) {
      const std::size_t at = random() % 3;
      const std::size_t next = (at + 1) % 3;
      switch (random() % 12) {
        case 0:
          if (fleet.runs(at) && fleet.runs(next) && fleet.runs((at + 2) % 3)) fleet.crash(at);
          break;
        case 1:
          fleet.part(at, next);
          break;
        default:
          break;
      }
      if (random() % 4 == 0) {
        fleet.join(at, next);
        if (!fleet.runs(at)) fleet.restart(at);
      }
      for (std::size_t i = 0; i < 3; ++i) {
        if (!fleet.runs(i)) continue;
        const std::string name = std::to_string(step) + "-" + std::to_string(i);
        writes.push_back(
            {name, "v" + name,
             Fleet::begin(fleet.backend(i).apply(model::KvOperation{.key = name, .value = "v" + name}, {}))});
      }
      fleet.world.run_for(std::chrono::milliseconds(random() % 2000));
    }
    for (std::size_t i = 0; i < 3; ++i) {
      fleet.join(i, (i + 1) % 3);
      if (!fleet.runs(i)) fleet.restart(i);
    }
    (void)fleet.await_leader(2min);
    REQUIRE(fleet.put(0, "last", "1").ok());
    std::size_t acknowledged = 0;
    for (const Write& write : writes) {
      if (!write.outcome->has_value() || !(*write.outcome)->ok()) continue;
      ++acknowledged;
      REQUIRE(fleet.get(1, write.key, Consistency::kConsistent) == write.value);
    }
    CHECK(acknowledged > writes.size() / 3);
    CHECK(fleet.world.run_until([&] { return fleet.all_alike(); }, 1min));
    for (std::size_t i = 0; i < 3; ++i) CHECK(fleet.failure(i).empty());
  }
}

TEST_CASE("a server that is left alone goes on by peers.json", "[node][cluster]") {
  Fleet fleet(6);
  const std::size_t left = (fleet.await_leader() + 1) % 3;
  REQUIRE(fleet.put(left, "a", "1").ok());
  fleet.world.run_for(1s);
  const std::string id = fleet.agent(left).facts().node_id;
  for (std::size_t i = 0; i < 3; ++i) fleet.crash(i);
  fleet.restart(left);
  CHECK(fleet.get(left, "a") == "No cluster leader");
  env::SimEnv& machine = fleet.machine(left);
  REQUIRE(machine.files()
              .replace("/data/raft/peers.json",
                       R"([{"id": ")" + id + R"(", "address": ")" + machine.address() + R"(:8300"}])")
              .ok());
  for (int life = 0; life < 2; ++life) {
    fleet.crash(left);
    fleet.restart(left);
    CHECK(fleet.get(left, "a") == "1");
    CHECK(fleet.put(left, "b", "2").ok());
    CHECK(machine.files().read("/data/raft/peers.json", 4096).status().code() == Code::kNotFound);
  }
}

TEST_CASE("a quick rebuild does not count on the previous servers", "[node][cluster]") {
  const int servers = GENERATE(1, 3);
  const bool moves = GENERATE(false, true);
  CAPTURE(servers, moves);
  Fleet fleet(8, servers);
  const std::size_t client = fleet.add("client", [](agent::Config& config) { config.server = false; });
  REQUIRE(fleet.eventually([&] { return fleet.put(client, "a", "old").ok(); }));
  fleet.world.run_for(5s);
  for (std::size_t at = 0; at < client; ++at) fleet.crash(at);
  for (std::size_t at = 0; at < client; ++at) {
    fleet.wipe(at);
    if (moves) fleet.move(at, "10.0.9." + std::to_string(at + 1));
    fleet.config_of(at).node_name += "-new";
    fleet.config_of(at).lan.retry_join = {fleet.machine(client).address()};
    fleet.restart(at);
  }
  REQUIRE(fleet.eventually([&] { return fleet.put(client, "a", "new").ok(); }, 2min));
  CHECK(fleet.get(0, "a") == "new");
}

TEST_CASE("a server that bootstrapped with other members gets the leader's", "[node][cluster]") {
  Fleet fleet(GENERATE(1U, 2U));
  const std::string id = fleet.agent(0).facts().node_id;
  fleet.crash_before_election();
  fleet.config_of(0).node_id = id;
  for (std::size_t at = 0; at < 3; ++at) {
    fleet.wipe(at);
    fleet.restart(at);
  }
  REQUIRE(fleet.eventually([&] { return fleet.put(1, "a", "1").ok(); }));
  fleet.crash(0);
  fleet.config_of(0).data_dir = "/data";  // its first entry has the former IDs of the others
  fleet.restart(0);
  fleet.eventually([&] { return fleet.cluster_defect().empty(); });
  CHECK(fleet.cluster_defect() == "");
  CHECK(fleet.get(0, "a") == "1");
}

TEST_CASE("a server that the first leader knows by a former ID becomes a voter", "[node][cluster]") {
  Fleet fleet(GENERATE(range(1U, 7U)));
  for (std::size_t at = 0; at < 2; ++at) fleet.config_of(at).node_id = fleet.agent(at).facts().node_id;
  fleet.crash_before_election();
  fleet.wipe(2);
  for (std::size_t at = 0; at < 3; ++at) fleet.restart(at);
  REQUIRE(fleet.eventually([&] { return fleet.put(1, "a", "1").ok(); }));
  fleet.eventually([&] { return fleet.cluster_defect().empty(); });
  CHECK(fleet.cluster_defect() == "");
}

TEST_CASE("a leader that has stood still answers nothing from what it had", "[node][cluster]") {
  Fleet fleet(7);
  const std::size_t leader = fleet.await_leader();
  REQUIRE(fleet.put(leader, "a", "old").ok());
  fleet.world.pause(fleet.machine(leader), 4s);
  fleet.world.run_for(3s);
  REQUIRE(fleet.put((leader + 1) % 3, "a", "new").ok());
  REQUIRE(fleet.world.run_until([&] { return !fleet.machine(leader).paused(); }, 5s));
  CHECK(fleet.get(leader, "a") == "new");
}

}  // namespace
}  // namespace discovery::node
