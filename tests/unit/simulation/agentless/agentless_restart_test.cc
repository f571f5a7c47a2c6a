// Probes of agentless instances while servers restart or pause faster than a check can fail.

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/model/staleness.h"
#include "tests/unit/node/agentless_fleet.h"

namespace discovery::node {
namespace {

const std::string kLongTimeout = R"("HTTP": "http://10.1.0.1/", "Interval": "5s", "Timeout": "40s")";
const std::string kHighThreshold = kHttpProbe + R"(, "FailuresBeforeCritical": 8)";
const std::string kNeverDecided = kHttpProbe + R"(, "FailuresBeforeCritical": 100)";

bool is_aged(AgentlessFleet& fleet, std::size_t at) { return model::is_outdated(fleet.checks(at).meta); }

void restart_one(AgentlessFleet& fleet, std::size_t at, Duration downtime = {}) {
  fleet.crash(at);
  fleet.world.run_for(downtime);
  fleet.restart(at);
}

bool is_run_by(AgentlessFleet& fleet, const std::string& id, std::size_t at) {
  const std::string owner = fleet.read(0, "agent/checking-server?node=_agentless&check=service:" + id);
  return owner.find('"' + fleet.config_of(at).node_name + '"') != std::string::npos;
}

/// Registers an instance whose check that server runs, and returns its ID.
std::string enrol_for(AgentlessFleet& fleet, std::size_t at, const std::string& probe) {
  for (std::string id = std::to_string(at) + "a";; id += 'a') {
    REQUIRE(id.size() < 100);
    REQUIRE(fleet.enrol(id, probe) == "200 ");
    fleet.world.run_for(1s);
    if (is_run_by(fleet, id, at)) return id;
    REQUIRE(fleet.write(0, "agent/service/deregister/" + id) == "200 ");
  }
}

TEST_CASE("repeated restarts fail a dead instance or report the age of its status", "[node][agentless]") {
  const std::string fault =
      GENERATE("only server", "all", "in turn", "in turn, slowly", "leaders", "followers");
  const bool hangs = GENERATE(false, true);
  CAPTURE(fault, hangs);
  AgentlessFleet fleet({}, fault == "only server" ? 1 : 3);
  fleet.enrol_many(hangs ? kLongTimeout : kHighThreshold);
  fleet.target.status = 500;
  fleet.target.hangs = hangs;
  for (std::size_t round = 0; round < 16; ++round) {
    const std::size_t leader = fleet.await_leader();
    if (fault == "leaders") {
      restart_one(fleet, leader);
    } else if (fault == "followers") {
      restart_one(fleet, (leader + 1 + round % 2) % 3);
    } else if (fault.starts_with("in turn")) {
      restart_one(fleet, round % 3, fault == "in turn" ? 0s : 3s);
    } else {
      fleet.restart_all();
    }
    fleet.await_leader();
    for (int second = 0; second < 8; ++second, fleet.world.run_for(1s)) {
      // Without faults, both kinds of check fail within 90 s.
      if (round < 12) continue;
      CAPTURE(round, second, fleet.health());
      REQUIRE((is_aged(fleet, 0) || fleet.health() == std::string(AgentlessFleet::kMany, 'c')));
    }
  }
  CHECK(fleet.becomes(std::string(AgentlessFleet::kMany, 'c'), 2min));
  fleet.target.status = 200;
  fleet.target.hangs = false;
  REQUIRE(fleet.becomes(std::string(AgentlessFleet::kMany, 'p'), 1min));
  CHECK_FALSE(is_aged(fleet, 0));
}

TEST_CASE("reads of the agent API wait for a restarted server and for a new leader", "[node][agentless]") {
  const bool restarts_leader = GENERATE(false, true);
  CAPTURE(restarts_leader);
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", kHttpProbe) == "200 ");
  restart_one(fleet, restarts_leader ? fleet.leader : fleet.follower);
  std::vector<std::string> answers;
  std::size_t sent = 0;
  for (Duration elapsed{}; elapsed < 3s; elapsed += 1ms, fleet.world.run_for(1ms)) {
    for (std::size_t at = 0; at < fleet.size(); ++at, ++sent) {
      fleet.send(at, "GET", "agent/services").then([&](Result<std::string> answer) {
        answers.push_back(*std::move(answer));
      });
    }
  }
  REQUIRE(fleet.eventually([&] { return answers.size() == sent; }, 10s));
  answers.erase(std::unique(answers.begin(), answers.end()), answers.end());
  CHECK_THAT(answers.front(), StartsWith(R"(200 {"a":)"));
  CHECK(answers == std::vector{answers.front()});
}

TEST_CASE("reads of the agent API at a cut-off server fail after the hold timeout", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.isolate(fleet.follower);
  const Duration asked = fleet.world.now();
  CHECK_THAT(fleet.read(fleet.follower, "agent/services"), StartsWith("500"));
  CHECK(fleet.world.now() - asked < fleet.config_of(fleet.follower).rpc_hold_timeout + 1s);
}

TEST_CASE("restarts and losses of contact in turn fail a hung instance or report its age",
          "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", kLongTimeout) == "200 ");
  REQUIRE(fleet.becomes("p", 8s));
  std::size_t at = 0;
  while (!is_run_by(fleet, "a", at)) ++at;
  const std::size_t other = (at + GENERATE(1U, 2U)) % 3;
  fleet.target.hangs = true;
  for (int round = 0; round < 10 && fleet.health() != "c"; ++round) {
    fleet.world.pause(fleet.machine(at), 2500ms);
    fleet.world.run_for(4s);
    restart_one(fleet, other);
    fleet.world.run_for(31s);
  }
  CHECK_FALSE(fleet.eventually([&] { return fleet.health() != "c" && !is_aged(fleet, other); }, 5s));
  CHECK(fleet.becomes("c", 3min));
}

TEST_CASE("an only server that keeps pausing reports the age of a hung instance", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  REQUIRE(fleet.enrol("a", kLongTimeout) == "200 ");
  REQUIRE(fleet.becomes("p", 8s));
  fleet.target.hangs = true;
  for (int round = 0; round < 8; ++round) {
    fleet.world.pause(fleet.machine(0), 2500ms);
    fleet.world.run_for(4s);
    const bool misleads = fleet.eventually([&] { return fleet.health() != "c" && !is_aged(fleet, 0); }, 26s);
    if (misleads) fleet.world.run_for(26s);
    if (round >= 4) CHECK_FALSE(misleads);
  }
  CHECK(fleet.becomes("c", 2min));
  CHECK(fleet.eventually([&] { return !is_aged(fleet, 0); }, 2s));
}

TEST_CASE("two pauses freeze the statuses also if other checks recover in between", "[node][agentless]") {
  const int servers = GENERATE(1, 5);
  CAPTURE(servers);
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; }, servers);
  CheckTarget healthy(fleet.world, "healthy", "10.1.0.2");
  for (std::size_t at = 0; at < fleet.size(); ++at)
    fleet.world.set_link(fleet.machine(at), healthy.machine, {.min_delay = 150ms, .max_delay = 200ms});
  enrol_for(fleet, fleet.follower, kLongTimeout);
  const std::string quick = R"("HTTP": "http://10.1.0.2/", "Interval": "1s", "Timeout": "1s")";
  for (int i = 0; i < 12; ++i) REQUIRE(fleet.enrol(std::to_string(i), quick, "10.1.0.2", "other") == "200 ");
  fleet.world.run_for(20s);
  REQUIRE(fleet.health() == "p");
  fleet.target.hangs = true;
  for (const Duration wait : {6s, 70s}) {
    fleet.world.run_for(wait);
    fleet.world.pause(fleet.machine(fleet.leader), 2s);
  }
  fleet.world.run_for(20s);
  CHECK_FALSE(fleet.eventually([&] { return fleet.health() != "c" && !is_aged(fleet, fleet.leader); }, 20s));
  CHECK(fleet.becomes("c", 2min));
}

TEST_CASE("two outages freeze the statuses in whichever order their probes end", "[node][agentless]") {
  AgentlessFleet fleet;
  const std::array paused{fleet.follower, (fleet.follower + 1) % 3};
  const std::size_t slower = GENERATE(0U, 1U);
  enrol_for(fleet, paused.at(slower), R"("HTTP": "http://10.1.0.1/", "Interval": "2s", "Timeout": "40s")");
  enrol_for(fleet, paused.at(1 - slower),
            R"("HTTP": "http://10.1.0.1/", "Interval": "2s", "Timeout": "30s")");
  REQUIRE(fleet.becomes("pp", 8s));
  fleet.target.hangs = true;
  fleet.world.run_for(4s);
  for (const std::size_t at : paused) {
    fleet.world.pause(fleet.machine(at), 2s);
    fleet.world.run_for(8s);
  }
  CHECK(fleet.eventually([&] { return is_aged(fleet, fleet.leader); }, 30s));
  CHECK(fleet.becomes("cc", 2min));
}

TEST_CASE("followers that fail in turn leave no dead instance passing without an age", "[node][agentless]") {
  const Duration step = GENERATE(1000ms, 1250ms, 1350ms);
  CAPTURE(step.count());
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  fleet.enrol_many();
  for (std::size_t round = 0; round < 40; ++round, fleet.world.run_for(step)) {
    fleet.world.pause(fleet.machine((fleet.leader + 1 + round % 2) % 3), 1650ms);
    if (round == 8) fleet.target.status = 500;
    if (round < 30) continue;
    model::Read stale;
    stale.consistency = Consistency::kStale;
    const auto answer =
        fleet.wait_for(fleet.backend(fleet.leader).query(model::ListServiceChecks{"web", {}}, stale));
    const auto is_critical = [](const model::CheckPtr& check) { return check->status == model::kCritical; };
    REQUIRE((model::is_outdated(answer->meta) ||
             std::ranges::all_of(std::get<model::Checks>(answer->value()), is_critical)));
  }
  CHECK(fleet.becomes(std::string(AgentlessFleet::kMany, 'c'), 10s));
  CHECK(fleet.eventually([&] { return !is_aged(fleet, fleet.leader); }, 2min));
}

TEST_CASE("pauses in quick succession fail no healthy instance", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  fleet.world.set_link({.min_delay = 50ms, .max_delay = 150ms});
  fleet.enrol_many();
  for (Duration gap = 100ms; gap < 1s; gap += 40ms) {
    for (int pauses = 0; pauses < 3; ++pauses) {
      fleet.world.pause(fleet.machine(0), 2s);
      fleet.world.run_for(2s + gap);
    }
    CHECK_FALSE(fleet.eventually([&] { return fleet.health().find('c') != std::string::npos; }, 7s));
  }
  CHECK_FALSE(is_aged(fleet, 0));
}

TEST_CASE("an election ages the statuses only if it loses threshold counts", "[node][agentless]") {
  const int failing = GENERATE(500, 520);
  CAPTURE(failing);
  AgentlessFleet fleet;
  for (int i = 0; i < failing; ++i) REQUIRE(fleet.enrol("web-" + std::to_string(i), kNeverDecided) == "200 ");
  REQUIRE(fleet.becomes(std::string(static_cast<std::size_t>(failing), 'p'), 8s));
  fleet.target.status = 500;
  fleet.world.run_for(8s);
  REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader")), StartsWith("200"));
  fleet.world.run_for(8s);
  CHECK(is_aged(fleet, 0) == (failing > 512));
}

TEST_CASE("checks that fail in turn do not keep the statuses frozen", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  CheckTarget second(fleet.world, "second", "10.1.0.2");
  REQUIRE(fleet.enrol("a", kNeverDecided) == "200 ");
  REQUIRE(
      fleet.enrol("b", R"("HTTP": "http://10.1.0.2/", "Interval": "5s", "FailuresBeforeCritical": 100)") ==
      "200 ");
  REQUIRE(fleet.becomes("pp", 8s));
  fleet.target.status = second.status = 500;
  fleet.restart_all();
  for (int* status : {&second.status, &fleet.target.status}) {
    fleet.world.run_for(8s);
    CHECK(is_aged(fleet, 0));
    *status = 200;
    fleet.world.run_for(6s);
    *status = 500;
  }
  CHECK_FALSE(is_aged(fleet, 0));
}

TEST_CASE("a rolling restart does not age the statuses", "[node][agentless]") {
  const std::string trouble = GENERATE("none", "below threshold", "one server has no route");
  CAPTURE(trouble);
  AgentlessFleet fleet;
  fleet.enrol_many(kNeverDecided);
  if (trouble == "below threshold") fleet.target.status = 500;
  if (trouble == "one server has no route")
    fleet.world.block(fleet.machine(fleet.leader), fleet.target.machine);
  for (std::size_t round = 0; round < 6; ++round) {
    restart_one(fleet, (fleet.leader + 1 + round % 2) % 3);
    CHECK_FALSE(fleet.eventually([&] { return is_aged(fleet, fleet.leader); }, 8s));
  }
}

TEST_CASE("one restart does not age the statuses while a probe hangs", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many(kLongTimeout);
  fleet.target.hangs = true;
  restart_one(fleet, fleet.follower);
  CHECK_FALSE(fleet.eventually([&] { return is_aged(fleet, fleet.leader); }, 2min));
  CHECK(fleet.health() == std::string(AgentlessFleet::kMany, 'c'));
}

TEST_CASE("one pause of the leader does not freeze the statuses while probes hang", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  fleet.enrol_many(kLongTimeout);
  fleet.target.hangs = true;
  fleet.world.run_for(6s);
  fleet.world.pause(fleet.machine(fleet.leader), 2s);
  fleet.world.run_for(10s);
  CHECK_FALSE(fleet.eventually([&] { return is_aged(fleet, fleet.leader); }, 3min));
  CHECK(fleet.health() == std::string(AgentlessFleet::kMany, 'c'));
}

TEST_CASE("two restarts freeze the statuses until a probe in flight at a third server ends",
          "[node][agentless]") {
  AgentlessFleet fleet;
  const std::string id = enrol_for(fleet, fleet.leader, kLongTimeout);
  REQUIRE(fleet.becomes("p", 8s));
  fleet.target.hangs = true;
  fleet.world.run_for(6s);
  for (int restarts = 0; restarts < 2; ++restarts, fleet.world.run_for(4s))
    restart_one(fleet, fleet.follower);
  REQUIRE(is_run_by(fleet, id, fleet.leader));
  CHECK(is_aged(fleet, fleet.leader));
  CHECK_THAT(env::TaskRegister::status(fleet.machine(fleet.leader), "agentless").message(),
             mentions("until each check has a result"));
  CHECK(fleet.becomes("c", 2min));
  CHECK(fleet.eventually([&] { return !is_aged(fleet, fleet.leader); }, 2s));
}

TEST_CASE("a leader without threshold counts names the check that keeps the statuses frozen",
          "[node][agentless]") {
  AgentlessFleet fleet({}, GENERATE(1, 3));
  REQUIRE(fleet.enrol("a", kNeverDecided) == "200 ");
  REQUIRE(fleet.becomes("p", 8s));
  fleet.target.status = 500;
  if (GENERATE(false, true)) {
    model::AgentControl& control = fleet.agent(fleet.leader).control();
    REQUIRE(
        fleet.wait_for(control.restore_state({fleet.wait_for(control.save_state({}, false))->archive}, {}))
            .ok());
    fleet.world.run_for(4s);
  } else {
    fleet.restart_all();
  }
  const std::size_t leader = fleet.await_leader();
  const auto finding = [&] { return env::TaskRegister::status(fleet.machine(leader), "agentless"); };
  CHECK_FALSE(fleet.eventually([&] { return !is_aged(fleet, leader); }, 30s));
  CHECK_THAT(finding().message(), mentions("service:a"));
  SECTION("until it passes") { fleet.target.status = 200; }
  SECTION("until it is removed") { REQUIRE(fleet.write(0, "agent/service/deregister/a") == "200 "); }
  CHECK(fleet.eventually([&] { return !is_aged(fleet, leader) && finding().ok(); }, 8s));
}

}  // namespace
}  // namespace discovery::node
