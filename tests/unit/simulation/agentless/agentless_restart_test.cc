// Probes of agentless instances while servers restart faster than a check can fail.

#include <catch2/catch.hpp>

#include "lib/model/staleness.h"
#include "tests/unit/node/agentless_fleet.h"

namespace discovery::node {
namespace {

const std::string kLongTimeout = R"("HTTP": "http://10.1.0.1/", "Interval": "5s", "Timeout": "40s")";
const std::string kHighThreshold = kHttpProbe + R"(, "FailuresBeforeCritical": 8)";

bool is_aged(AgentlessFleet& fleet, std::size_t at) { return model::is_outdated(fleet.checks(at).meta); }

void restart_one(AgentlessFleet& fleet, std::size_t at, Duration downtime = {}) {
  fleet.crash(at);
  fleet.world.run_for(downtime);
  fleet.restart(at);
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

TEST_CASE("a rolling restart does not age the statuses", "[node][agentless]") {
  const std::string trouble = GENERATE("none", "below threshold", "one server has no route");
  CAPTURE(trouble);
  AgentlessFleet fleet;
  fleet.enrol_many(kHttpProbe + R"(, "FailuresBeforeCritical": 100)");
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

TEST_CASE("after a restart of all servers, the leader names the check that keeps statuses frozen",
          "[node][agentless]") {
  AgentlessFleet fleet({}, GENERATE(1, 3));
  REQUIRE(fleet.enrol("a", kHttpProbe + R"(, "FailuresBeforeCritical": 100)") == "200 ");
  REQUIRE(fleet.becomes("p", 8s));
  fleet.target.status = 500;
  fleet.restart_all();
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
