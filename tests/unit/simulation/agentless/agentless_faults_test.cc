// The servers' checks under crashes, partitions, elections and differing settings.

#include <catch2/catch.hpp>

#include "tests/unit/node/agentless_fleet.h"

namespace discovery::node {
namespace {

TEST_CASE("the fault of one server turns no healthy instance critical", "[node][agentless]") {
  const std::string fault = GENERATE("crash", "isolate", "pause", "no route to the target");
  const bool of_leader = GENERATE(false, true);
  CAPTURE(fault, of_leader);
  AgentlessFleet fleet;
  const std::size_t victim = of_leader ? fleet.leader : fleet.follower, other = (victim + 1) % 3;
  fleet.enrol_many();
  REQUIRE(fleet.enrol("ttl", kPassingTtl) == "200 ");
  const std::string unchanged = fleet.read(other, "health/checks/web");  // with their ModifyIndex
  const auto beat_for_a_while = [&] {
    for (int beat = 0; beat < 4; ++beat, fleet.world.run_for(6s))
      fleet.write(other, "agent/check/pass/service:ttl");
  };
  const auto set_fault = [&](bool on) {
    if (fault == "crash") return on ? fleet.crash(victim) : fleet.restart(victim);
    if (fault == "pause") return on ? fleet.world.pause(fleet.machine(victim), 25s) : void();
    if (fault == "isolate") fleet.isolate(victim, on);
    on ? fleet.world.block(fleet.machine(victim), fleet.target.machine)
       : fleet.world.unblock(fleet.machine(victim), fleet.target.machine);
  };
  fleet.world.run_for(6s);
  set_fault(true);
  if (fault != "no route to the target") fleet.world.run_for(6s);  // a heartbeat is lost with the server
  beat_for_a_while();
  set_fault(false);
  beat_for_a_while();
  CHECK(fleet.read(other, "health/checks/web") == unchanged);

  // Failures and recoveries are still found during the fault.
  REQUIRE(fleet.write(other, "agent/service/deregister/ttl") == "200 ");
  set_fault(true);
  for (const char letter : {'c', 'p'}) {
    fleet.target.status = letter == 'c' ? 500 : 200;
    fleet.world.run_for(10s);
    CHECK(fleet.health(other) == std::string(AgentlessFleet::kMany, letter));
  }
}

TEST_CASE("a server that reaches no target loses its share", "[node][agentless]") {
  AgentlessFleet fleet;
  for (int i = 0; i < 90; ++i)
    REQUIRE(fleet.enrol(std::to_string(i), R"("TCP": "10.1.0.1:80", "Interval": "1s", "Timeout": "500ms")") ==
            "200 ");
  const auto has_share = [&] {
    for (int i = 0; i < 20; ++i) {
      if (fleet.read(0, "agent/checking-server?node=_agentless&check=service:" + std::to_string(i)) ==
          R"(200 "s2")")
        return true;
    }
    return false;
  };
  REQUIRE(has_share());
  fleet.world.block(fleet.machine(1), fleet.target.machine);
  CHECK(fleet.eventually(std::not_fn(has_share), 30s));
  const std::size_t restarted = fleet.leader == 2 ? 0 : 2;
  fleet.crash(restarted);
  fleet.world.run_for(2s);
  fleet.restart(restarted);
  fleet.world.run_for(8s);
  CHECK_FALSE(has_share());
  fleet.world.unblock(fleet.machine(1), fleet.target.machine);
  CHECK(fleet.eventually(has_share, 70s));
}

TEST_CASE("an external check is critical until one server may dial it", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  REQUIRE(fleet.becomes("p", 6s));
  const auto restart_with = [&](std::size_t at, std::vector<std::string> networks) {
    fleet.crash(at);
    fleet.config_of(at).agentless.allowed_networks = std::move(networks);
    fleet.restart(at);
    fleet.world.run_for(15s);
  };
  for (std::size_t at = 0; at < 3; ++at) restart_with(at, {});
  CHECK(fleet.enrol_external(kHttpProbe) == "200 true");
  CHECK(fleet.health() == "c");

  restart_with((fleet.await_leader() + GENERATE(1U, 2U)) % 3, {"10.1.0.0/16"});
  CHECK(fleet.health() == "p");
  fleet.target.status = 500;
  CHECK(fleet.becomes("c", 7s));
  CHECK_THAT(fleet.read(0, "health/node/db"), !mentions("allowed networks"));
}

TEST_CASE("the status of an external script belongs to its writer", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  const std::string check =
      R"("Check": {"Name": "c", "ServiceID": "web", "Status": "passing", "Definition": {)";
  const std::string script = R"("ScriptArgs": ["true"], "Interval": "1s")";
  const std::string node = R"({"Node": "db", "Address": "a", "NodeMeta": {"external-node": "true"})";
  REQUIRE(fleet.enrol_external(script, "false") == "200 true");
  REQUIRE(fleet.write(0, "catalog/register", node + "}") == "200 true");
  CHECK(fleet.write(0, "catalog/register", node + "," + check + script + "}}}") == "200 true");
  fleet.world.run_for(10s);
  CHECK(fleet.health() == "p");
  CHECK(fleet.read(0, "agent/checking-server?node=db&check=c") == "200 \"\"");
}

TEST_CASE("a leader that can confirm no failure discards no caller's status", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  REQUIRE(fleet.becomes("p", 6s));
  fleet.isolate(fleet.leader);
  fleet.world.run_for(3800ms);
  fleet.follower = fleet.leader;  // receives the registration
  CHECK_THAT(fleet.enrol_external(kHttpProbe), mentions("cannot confirm"));
}

TEST_CASE("results that full disks refuse still count", "[node][agentless]") {
  AgentlessFleet fleet({}, GENERATE(1, 3));
  SECTION("so that only instances that stay dead are removed") {
    const std::string reaped = R"(, "DeregisterCriticalServiceAfter": "1m")";
    fleet.target.status = 500;
    REQUIRE(fleet.enrol("probe", kHttpProbe + reaped) == "200 ");
    for (const char* id : {"ttl", "dead"}) REQUIRE(fleet.enrol(id, R"("TTL": "30s")" + reaped) == "200 ");
    fleet.world.run_for(6s);
    fleet.fill_disks();
    fleet.target.status = 200;
    CHECK(fleet.write(fleet.leader, "agent/check/pass/service:dead") != "200 ");
    for (int beat = 0; beat < 20; ++beat) {
      CHECK(fleet.write(fleet.leader, "agent/check/pass/service:ttl") != "200 ");
      fleet.world.run_for(5s);
    }
    fleet.free_disks();
    fleet.world.run_for(6s);
    CHECK(fleet.write(fleet.leader, "agent/check/pass/service:ttl") == "200 ");
    CHECK(fleet.health() == "pp");
  }
  SECTION("and are written without another probe") {
    REQUIRE(fleet.enrol("a", R"("HTTP": "http://10.1.0.1/", "Interval": "2m")") == "200 ");
    REQUIRE(fleet.becomes("p", 121s));
    fleet.fill_disks();
    fleet.target.status = 500;
    fleet.world.run_for(130s);
    fleet.free_disks();
    CHECK(fleet.becomes("c", 3s));
  }
}

TEST_CASE("a write that commits after its timeout overrules no later result", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", R"("TTL": "10m")") == "200 ");
  REQUIRE(fleet.write(fleet.leader, "agent/check/fail/service:a?note=down") == "200 ");
  fleet.fill_disks(/*also_of_leader=*/false);
  CHECK_THAT(fleet.write(fleet.leader, "agent/check/pass/service:a"), mentions("may still commit"));
  CHECK(fleet.write(fleet.leader, "agent/check/fail/service:a") != "200 ");
  fleet.free_disks();
  fleet.world.run_for(5s);
  CHECK(fleet.health() == "c");

  REQUIRE(fleet.write(fleet.leader, "agent/check/fail/service:a") == "200 ");
  const Index index = fleet.checks(0).meta.index;
  REQUIRE(fleet.write(fleet.leader, "agent/check/fail/service:a?note=unlogged") == "200 ");
  CHECK(fleet.checks(0).meta.index == index);
}

TEST_CASE("a catalog write earns no quota from an agentless check", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.agentless.max_probes_per_second = 1; }, 1);
  const std::string probe = R"("TCP": "10.1.0.1:80", "Interval": )";
  REQUIRE(fleet.enrol("a", probe + R"("1s")") == "200 ");
  REQUIRE(fleet.enrol_external("") == "200 true");
  const auto set = [&](const std::string& node, const std::string& interval) {
    return R"({"Check": {"Verb": "set", "Check": {"CheckID": "service:a", "Node": ")" + node +
           R"(", "Definition": {)" + probe + '"' + interval + "\"}}}}";
  };
  CHECK_THAT(fleet.write(0, "txn", "[" + set("_Agentless", "1h") + "," + set("db", "2s") + "]"),
             StartsWith("429"));
}

TEST_CASE("the limit holds while a restarted server counts its checks", "[node][agentless]") {
  constexpr int kChecks = 3000;
  AgentlessFleet fleet([](agent::Config& config) { config.agentless.max_checks = kChecks; }, 1);
  std::string checks;
  for (int i = 0; i < kChecks; ++i) checks += std::string(i > 0 ? "," : "") + R"({"TTL": "1h"})";
  REQUIRE(fleet.write(0, "agent/service/register",
                      R"({"Name": "many", "Address": "a", "Checks": [)" + checks + "]}") == "200 ");
  fleet.crash(0);
  fleet.restart(0);
  for (int i = 0; i < kChecks / 100; ++i) REQUIRE(fleet.enrol("a", kPassingTtl) != "200 ");
  CHECK(fleet.write(0, "agent/service/deregister/many") == "200 ");
  fleet.world.run_for(1s);
  CHECK(fleet.enrol("a", kPassingTtl) == "200 ");
}

TEST_CASE("the leader's settings overrule those of followers", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many();
  REQUIRE(fleet.enrol("ttl", R"("TTL": "20s", "Status": "passing")") == "200 ");
  const bool followers_report = GENERATE(false, true);
  for (const std::size_t at : {fleet.follower, (fleet.follower + 1) % 3}) {
    fleet.crash(at);
    fleet.config_of(at).agentless = {.enabled = followers_report};
    fleet.config_of(at).discard_check_output = true;
    fleet.restart(at);
    fleet.world.run_for(5s);
  }
  fleet.world.run_for(30s);
  REQUIRE(fleet.await_leader() == fleet.leader);
  CHECK(fleet.health() == "c" + std::string(AgentlessFleet::kMany, 'p'));
  CHECK(env::TaskRegister::status(fleet.machine(fleet.leader), "agentless").ok());
}

TEST_CASE("a follower's refusal does not confirm a failure", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many();
  fleet.crash(fleet.follower);
  fleet.config_of(fleet.follower).agentless.allowed_networks.clear();
  fleet.restart(fleet.follower);
  fleet.world.block(fleet.machine(fleet.leader), fleet.target.machine);
  fleet.world.run_for(20s);
  CHECK(fleet.health() == std::string(AgentlessFleet::kMany, 'p'));
  fleet.target.status = 500;
  CHECK(fleet.becomes(std::string(AgentlessFleet::kMany, 'c'), 10s));
}

TEST_CASE("checks go on under lowered limits", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", R"("TTL": "1h", "Status": "passing")") == "200 ");
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  REQUIRE(fleet.becomes("pp", 6s));
  for (std::size_t at = 0; at < 3; ++at) {
    fleet.crash(at);
    fleet.config_of(at).agentless.max_checks = 1;
    fleet.restart(at);
    fleet.world.run_for(10s);
    CHECK_THAT(env::TaskRegister::status(fleet.machine(at), "agentless").message(), mentions("max_checks"));
    fleet.target.status = 500;
    CHECK(fleet.becomes("pc", 7s));
    fleet.target.status = 200;
    CHECK(fleet.becomes("pp", 7s));
  }
  CHECK(fleet.enrol_external(kHttpProbe) == "200 true");
}

TEST_CASE("the confirmation of a replaced definition neither counts nor blocks", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol_external(R"("HTTP": "http://10.1.0.1/", "Interval": "5s", "Timeout": "1h")") ==
          "200 true");
  REQUIRE(fleet.becomes("p", 6s));
  fleet.target.status = 500;
  const int requests = fleet.target.requests;
  REQUIRE(fleet.world.run_until([&] { return fleet.target.requests > requests; }, 6s));
  fleet.target.hangs = true;
  fleet.world.run_for(1s);
  REQUIRE(fleet.target.held.size() == 1);
  SECTION("it passes") {
    REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
    fleet.world.run_for(300ms);
    std::move(fleet.target.held.front()).send(http1::text_response(200, ""));
    CHECK_FALSE(fleet.becomes("p", 5s));
  }
  SECTION("it hangs") {
    fleet.target.hangs = false;
    fleet.target.status = 200;
    REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
    REQUIRE(fleet.becomes("p", 6s));
    fleet.target.status = 500;
    CHECK(fleet.becomes("c", 7s));
  }
}

TEST_CASE("short losses of contact do not keep a dead instance alive", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; }, 2);
  REQUIRE(fleet.enrol("a", R"("TTL": "30s", "Status": "passing")") == "200 ");
  for (int pauses = 0; pauses < 6; ++pauses, fleet.world.run_for(9s))
    fleet.world.pause(fleet.machine(fleet.follower), 1700ms);
  CHECK(fleet.health() == "c");
}

TEST_CASE("a leader that keeps losing contact fails no TTL, and hands over", "[node][agentless]") {
  const int servers = GENERATE(2, 3);
  const Duration down = GENERATE(900ms, 1200ms, 2500ms, 4000ms);
  CAPTURE(servers, down.count());
  AgentlessFleet fleet(
      [](agent::Config& config) {
        config.raft_multiplier = 10;
        config.acl = {.enabled = true, .default_policy = "deny"};
        config.acl.tokens.initial_management = "root";
      },
      servers);
  fleet.token = "root";
  REQUIRE(fleet.enrol("a", kPassingTtl + R"(, "DeregisterCriticalServiceAfter": "1m")") == "200 ");
  const auto leads = [&] { return fleet.leader_of(fleet.leader) == fleet.leader; };
  // Raft tolerates these gaps, and every heartbeat is lost in one.
  for (const Duration end = fleet.world.now() + 100s; leads() && fleet.world.now() < end;) {
    fleet.isolate(fleet.leader);
    fleet.world.run_for(down);
    fleet.isolate(fleet.leader, false);
    fleet.world.run_for(400ms);
  }
  CHECK(fleet.health() == "p");
  CHECK(leads() == (servers == 2));  // no quorum remains without it
  CHECK(env::TaskRegister::status(fleet.machine(fleet.leader), "agentless").ok() == (servers == 3));
  CHECK(fleet.becomes("c", 20s));
  CHECK(fleet.becomes("", 70s));
  CHECK(env::TaskRegister::status(fleet.machine(fleet.leader), "agentless").ok());
}

TEST_CASE("a follower sends a heartbeat again if its connection breaks", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", kPassingTtl) == "200 ");
  fleet.world.pause(fleet.machine(fleet.leader), 50ms);
  const auto reply = Fleet::begin(fleet.send(fleet.follower, "PUT", "agent/check/warn/service:a"));
  fleet.world.run_for(20ms);
  fleet.world.reset_streams(fleet.machine(fleet.follower), fleet.machine(fleet.leader));
  REQUIRE(fleet.eventually([&] { return reply->has_value(); }, 3s));
  CHECK(***reply == "200 ");
  CHECK(fleet.health() == "w");
}

TEST_CASE("a follower that cannot forward heartbeats is not ready", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  fleet.part(fleet.follower, fleet.leader);
  fleet.world.run_for(2s);
  CHECK(fleet.read(fleet.follower, "status/ready") == "503 this server's requests do not reach the leader");
  CHECK_THAT(fleet.read(fleet.leader, "status/ready"), StartsWith("200"));
  fleet.join(fleet.follower, fleet.leader);
  fleet.world.run_for(2s);
  CHECK_THAT(fleet.read(fleet.follower, "status/ready"), StartsWith("200"));
}

TEST_CASE("a follower that comes and goes does not keep hung instances passing", "[node][agentless]") {
  const bool restarts = GENERATE(false, true);  // too quickly to be missed
  AgentlessFleet fleet([=](agent::Config& config) { config.raft_multiplier = restarts ? 1 : 10; });
  fleet.enrol_many(R"("HTTP": "http://10.1.0.1/", "Interval": "5s")");
  fleet.world.pause(fleet.target.machine, 10min);
  for (int round = 0; round < 8; ++round) {
    restarts ? fleet.crash(fleet.follower) : fleet.part(fleet.follower, fleet.leader);
    if (restarts) fleet.restart(fleet.follower);
    fleet.world.run_for(4s);
    fleet.join(fleet.follower, fleet.leader);
    fleet.world.run_for(1s);
  }
  CHECK(fleet.health() == std::string(AgentlessFleet::kMany, 'c'));
}

TEST_CASE("servers that keep crashing do not keep failed instances passing", "[node][agentless]") {
  const int servers = GENERATE(3, 5);
  const bool hangs = GENERATE(false, true), only_leaders = GENERATE(false, true);
  CAPTURE(servers, hangs, only_leaders);
  AgentlessFleet fleet({}, servers);
  const std::string probe = hangs ? R"("HTTP": "http://10.1.0.1/", "Interval": "10s")"
                                  : kHttpProbe + R"(, "FailuresBeforeCritical": 8)";
  fleet.enrol_many(probe, 12s);
  const auto crash_for_a_minute = [&] {
    for (std::size_t round = 0; round < 10; ++round) {
      const std::size_t victim = only_leaders ? fleet.await_leader() : round % fleet.size();
      fleet.crash(victim);
      fleet.world.run_for(2s);
      fleet.restart(victim);
      fleet.world.run_for(4s);
    }
  };
  const std::string unchanged = fleet.read(0, "health/checks/web");
  fleet.world.block(fleet.machine(1), fleet.target.machine);
  crash_for_a_minute();
  CHECK(fleet.read(0, "health/checks/web") == unchanged);
  fleet.world.unblock(fleet.machine(1), fleet.target.machine);

  fleet.target.status = 500;
  if (hangs) fleet.world.pause(fleet.target.machine, 10min);
  crash_for_a_minute();
  // Two servers must each outlive a probe's timeout, which one that is elected at every other crash does not.
  if (hangs && only_leaders && servers == 3) crash_for_a_minute();
  CHECK(fleet.health() == std::string(AgentlessFleet::kMany, 'c'));
}

TEST_CASE("a success during an election resets the count of failures", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  fleet.enrol_many(R"("HTTP": "http://10.1.0.1/", "Interval": "1s", "FailuresBeforeCritical": 6)");
  const std::string unchanged = fleet.read(fleet.follower, "health/checks/web");
  for (const bool crashes : {true, false}) {
    fleet.target.status = 500;
    fleet.world.run_for(4s);
    fleet.target.status = 200;
    if (crashes) fleet.crash(fleet.leader);
    fleet.world.run_for(40s);
  }
  CHECK(fleet.read(fleet.follower, "health/checks/web") == unchanged);
}

TEST_CASE("frequent elections neither shorten nor restart thresholds", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many(R"("HTTP": "http://10.1.0.1/", "Interval": "20s", "FailuresBeforeCritical": 3,
                      "SuccessBeforePassing": 3)",
                   22s);
  const auto after_transfers = [&](int rounds) {
    for (int round = 0; round < rounds; ++round, fleet.world.run_for(4s))
      REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader")),
                   StartsWith("200"));
    return fleet.health();
  };
  for (const bool fails : {true, false}) {
    fleet.target.status = fails ? 500 : 200;
    CHECK(after_transfers(9) == std::string(AgentlessFleet::kMany, fails ? 'p' : 'c'));
    CHECK(after_transfers(9) == std::string(AgentlessFleet::kMany, fails ? 'c' : 'p'));
  }
}

TEST_CASE("what a server saw while it was cut off fails no check", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many();
  const std::string unchanged = fleet.read(0, "health/checks/web");
  const std::size_t absent = GENERATE(false, true) ? fleet.leader : fleet.follower;
  fleet.isolate(absent);
  fleet.world.block(fleet.machine(absent), fleet.target.machine);
  fleet.world.run_for(12s);
  fleet.isolate(absent, false);
  fleet.world.unblock(fleet.machine(absent), fleet.target.machine);
  fleet.world.block(fleet.machine((absent + 1) % 3), fleet.target.machine);
  fleet.world.run_for(20s);
  CHECK(fleet.read(0, "health/checks/web") == unchanged);
}

TEST_CASE("failures from an outage of all servers do not confirm each other", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many();
  const std::string unchanged = fleet.read(0, "health/checks/web");
  for (int round = 0; round < 4; ++round, fleet.world.run_for(40s)) {
    const std::size_t first = (fleet.await_leader() + 1) % 3;
    for (const std::size_t at : {first, (first + 1) % 3, (first + 2) % 3}) {
      fleet.isolate(at);
      fleet.world.block(fleet.machine(at), fleet.target.machine);
      if (at == first) fleet.world.run_for(3s);
    }
    fleet.world.run_for(7s);
    for (std::size_t at = 0; at < 3; ++at) {
      fleet.isolate(at, false);
      fleet.world.unblock(fleet.machine(at), fleet.target.machine);
    }
  }
  CHECK(fleet.read(0, "health/checks/web") == unchanged);
}

TEST_CASE("a slow success does not overrule a later failure", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many(R"("HTTP": "http://10.1.0.1/", "Interval": "5s", "Timeout": "1m")");
  fleet.target.hangs = true;
  fleet.world.run_for(6s);
  fleet.target.hangs = false;
  fleet.target.status = 500;
  fleet.isolate(fleet.follower);  // the others take over its checks
  fleet.world.run_for(5s);
  const std::string before = fleet.health(fleet.leader);
  REQUIRE_THAT(before, mentions("c"));
  fleet.isolate(fleet.follower, false);
  fleet.world.run_for(5s);
  if (GENERATE(false, true))
    REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader")), StartsWith("200"));
  fleet.world.run_for(2s);
  fleet.target.hangs = true;
  for (http1::Responder& held : fleet.target.held) std::move(held).send(http1::text_response(200, ""));
  fleet.world.run_for(2s);
  CHECK(fleet.health() == before);
}

TEST_CASE("an election does not delay a success by an interval", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.target.hangs = true;
  REQUIRE(fleet.enrol("a", R"("HTTP": "http://10.1.0.1/", "Interval": "50s")") == "200 ");
  REQUIRE(fleet.eventually([&] { return !fleet.target.held.empty(); }));
  REQUIRE_THAT(*fleet.wait_for(fleet.send(0, "POST", "operator/raft/transfer-leader")), StartsWith("200"));
  fleet.world.run_for(3s);
  fleet.target.hangs = false;
  std::move(fleet.target.held.front()).send(http1::text_response(200, ""));
  CHECK(fleet.becomes("p", 2s));
}

TEST_CASE("a new leader rejects a slow success of a server that was cut off", "[node][agentless]") {
  AgentlessFleet fleet({}, 5);
  fleet.enrol_many(R"("HTTP": "http://10.1.0.1/", "Interval": "5s", "Timeout": "1m")");
  if (GENERATE(false, true)) {  // then the later failures write nothing to the log
    fleet.target.status = 500;
    fleet.world.run_for(7s);
  }
  fleet.target.hangs = true;
  fleet.world.run_for(6s);
  fleet.target.hangs = false;
  fleet.target.status = 500;
  fleet.isolate(fleet.follower);
  fleet.world.run_for(4s);
  const std::string before = fleet.health(fleet.leader);
  REQUIRE_THAT(before, mentions("c"));
  fleet.target.hangs = true;
  REQUIRE_THAT(*fleet.wait_for(fleet.send(fleet.leader, "POST", "operator/raft/transfer-leader")),
               StartsWith("200"));
  fleet.world.run_for(2s);
  fleet.isolate(fleet.follower, false);
  fleet.world.run_for(GENERATE(0s, 3s, 8s));
  for (std::size_t i = 0; i < AgentlessFleet::kMany; ++i) {
    if (fleet.target.held_callers.at(i) == fleet.machine(fleet.follower).address())
      std::move(fleet.target.held.at(i)).send(http1::text_response(200, ""));
  }
  fleet.world.run_for(10s);
  CHECK(fleet.health() == before);
}

TEST_CASE("uneven response times do not lengthen thresholds", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many(R"("HTTP": "http://10.1.0.1/", "Interval": "4s", "FailuresBeforeCritical": 5)");
  fleet.target.status = 500;
  for (int round = 0; round < 3; ++round, fleet.world.run_for(7s))
    fleet.world.pause(fleet.target.machine, 3s);
  CHECK(fleet.health() == std::string(AgentlessFleet::kMany, 'c'));
}

TEST_CASE("timeouts of older probes do not overrule a success", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  fleet.enrol_many(R"("HTTP": "http://10.1.0.1/", "Interval": "2s", "Timeout": "10s")");
  const std::string unchanged = fleet.read(0, "health/checks/web");
  fleet.target.hangs = true;
  fleet.world.run_for(13500ms);
  fleet.target.hangs = false;
  fleet.world.pause(fleet.machine(fleet.follower), 2200ms);
  fleet.world.run_for(30s);
  CHECK(fleet.read(0, "health/checks/web") == unchanged);
}

TEST_CASE("an election does not shorten a check's thresholds", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", kHttpProbe + R"(, "FailuresBeforeCritical": 5)") == "200 ");
  REQUIRE(fleet.becomes("p", 6s));
  fleet.target.status = 500;
  fleet.crash(fleet.leader);
  fleet.world.run_for(18s);
  CHECK(fleet.health(fleet.follower) == "p");
  fleet.world.run_for(12s);
  CHECK(fleet.health(fleet.follower) == "c");
}

}  // namespace
}  // namespace discovery::node
