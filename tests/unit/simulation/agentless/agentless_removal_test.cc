// When the servers remove an instance, and when they must not.

#include <catch2/catch.hpp>

#include "tests/unit/node/agentless_fleet.h"

namespace discovery::node {
namespace {

TEST_CASE("wrong allowed networks delete no instance", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  const std::string probe = kHttpProbe + R"(, "DeregisterCriticalServiceAfter": "1m")";
  REQUIRE(fleet.enrol("a", probe) == "200 ");
  REQUIRE(fleet.enrol_external(probe) == "200 true");
  REQUIRE(
      fleet.enrol("named", R"("TCP": "app:80", "Interval": "5s", "DeregisterCriticalServiceAfter": "1m")") ==
      "200 ");
  REQUIRE(fleet.becomes("ppp", 6s));
  fleet.crash(0);
  const bool has_networks = GENERATE(false, true);
  fleet.config_of(0).agentless.allowed_networks.assign(has_networks ? 1 : 0, "10.9.0.0/16");
  fleet.restart(0);
  fleet.world.run_for(2min);
  CHECK(fleet.health() == "ccc");
  CHECK_THAT(env::TaskRegister::status(fleet.machine(0), "agentless").message(),
             mentions(has_networks ? "cannot run: 2" : "cannot run: 3"));
}

TEST_CASE("an external service is removed only if the servers may dial it", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.target.status = 302;  // to a forbidden address
  REQUIRE(fleet.enrol_external(kHttpProbe + R"(, "DeregisterCriticalServiceAfter": "1m")") == "200 true");
  fleet.world.run_for(2min);
  CHECK(fleet.health() == "c");
  fleet.target.status = 500;
  CHECK_FALSE(fleet.becomes("", 50s));
  CHECK(fleet.becomes("", 30s));
}

TEST_CASE("nothing is removed while an address of its name is refused", "[node][agentless]") {
  AgentlessFleet fleet;
  const std::string target =
      GENERATE(R"("HTTP": "http://vault/")", R"("TCP": "vault:80")", R"("UDP": "vault:80")",
               R"("GRPC": "vault:80")", R"("H2PING": "vault:80")");
  const bool times_out = GENERATE(false, true);
  CAPTURE(target, times_out);
  env::SimEnv& dead = fleet.world.add_env("vault", "10.1.0.2");
  for (std::size_t at = 0; times_out && at < fleet.size(); ++at) fleet.world.block(fleet.machine(at), dead);
  const std::string probe =
      target + R"(, "Interval": "5s", "Timeout": "2s", "DeregisterCriticalServiceAfter": "1m")";
  REQUIRE(fleet.enrol("a", probe) == "200 ");
  REQUIRE(fleet.enrol_external(probe) == "200 true");
  fleet.world.run_for(90s);
  CHECK(fleet.health() == "cc");
  CHECK_THAT(fleet.read(0, "health/node/db"), mentions("outside the allowed networks were not tried"));
  CHECK(fleet.forbidden.server.counters().accepted == 0U);

  const auto finding = [&] { return env::TaskRegister::status(fleet.machine(fleet.leader), "agentless"); };
  CHECK_THAT(finding().message(), mentions("are not removed: 2, such as .*service:a.* on node _agentless"));
  REQUIRE(fleet.write(0, "agent/service/deregister/a") == "200 ");
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  fleet.world.run_for(10s);
  CHECK(finding().ok());
}

TEST_CASE("a pause of the only server does not count toward a removal", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  REQUIRE(fleet.enrol("a", R"("TTL": "9s", "DeregisterCriticalServiceAfter": "1m")") == "200 ");
  fleet.world.run_for(1s);
  fleet.world.pause(fleet.machine(0), 70s);
  fleet.world.run_for(2min);
  CHECK(fleet.health() == "c");
  CHECK(fleet.becomes("", 15s));
}

TEST_CASE("a heartbeat that was lost in an outage causes no removal", "[node][agentless]") {
  const std::string fault = GENERATE("election", "no contact", "pause", "follower");
  CAPTURE(fault);
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; }, fault == "pause" ? 1 : 3);
  const std::string check = R"("TTL": "4m", "DeregisterCriticalServiceAfter": "1m")";
  for (const std::string id : {"dead", "failing", "late", "recovered"}) {
    REQUIRE(fleet.enrol(id, check) == "200 ");
    REQUIRE(fleet.write(0, "agent/check/fail/service:" + id) == "200 ");
  }
  if (fault == "election") {
    REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader")), StartsWith("200"));
  } else if (fault == "pause") {
    fleet.world.pause(fleet.machine(0), 4s);
  } else {
    const std::size_t victim = fault == "follower" ? fleet.follower : fleet.leader;
    fleet.isolate(victim);
    fleet.world.run_for(4s);
    fleet.isolate(victim, false);
  }
  fleet.world.run_for(15s);

  // The TTL does not delay the removal of an instance that the leader has heard from since.
  REQUIRE(fleet.write(0, "agent/check/fail/service:failing") == "200 ");
  REQUIRE(fleet.enrol("silent", check) == "200 ");
  fleet.world.run_for(65s);
  CHECK(fleet.health() == "ccc");
  REQUIRE(fleet.write(0, "agent/check/fail/service:late") == "200 ");
  CHECK(fleet.becomes("cc", 2s));
  fleet.world.run_for(2min);
  CHECK(fleet.write(0, "agent/check/pass/service:recovered") == "200 ");
  CHECK(fleet.health() == "cp");
  CHECK(fleet.becomes("p", 1min));
}

TEST_CASE("a missing server delays a removal by at most one heartbeat", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.crash(fleet.follower);
  fleet.follower = fleet.leader;
  for (const char* id : {"failing", "silent"})
    REQUIRE(fleet.enrol(id, R"("TTL": "45s", "DeregisterCriticalServiceAfter": "1m")") == "200 ");
  for (int beat = 0; beat < 8; ++beat, fleet.world.run_for(11s))
    fleet.write(fleet.leader, "agent/check/fail/service:failing");
  CHECK(fleet.health(fleet.leader) == "c");
  fleet.world.run_for(5s);
  CHECK(fleet.health(fleet.leader).empty());
}

TEST_CASE("a new leader also waits for a heartbeat that a follower has lost", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", R"("TTL": "90s", "DeregisterCriticalServiceAfter": "1m")") == "200 ");
  REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader")), StartsWith("200"));
  fleet.world.run_for(55s);
  const std::size_t leader = fleet.await_leader();
  fleet.crash((leader + 1) % 3);
  fleet.world.run_for(80s);
  CHECK(fleet.write(leader, "agent/check/pass/service:a") == "200 ");
}

TEST_CASE("no removal waits in a log that cannot commit", "[node][agentless]") {
  AgentlessFleet fleet;
  const auto set_followers_disks = [&](const env::FileFaults& faults) {
    for (const std::size_t step : {1U, 2U})
      fleet.machine((fleet.leader + step) % 3).sim_files().set_faults(faults);
  };
  const std::string reaped = R"(, "DeregisterCriticalServiceAfter": "1m")";
  const std::string closed = R"("TCP": "10.1.0.1:81", "Interval": "5s")";
  fleet.follower = fleet.leader;
  fleet.target.status = 500;
  REQUIRE(fleet.enrol("dead", closed + reaped) == "200 ");
  REQUIRE(fleet.enrol("recovered", kHttpProbe + reaped) == "200 ");
  REQUIRE(fleet.enrol("redefined", closed + reaped) == "200 ");
  fleet.world.run_for(6s);
  set_followers_disks({.capacity = 0});
  while (fleet.write(fleet.leader, "kv/a", std::string(1U << 18, 'x')) == "200 true") continue;
  CHECK_THAT(fleet.enrol("redefined", kHttpProbe + reaped), mentions("may still commit"));
  fleet.world.run_for(90s);
  fleet.target.status = 200;
  fleet.world.run_for(10s);
  set_followers_disks({});
  fleet.world.run_for(20s);
  CHECK(fleet.health() == "pp");
}

TEST_CASE("a status that a transaction has written removes nothing", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  REQUIRE(fleet.enrol("a", R"("TTL": "3m", "Status": "passing", "DeregisterCriticalServiceAfter": "1m")") ==
          "200 ");
  fleet.world.run_for(1s);
  REQUIRE_THAT(fleet.write(0, "txn",
                           R"([{"Check": {"Verb": "set", "Check": {"Node": "_agentless", "Name": "c", )"
                           R"("CheckID": "service:a", "ServiceID": "a", "Status": "critical"}}}])"),
               StartsWith("200"));
  fleet.world.run_for(230s);
  CHECK(fleet.health() == "c");
  CHECK(fleet.becomes("", 15s));
}

TEST_CASE("the doctor names every cause that keeps failed instances", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  fleet.target.status = 302;  // to a forbidden address
  REQUIRE(fleet.enrol("a", kHttpProbe) == "200 ");
  REQUIRE(fleet.enrol_external(R"("TCP": "10.2.0.1:80", "Interval": "5s")", "false") == "200 true");
  REQUIRE(fleet.write(0, "catalog/register",
                      R"({"Node": "db", "Address": "a", "NodeMeta": {"external-node": "true"}})") ==
          "200 true");
  fleet.world.run_for(10s);
  CHECK_THAT(env::TaskRegister::status(fleet.machine(0), "agentless").message(),
             mentions("cannot run: 1.*are not removed: 2"));
}

}  // namespace
}  // namespace discovery::node
