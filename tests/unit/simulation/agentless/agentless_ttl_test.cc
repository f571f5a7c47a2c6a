// TTLs of agentless instances under faults that repeat faster than a TTL lasts.

#include <catch2/catch.hpp>

#include "tests/unit/node/agentless_fleet.h"

namespace discovery::node {
namespace {

const std::string kSlowTtl = R"("TTL": "20s", "Status": "passing")";
const std::string kShortTtl = R"("TTL": "2s", "Status": "passing")";

void add_silent_checks(AgentlessFleet& fleet) {
  std::string checks = R"({"TTL": "1h", "Status": "passing"})";
  for (int i = 1; i < 2100; ++i) checks += R"(, {"TTL": "1h", "Status": "passing"})";
  for (const std::string name : {"a", "b", "c", "d", "e"}) {
    REQUIRE(fleet.write(0, "agent/service/register",
                        R"({"Name": ")" + name + R"(", "Address": "a", "Checks": [)" + checks + "]}") ==
            "200 ");
  }
}

TEST_CASE("repeated elections neither keep a dead instance passing nor fail a live one",
          "[node][agentless]") {
  const std::string fault = GENERATE("transfer", "leader crashes", "all crash", "only server crashes");
  CAPTURE(fault);
  AgentlessFleet fleet({}, fault == "only server crashes" ? 1 : 3);
  for (const char* id : {"beats", "dead", "registers"}) REQUIRE(fleet.enrol(id, kSlowTtl) == "200 ");
  for (int round = 1; round <= 13; ++round) {
    CAPTURE(round);
    const std::size_t leader = fleet.await_leader();
    if (fault == "transfer") {
      REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader")),
                   StartsWith("200"));
    } else if (fault == "leader crashes") {
      fleet.crash(leader);
      fleet.restart(leader);
    } else {
      fleet.restart_all();
    }
    fleet.await_leader();
    fleet.world.run_for(2s);
    CHECK_THAT(fleet.health(), Catch::Matchers::Matches(round < 10 ? "ppp" : "p.p"));
    if (round % 4 == 0) {  // most terms see no heartbeat
      REQUIRE(fleet.write(0, "agent/check/pass/service:beats") == "200 ");
      REQUIRE(fleet.enrol("registers", kSlowTtl) == "200 ");
    }
    fleet.world.run_for(2s);
  }
  CHECK(fleet.health() == "pcp");
}

TEST_CASE("terms of any length fail a dead instance or report the age of its status", "[node][agentless]") {
  const Duration term = GENERATE(50ms, 150ms, 300ms, 450ms, 700ms, 1200ms, 2s, 3s);
  const std::string check = GENERATE(kShortTtl, kHttpProbe);
  const bool lacks_server = GENERATE(false, true);
  CAPTURE(term.count(), check, lacks_server);
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("dead", check) == "200 ");
  REQUIRE(fleet.becomes("p", 10s));
  if (lacks_server) fleet.crash(2);
  fleet.await_leader();
  fleet.target.status = 500;
  for (const Duration end = fleet.world.now() + 20s; fleet.world.now() < end; fleet.world.run_for(term)) {
    const std::string to = lacks_server ? "?id=" + fleet.agent(1 - fleet.await_leader()).facts().node_id : "";
    REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader" + to)),
                 StartsWith("200"));
  }
  CHECK((fleet.checks(0).meta.last_contact > 3s || fleet.health() == "c"));
  CHECK(
      fleet.eventually([&] { return fleet.health() == "c" && fleet.checks(0).meta.last_contact < 3s; }, 20s));
}

TEST_CASE("a server that crashes whenever its statuses are current still fails a dead instance",
          "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  add_silent_checks(fleet);
  REQUIRE(fleet.enrol("dead", kShortTtl) == "200 ");
  for (int crashes = 0; fleet.health() != "c"; ++crashes) {
    REQUIRE(crashes < 30);  // two TTLs, in steps of 0.15 s
    fleet.restart_all();
    for (const Duration end = fleet.world.now() + 5s; fleet.checks(0).meta.last_contact > 3s;) {
      REQUIRE(fleet.world.now() < end);
      fleet.world.run_for(10ms);
    }
  }
}

TEST_CASE("a term does not count while the ages of heartbeats cannot be saved", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  const auto is_current = [&] { return fleet.checks(0).meta.last_contact < 3s; };
  REQUIRE(fleet.enrol("a", kSlowTtl) == "200 ");
  fleet.machine(0).sim_files().set_faults({.fail_write = 1, .only = "heartbeat-ages"});
  fleet.restart_all();
  CHECK_FALSE(fleet.eventually(is_current, 10s));
  fleet.free_disks();
  CHECK(fleet.eventually(is_current, 2s));
}

TEST_CASE("a term that does not count has its true age, and the leader reports it", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", R"("TTL": "1h", "Status": "passing")") == "200 ");
  for (std::size_t at = 0; at < 3; ++at)
    fleet.machine(at).sim_files().set_faults({.fail_write = 1, .only = "heartbeat-ages"});
  REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader")), StartsWith("200"));
  const std::size_t leader = fleet.await_leader();
  fleet.machine(leader).sim_files().set_faults({});
  const auto finding = [&] { return env::TaskRegister::status(fleet.machine(leader), "agentless"); };
  fleet.world.run_for(20s);
  CHECK(fleet.checks(leader).meta.last_contact > 19s);
  CHECK_THAT(finding().message(), mentions("heartbeat-ages"));
  fleet.free_disks();
  CHECK(fleet.eventually([&] { return fleet.checks(leader).meta.last_contact < 3s && finding().ok(); }, 3s));
}

TEST_CASE("after one election, the statuses are current before the term counts", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  fleet.enrol_many();
  REQUIRE(fleet.enrol("a", R"("TTL": "1h")") == "200 ");
  fleet.crash(fleet.leader);
  const std::size_t leader = fleet.await_leader();
  std::string is_aged;  // every 100 ms
  for (int read = 0; read < 100; ++read, fleet.world.run_for(100ms))
    is_aged += fleet.checks(leader).meta.last_contact > 3s ? 'y' : 'n';
  CHECK_THAT(is_aged, Catch::Matchers::Matches("y{0,15}n+"));  // the term counts only after 2.1 s
}

TEST_CASE("an acknowledged heartbeat lasts its TTL, even if the next leader never learns of it",
          "[node][agentless]") {
  const bool registers = GENERATE(false, true);
  AgentlessFleet fleet({}, GENERATE(1, 3));
  CAPTURE(registers, fleet.size());
  REQUIRE(fleet.enrol("a", kSlowTtl) == "200 ");
  for (int round = 0; round < 8; ++round) {
    REQUIRE((registers ? fleet.enrol("a", kSlowTtl) : fleet.write(0, "agent/check/pass/service:a")) ==
            "200 ");
    const Duration expires = fleet.world.now() + 19s;
    fleet.restart_all();
    REQUIRE_FALSE(fleet.becomes("c", expires - fleet.world.now()));
  }
}

TEST_CASE("outdated ages of heartbeats shorten no TTL", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  const std::string path = "/data/heartbeat-ages";
  REQUIRE(fleet.enrol("a", kSlowTtl) == "200 ");
  for (int terms = GENERATE(2, 4); terms > 0; --terms) {
    fleet.restart_all();
    fleet.world.run_for(9s);
  }
  const Result<std::string> outdated = fleet.machine(0).files().read(path, 1024);
  REQUIRE(outdated.ok());
  REQUIRE(fleet.write(0, "agent/check/pass/service:a") == "200 ");
  CHECK_THAT(fleet.read(0, "health/checks/web"), !mentions("overdue"));
  REQUIRE(fleet.machine(0).files().replace(path, *outdated).ok());
  fleet.restart_all();
  CHECK_FALSE(fleet.becomes("c", 19s));
  CHECK(fleet.becomes("c", 15s));
  CHECK_THAT(fleet.read(0, "health/checks/web"), mentions(R"("Output":"TTL expired")"));
}

TEST_CASE("a restore that brings back an overdue mark restarts the TTL", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  REQUIRE(fleet.enrol("a", kSlowTtl) == "200 ");
  for (int term = 0; term < 4; ++term, fleet.world.run_for(9s)) fleet.restart_all();
  REQUIRE_THAT(fleet.read(0, "health/checks/web"), mentions("Heartbeat overdue"));
  const std::string archive = fleet.wait_for(fleet.agent(0).control().save_state({}, false))->archive;
  REQUIRE(fleet.write(0, "agent/check/pass/service:a") == "200 ");
  REQUIRE(fleet.wait_for(fleet.agent(0).control().restore_state({archive}, {})).ok());
  CHECK_FALSE(fleet.becomes("c", 19s));
  // Each of these starts loads the restored snapshot.
  for (int term = 0; term < 5; ++term, fleet.world.run_for(9s)) fleet.restart_all();
  CHECK(fleet.health() == "c");
}

TEST_CASE("statuses report their age while short losses of contact stop the TTLs", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; }, 2);
  REQUIRE(fleet.enrol("dead", kPassingTtl) == "200 ");
  for (int round = 0; round < 8; ++round) {
    fleet.world.pause(fleet.machine(fleet.follower), 1800ms);
    fleet.world.run_for(3s);
    if (round > 0) CHECK(fleet.checks(fleet.leader).meta.last_contact > 3s);
  }
}

TEST_CASE("repeated losses of contact do not keep a dead instance passing", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; }, 2);
  for (const char* id : {"beats", "dead"}) REQUIRE(fleet.enrol(id, kSlowTtl) == "200 ");
  for (int round = 0; round < 5; ++round) {
    fleet.world.pause(fleet.machine(fleet.follower), 4s);
    fleet.world.run_for(18s);
    CHECK(fleet.health().front() == 'p');
    REQUIRE(fleet.write(0, "agent/check/pass/service:beats") == "200 ");
  }
  CHECK(fleet.health() == "pc");
}

TEST_CASE("the ages of heartbeats are saved only while one is outstanding", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  const std::string path = "/data/heartbeat-ages";
  const auto is_saved = [&] { return fleet.machine(0).files().read(path, 1024).ok(); };
  REQUIRE(fleet.enrol("a", kSlowTtl) == "200 ");
  CHECK_FALSE(fleet.eventually(is_saved, 5s));
  fleet.restart_all();
  CHECK(fleet.eventually(is_saved, 5s));
  SECTION("until it comes") { REQUIRE(fleet.write(0, "agent/check/pass/service:a") == "200 "); }
  SECTION("until the instance leaves") { REQUIRE(fleet.write(0, "agent/service/deregister/a") == "200 "); }
  SECTION("and a damaged file only restarts the TTL") {
    REQUIRE(fleet.machine(0).files().replace(path, GENERATE("", "\x84\xa4", "text")).ok());
    fleet.restart_all();
    CHECK_FALSE(fleet.becomes("c", 19s));
    CHECK(fleet.becomes("c", 15s));
  }
  CHECK(fleet.eventually(std::not_fn(is_saved), 2s));
}

}  // namespace
}  // namespace discovery::node
