// Clusters in which only some servers have agentless.enabled.

#include <catch2/catch.hpp>

#include "lib/foundation/env/background_task.h"
#include "tests/unit/node/agentless_fleet.h"

namespace discovery::node {
namespace {

struct RolloutFleet : AgentlessFleet {
  /// Only `follower` has the setting.
  RolloutFleet()
      : AgentlessFleet([](agent::Config& config) {
          config.agentless.enabled = false;
          config.acl = {.enabled = true, .default_policy = "deny"};
          config.acl.tokens.initial_management = "root";
        }) {
    token = "root";
    restart_with_setting(follower, true);
  }

  void check_detects_failures() {
    target.status = 200;
    REQUIRE(enrol("probe", kHttpProbe) == "200 ");
    REQUIRE(enrol("ttl", kPassingTtl) == "200 ");
    REQUIRE(write(follower, "agent/check/pass/service:ttl") == "200 ");
    CHECK(eventually([&] { return health(follower) == "pp"; }, 7s));
    target.status = 500;
    CHECK(eventually([&] { return health(follower) == "cc"; }, 15s));
  }
  Status transfer_to(std::size_t at) {
    return wait_for(agent(at).control().transfer_leadership(agent(at).facts().node_id, {.token = token}))
        .status();
  }

  const std::size_t third = (follower + 1) % 3;
};

TEST_CASE("checks work at every step of a rollout", "[node][agentless]") {
  RolloutFleet fleet;
  fleet.check_detects_failures();
  for (const std::size_t at : {fleet.leader, fleet.third}) {
    fleet.restart_with_setting(at, true);
    fleet.check_detects_failures();
    CHECK(fleet.await_leader() == fleet.follower);
    CHECK(env::TaskRegister::status(fleet.machine(fleet.follower), "agentless").ok());
  }
}

TEST_CASE("a healthy instance stays passing through a rollout", "[node][agentless]") {
  RolloutFleet fleet;
  REQUIRE(fleet.enrol("a", kHttpProbe) == "200 ");
  fleet.world.run_for(1min);
  for (const std::size_t at : {fleet.leader, fleet.third}) {
    fleet.restart_with_setting(at, true);
    CHECK(fleet.health() == "p");
  }
}

TEST_CASE("checks go on when one of two servers with the setting fails", "[node][agentless]") {
  RolloutFleet fleet;
  fleet.restart_with_setting(fleet.third, true);
  if (GENERATE(false, true)) REQUIRE(fleet.transfer_to(fleet.third).ok());
  fleet.crash(fleet.third);
  fleet.world.run_for(15s);
  fleet.check_detects_failures();
}

TEST_CASE("the broken network of the only server with the setting removes nothing", "[node][agentless]") {
  RolloutFleet fleet;
  const std::string probe = kHttpProbe + R"(, "DeregisterCriticalServiceAfter": "1m")";
  REQUIRE(fleet.enrol("a", probe) == "200 ");
  REQUIRE(fleet.enrol_external(probe) == "200 true");
  fleet.world.block(fleet.machine(fleet.follower), fleet.target.machine);
  fleet.world.run_for(2min);
  CHECK(fleet.health() == "cc");
  fleet.restart_with_setting(fleet.third, true);
  CHECK(fleet.health() == "pp");
  fleet.target.status = 500;
  CHECK(fleet.becomes("", 80s));
}

TEST_CASE("instances that no server checks do not stay healthy", "[node][agentless]") {
  RolloutFleet fleet;
  const std::string reaped = R"(, "DeregisterCriticalServiceAfter": "1m")";
  REQUIRE(fleet.enrol("a", kHttpProbe + reaped + R"(, "SuccessBeforePassing": 10)") == "200 ");
  for (const char* id : {"b", "dead"})
    REQUIRE(fleet.enrol(id, R"("TTL": "3m", "Status": "passing")" + reaped) == "200 ");
  REQUIRE(fleet.becomes("ppp", 7s));
  fleet.restart_with_setting(fleet.follower, false);
  fleet.world.run_for(35s);
  CHECK(fleet.health() == "ppp");
  REQUIRE(fleet.transfer_to((fleet.await_leader() + 1) % 3).ok());
  CHECK(fleet.becomes("ccc", 20s));
  fleet.world.run_for(2min);

  // Each returns with its own result, and a TTL gets its whole time before a removal.
  fleet.restart_with_setting(fleet.follower, true);
  CHECK(fleet.health() == "pcc");
  fleet.restart_with_setting(fleet.third, true);
  fleet.world.run_for(2min);
  CHECK(fleet.write(fleet.follower, "agent/check/pass/service:b") == "200 ");
  CHECK(fleet.health() == "ppc");
  CHECK(fleet.becomes("pp", 4min));  // two TTLs after the second server began, since the third never reports
}

TEST_CASE("short terms of a server with the setting keep no dead instance healthy", "[node][agentless]") {
  RolloutFleet fleet;
  constexpr std::size_t kInstances = 300;
  for (std::size_t i = 0; i < kInstances; ++i)
    REQUIRE(fleet.enrol(std::to_string(i), R"("TTL": "30s", "Status": "passing")") == "200 ");
  const bool is_stable = GENERATE(false, true);
  for (int round = 0; round < 5; ++round) {
    fleet.crash(fleet.follower);
    fleet.world.run_for(13s);
    fleet.restart(fleet.follower);
    REQUIRE(fleet.eventually([&] { return fleet.leader_of(fleet.third) == fleet.follower; }, 1min));
    for (int beat = 0; beat < (is_stable ? 8 : 1); ++beat) {
      fleet.world.run_for(11s);
      if (!is_stable) continue;
      CHECK(fleet.health().front() == 'p');
      REQUIRE(fleet.write(fleet.follower, "agent/check/pass/service:0") == "200 ");
    }
  }
  CHECK(fleet.health().substr(1) == std::string(kInstances - 1, 'c'));
}

TEST_CASE("external checks fail while the servers that ran them are down", "[node][agentless]") {
  RolloutFleet fleet;
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  REQUIRE(fleet.becomes("p", 7s));
  fleet.crash(fleet.follower);
  const auto turns = [&](const char* status) {
    return fleet.eventually([&] { return fleet.health(fleet.third) == status; }, 90s);
  };
  SECTION("until one returns") {
    for (int round = 0; round < 2; ++round) {
      CHECK(turns("c"));
      fleet.world.run_for(1s);
      fleet.restart(fleet.follower);
      CHECK(turns("p"));
      fleet.crash(fleet.follower);
    }
  }
  SECTION("also after restarts and writes") {
    for (const std::size_t at : {fleet.leader, fleet.third}) fleet.crash(at);
    for (const std::size_t at : {fleet.leader, fleet.third}) fleet.restart(at);
    fleet.world.run_for(20s);
    CHECK(turns("c"));
    REQUIRE(
        fleet.write(fleet.third, "catalog/register",
                    R"({"Node": "db", "SkipNodeUpdate": true, "Check": {"Name": "c", "ServiceID": "web", )"
                    R"("Status": "passing", "Definition": {)" +
                        kHttpProbe + "}}}") == "200 true");
    fleet.world.run_for(11s);
    CHECK(fleet.health(fleet.third) == "c");
    CHECK_THAT(env::TaskRegister::status(fleet.machine(fleet.await_leader()), "agentless").message(),
               mentions("external-checks=released"));
  }
  SECTION("unless they were released") {
    fleet.restart(fleet.follower);
    fleet.world.run_for(20s);
    REQUIRE_THAT(fleet.write(fleet.third, "txn",
                             R"([{"Node": {"Verb": "set", "Node": {"Node": "_agentless", )"
                             R"("Meta": {"external-checks": "released"}}}}])"),
                 StartsWith("200"));
    REQUIRE(fleet.enrol("a", kPassingTtl, "10.1.0.1", "other") == "200 ");
    CHECK_THAT(env::TaskRegister::status(fleet.machine(fleet.follower), "agentless").message(),
               mentions("remove the metadata"));
    fleet.restart_with_setting(fleet.follower, false);
    CHECK_FALSE(turns("c"));
  }
  SECTION("unless consul-esm runs") {
    REQUIRE(fleet.write(fleet.third, "agent/service/register",
                        R"({"Name": "consul-esm", "Check": {"TTL": "100s", "Status": "passing"}})") ==
            "200 ");
    CHECK_FALSE(turns("c"));
    for (int round = 0; round < 3; ++round) {
      REQUIRE(fleet.write(fleet.third, "agent/check/fail/service:consul-esm") == "200 ");
      fleet.world.run_for(30s);
      REQUIRE(fleet.write(fleet.third, "agent/check/pass/service:consul-esm") == "200 ");
      fleet.world.run_for(11s);
    }
    CHECK(fleet.health(fleet.third) == "c");
  }
}

TEST_CASE("a restore does not change whether external checks need the servers", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.agentless.enabled = false; });
  const auto save = [&] { return fleet.wait_for(fleet.agent(0).control().save_state({}, false))->archive; };
  const auto set_mark = [&](const std::string& meta) {
    REQUIRE_THAT(
        fleet.write(0, "txn",
                    R"([{"Node": {"Verb": "set", "Node": {"Node": "_agentless", "Meta": {)" + meta + "}}}}]"),
        StartsWith("200"));
  };
  const std::string released = R"("external-checks": "released")";
  REQUIRE(fleet.write(0, "catalog/register",
                      R"({"Node": "db", "Address": "10.1.0.1", "NodeMeta": {"external-node": "true"}, )"
                      R"("Service": {"Service": "web"}, "Check": {"Name": "c", "ServiceID": "web", )"
                      R"("Status": "passing", "Definition": {)" +
                          kHttpProbe + "}}}") == "200 true");
  const std::string saved = GENERATE("before the feature", "claimed", "released");
  const bool is_released = GENERATE(false, true);
  CAPTURE(saved, is_released);
  if (saved != "before the feature") set_mark(saved == "released" ? released : "");
  const std::string archive = save();
  set_mark(is_released ? released : "");

  REQUIRE(fleet.wait_for(fleet.agent(0).control().restore_state({archive}, {})).ok());
  CHECK(fleet.becomes("c", 90s) == !is_released);
}

TEST_CASE("a restore keeps a claim or release of external checks that is still committing",
          "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.agentless.enabled = false; });
  const auto set_mark = [&](bool released) {
    const std::string meta = released ? R"("external-checks": "released")" : "";
    return fleet.send(
        fleet.leader, "PUT", "txn",
        R"([{"Node": {"Verb": "set", "Node": {"Node": "_agentless", "Meta": {)" + meta + "}}}}]");
  };
  const bool releases = GENERATE(false, true);
  REQUIRE_THAT(*fleet.wait_for(set_mark(!releases)), StartsWith("200"));
  const std::string archive = fleet.wait_for(fleet.agent(0).control().save_state({}, false))->archive;

  for (const std::size_t at : {fleet.follower, (fleet.follower + 1) % 3})
    fleet.world.pause(fleet.machine(at), 200ms);
  const auto marked = Fleet::begin(set_mark(releases));
  fleet.world.run_for(10ms);
  REQUIRE_FALSE(marked->has_value());
  REQUIRE(fleet.wait_for(fleet.agent(fleet.leader).control().restore_state({archive}, {})).ok());
  REQUIRE(marked->has_value());
  REQUIRE_THAT(***marked, StartsWith("200"));
  CHECK(mentions("released").match(fleet.read(fleet.leader, "catalog/node/_agentless")) == releases);
}

TEST_CASE("a restore keeps the release of external checks, also if its leader crashes", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.agentless.enabled = false; });
  const std::string archive = fleet.wait_for(fleet.agent(0).control().save_state({}, false))->archive;
  fleet.restart_with_setting(fleet.follower, true);
  REQUIRE_THAT(fleet.write(0, "txn",
                           R"([{"Node": {"Verb": "set", "Node": {"Node": "_agentless", )"
                           R"("Meta": {"external-checks": "released"}}}}])"),
               StartsWith("200"));
  REQUIRE(fleet.write(0, "kv/newer", "1") == "200 true");
  const std::size_t leader = fleet.await_leader(), other = (leader + 1) % 3;
  Fleet::begin(fleet.agent(leader).control().restore_state({archive}, {}));
  fleet.world.run_for(std::chrono::milliseconds(GENERATE(2, 4, 6, 8, 12, 16, 24, 32, 1000)));
  fleet.crash(leader);
  fleet.restart(leader);
  fleet.world.run_for(20s);
  CAPTURE(fleet.read(other, "kv/newer"));
  CHECK_THAT(fleet.read(other, "catalog/node/_agentless"), mentions("released"));
}

TEST_CASE("two followers confirm a failure that the leader may not probe", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.enrol_many(R"("HTTP": "http://app/", "Interval": "5s", "DeregisterCriticalServiceAfter": "1m")");
  fleet.config_of(fleet.follower).agentless.allowed_networks = {"10.3.0.0/16"};
  fleet.restart_with_setting(fleet.follower, true);
  const std::string id = fleet.agent(fleet.follower).facts().node_id;
  REQUIRE(fleet.wait_for(fleet.agent(0).control().transfer_leadership(id, {})).ok());
  fleet.target.status = 500;
  CHECK(fleet.becomes("", 90s));
}

TEST_CASE("one server that may dial the healthy address keeps an instance passing", "[node][agentless]") {
  AgentlessFleet fleet;
  fleet.world.add_env("vault", "10.1.0.2");
  fleet.config_of(fleet.follower).agentless.allowed_networks.emplace_back("10.2.0.0/16");
  fleet.restart_with_setting(fleet.follower, true);
  fleet.enrol_many(R"("HTTP": "http://vault/", "Interval": "5s")");
  CHECK_FALSE(fleet.eventually([&] { return fleet.health().find('c') != std::string::npos; }, 30s));
}

TEST_CASE("the broken network of the only server that may dial removes nothing", "[node][agentless]") {
  AgentlessFleet fleet;
  for (const std::size_t at : {fleet.follower, (fleet.follower + 1) % 3}) {
    fleet.config_of(at).agentless.allowed_networks.clear();
    fleet.restart_with_setting(at, true);
  }
  const std::string probe = kHttpProbe + R"(, "DeregisterCriticalServiceAfter": "1m")";
  REQUIRE(fleet.enrol("a", probe) == "200 ");
  REQUIRE(fleet.enrol_external(probe) == "200 true");
  fleet.world.block(fleet.machine(fleet.leader), fleet.target.machine);
  fleet.world.run_for(2min);
  CHECK(fleet.health() == "cc");
}

TEST_CASE("a server that keeps losing leadership asks for it less often", "[node][agentless]") {
  RolloutFleet fleet;
  const auto leads = [&] { return fleet.leader_of(fleet.follower) == fleet.follower; };
  int takeovers = 0;
  for (const Duration end = fleet.world.now() + 2min; fleet.world.now() < end; ++takeovers) {
    REQUIRE(fleet.transfer_to(fleet.third).ok());
    REQUIRE(fleet.eventually(leads, takeovers == 0 ? 3s : 33s));
  }
  CHECK(takeovers <= 7);
  fleet.world.run_for(5min);
  for (const Duration limit : {3s, 7s}) {
    REQUIRE(fleet.transfer_to(fleet.third).ok());
    CHECK(fleet.eventually(leads, limit));
  }
}

TEST_CASE("the only server with the setting fails no check by being cut off", "[node][agentless]") {
  RolloutFleet fleet;
  REQUIRE(fleet.enrol("a", kPassingTtl) == "200 ");
  fleet.isolate(fleet.follower);
  fleet.world.run_for(30s);
  fleet.isolate(fleet.follower, false);
  REQUIRE(fleet.eventually([&] { return fleet.leader_of(fleet.third) == fleet.follower; }, 1min));
  CHECK_FALSE(fleet.becomes("c", 8s));
  CHECK(fleet.becomes("c", 10s));
}

TEST_CASE("a new leader accepts a repeated external registration", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  REQUIRE(fleet.becomes("p", 6s));
  REQUIRE(fleet
              .wait_for(fleet.agent(0).control().transfer_leadership(
                  fleet.agent(fleet.follower).facts().node_id, {}))
              .ok());
  CHECK(fleet.enrol_external(kHttpProbe) == "200 true");
  CHECK(fleet.health() == "p");
}

}  // namespace
}  // namespace discovery::node
