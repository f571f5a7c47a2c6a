// Registrations that the cluster owns, through the HTTP API of whole servers.

#include "lib/model/catalog/agentless.h"

#include <cstdlib>
#include <set>

#include <catch2/catch.hpp>

#include "tests/unit/node/agentless_fleet.h"

namespace discovery::node {
namespace {

TEST_CASE("the agent API reaches one agentless instance at every server", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", R"("TTL": "1m")") == "200 ");
  for (std::size_t at = 0; at < 3; ++at) {
    const auto health = [&] { return fleet.read((at + 1) % 3, "agent/health/service/id/a?format=text"); };
    CHECK(fleet.write(at, "agent/check/warn/service:a") == "200 ");
    CHECK(health() == "429 warning");
    CHECK(fleet.write(at, "agent/check/pass/service:a") == "200 ");
    CHECK(fleet.write(at, "agent/service/maintenance/a?enable=true") == "200 ");
    CHECK(health() == "503 maintenance");
    CHECK(fleet.write((at + 2) % 3, "agent/service/maintenance/a?enable=false") == "200 ");
    CHECK(fleet.write(at, "agent/check/register", R"({"Name": "b", "ServiceID": "a", "TTL": "1m"})") ==
          "200 ");
    CHECK(health() == "503 critical");
    CHECK(fleet.write(at, "agent/check/deregister/b") == "200 ");
    CHECK(health() == "200 passing");
    CHECK(fleet.find(at, "web") == "_agentless ");
    CHECK_THAT(fleet.read(at, "agent/services"), StartsWith(R"(200 {"a":)"));
    CHECK(fleet.read(at, "agent/checks?filter=Status==critical") == "200 {}");
    CHECK_THAT(fleet.write(at, "agent/check/pass/b"), StartsWith("404 Unknown check ID"));
  }
  const std::string shown = fleet.read(0, "agent/service/a");
  const std::size_t hash = shown.find("ContentHash") + 14;
  const auto blocked = Fleet::begin(
      fleet.send(0, "GET", "agent/service/a?hash=" + shown.substr(hash, shown.find('"', hash) - hash)));
  fleet.world.run_for(5s);
  CHECK_FALSE(blocked->has_value());
  CHECK(fleet.write(2, "agent/service/deregister/a") == "200 ");
  REQUIRE(fleet.eventually([&] { return blocked->has_value(); }, 1s));
  CHECK_THAT(***blocked, StartsWith("404"));
  CHECK(fleet.health().empty());
}

TEST_CASE("two hosts never replace each other's agentless instance", "[node][agentless]") {
  AgentlessFleet fleet;
  std::vector<Fleet::Waiting<std::string>> replies;
  for (const std::string address : {"10.1.0.1", "10.1.0.2"})
    replies.push_back(Fleet::begin(fleet.send(fleet.leader, "PUT", "agent/service/register",
                                              R"({"Name": "web", "Address": ")" + address + "\"}")));
  fleet.world.run_for(1s);
  CHECK(***replies[0] == "200 ");
  CHECK_THAT(***replies[1], mentions("409 .*in use by the instance at 10.1.0.1"));
  CHECK(fleet.enrol("web", kPassingTtl) == "200 ");
  CHECK_THAT(fleet.enrol("WEB", kPassingTtl), StartsWith("409"));
  CHECK_THAT(fleet.enrol("web", kPassingTtl, "10.1.0.1", "api"), StartsWith("409"));
  CHECK_THAT(fleet.enrol("b", kPassingTtl + R"(, "CheckID": "service:web")"), StartsWith("409"));
  // Refused attempts do not keep the holder alive.
  for (int second = 0; second < 10; ++second, fleet.world.run_for(1s))
    CHECK_THAT(fleet.enrol("web", kPassingTtl, "10.1.0.2"), StartsWith("409"));
  CHECK(fleet.health() == "c");
}

TEST_CASE("servers share the probes, and log nothing while nothing changes", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.disable_coordinates = true; });
  fleet.enrol_many();
  REQUIRE(fleet.enrol("ttl", kPassingTtl) == "200 ");
  REQUIRE(fleet.write(0, "agent/check/pass/service:ttl?note=first") == "200 ");
  const auto logged = [&] { return fleet.agent(fleet.leader).control().stats()["raft"]["last_log_index"]; };
  const std::string before = logged();
  const int requests = fleet.target.requests;
  for (std::size_t beat = 0; beat < 6; ++beat, fleet.world.run_for(5s))
    CHECK(fleet.write(beat % 3, "agent/check/pass/service:ttl?note=" + std::to_string(beat)) == "200 ");
  CHECK(logged() == before);
  CHECK(fleet.target.callers.size() == 3);
  CHECK(std::abs(fleet.target.requests - requests - 6 * int{AgentlessFleet::kMany}) <= 2);
  CHECK_THAT(fleet.read(0, "agent/checking-server?node=_agentless&check=service:web-1"),
             mentions("200 \"s[123]\""));
  fleet.target.status = 500;
  CHECK(fleet.becomes(std::string(AgentlessFleet::kMany + 1, 'c'), 6500ms));
}

TEST_CASE("a session ends with the agentless check that it depends on", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", kPassingTtl) == "200 ");
  REQUIRE_THAT(fleet.write(fleet.follower, "session/create", R"({"TTL": "1h", "Node": "_agentless",
      "NodeChecks": [], "ServiceChecks": [{"ID": "service:a"}]})"),
               StartsWith("200"));
  CHECK_THAT(fleet.read(0, "session/list"), mentions("service:a"));
  REQUIRE(fleet.becomes("c", 10s));
  CHECK(fleet.read(0, "session/list") == "200 []");
}

TEST_CASE("a transaction that omits the mark does not stop a node's checks", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  REQUIRE(fleet.becomes("p", 6s));
  const auto operation = [](const std::string& verb) {
    return R"({"Node": {"Verb": ")" + verb + R"(", "Node": {"Node": "db", "Address": "b"}}})";
  };
  REQUIRE_THAT(fleet.write(0, "txn", "[" + operation("set") + "]"), StartsWith("200"));
  fleet.target.status = 500;
  CHECK(fleet.becomes("c", 7s));
  REQUIRE_THAT(fleet.write(0, "txn", "[" + operation("delete") + "," + operation("set") + "]"),
               StartsWith("200"));
  CHECK_THAT(fleet.read(0, "catalog/node/db"), !mentions("external-node"));
}

TEST_CASE("a new cluster takes a registration before it has polled its servers", "[node][agentless]") {
  Fleet fleet(GENERATE(1U, 2U, 3U), 3, [](agent::Config& config) { config.agentless.enabled = true; });
  model::AgentlessChange change{model::AgentlessChange::Verb::kRegisterService};
  change.service.emplace().name = "web";
  change.service->address = "10.1.0.1";
  const model::AgentlessCommand command{std::make_shared<const model::AgentlessChange>(change)};
  CHECK(fleet.wait_for(fleet.backend(fleet.await_leader()).apply(command, {})).status().to_string() ==
        Status().to_string());
}

TEST_CASE("no check makes the leader take the shared node for a lost agent", "[node][agentless]") {
  AgentlessFleet fleet;
  CHECK_THAT(fleet.enrol("a", kPassingTtl + R"(, "CheckID": "SerfHealth")"), StartsWith("400"));
  REQUIRE(fleet.enrol("a", kHttpProbe) == "200 ");
  REQUIRE(fleet.write(0, "catalog/register", R"({"Node": "_agentless", "SkipNodeUpdate": true,
      "Check": {"Name": "serfHealth", "ServiceID": "a", "Status": "passing"}})") == "200 true");
  fleet.world.run_for(150s);
  CHECK(fleet.health() == "pp");
}

TEST_CASE("a new definition of an external check replaces its removal time", "[node][agentless]") {
  AgentlessFleet fleet({}, 1);
  fleet.target.status = 500;
  for (const std::string after : {"1m", "1h"}) {
    REQUIRE(fleet.enrol_external(kHttpProbe + R"(, "DeregisterCriticalServiceAfter": ")" + after + "\"") ==
            "200 true");
    fleet.world.run_for(50s);
  }
  CHECK(fleet.health() == "c");
}

TEST_CASE("an abandoned agentless instance is removed, and a revived one is not", "[node][agentless]") {
  AgentlessFleet fleet({}, GENERATE(1, 3));
  const std::string reaped = R"(, "DeregisterCriticalServiceAfter": "1s")";
  fleet.target.status = 500;
  for (const char* id : {"a", "b"}) REQUIRE(fleet.enrol(id, kPassingTtl + reaped) == "200 ");
  REQUIRE(fleet.enrol_external(kHttpProbe + reaped) == "200 true");
  fleet.world.run_for(8s);
  CHECK(fleet.health() == "ppc");
  CHECK(fleet.becomes("ccc", 2s));
  fleet.world.run_for(48s);
  CHECK(fleet.write(0, "agent/check/pass/service:b") == "200 ");
  CHECK(fleet.health() == "cpc");
  fleet.world.run_for(15s);
  CHECK(fleet.health() == "c");
  CHECK_THAT(fleet.read(0, "agent/services"), StartsWith(R"(200 {"b":)"));
}

TEST_CASE("servers never dial outside the allowed networks", "[node][agentless]") {
  AgentlessFleet fleet;
  const std::string often = R"(, "Interval": "1s", "Timeout": "1s")";
  for (const std::string probe :
       {R"("HTTP": "http://10.2.0.1/")", R"("TCP": "[::ffff:10.2.0.1]:80")", R"("UDP": ":53")",
        R"("GRPC": "10.2.0.1:80/a")", R"("H2PING": "10.2.0.1:80")"}) {
    CHECK_THAT(fleet.enrol("a", probe + often), mentions("400 .*is not in agentless.allowed_networks"));
    CHECK_THAT(fleet.enrol_external(probe + often), mentions("is not in agentless.allowed_networks"));
  }
  CHECK_THAT(fleet.enrol("a", R"("Args": ["true"])" + often), mentions("400 .*scripts need an agent"));
  CHECK_THAT(fleet.enrol_external(R"("ScriptArgs": ["true"])" + often), mentions("scripts need an agent"));
  CHECK_THAT(fleet.enrol("a", R"("AliasService": "b")"), mentions("400 .*alias checks need an agent"));
  CHECK_THAT(fleet.enrol("a", kPassingTtl, ""), mentions("400 .*needs an Address"));

  fleet.target.status = 302;
  for (const std::string probe :
       {R"("HTTP": "http://app/")", R"("HTTP": "http://vault/")", R"("TCP": "vault:80")",
        R"("UDP": "vault:80")", R"("GRPC": "vault:80")", R"("H2PING": "vault:80")",
        R"("TCP": "/run/socket:1")", R"("TCP": "167903233:80")"}) {
    REQUIRE(fleet.enrol("a", probe + often) == "200 ");
    fleet.world.run_for(3s);
    CHECK_THAT(fleet.read(0, "agent/checks"), mentions("is not in the allowed networks"));
    REQUIRE(fleet.write(0, "agent/service/deregister/a") == "200 ");
  }
  CHECK(fleet.target.requests > 0);
  CHECK(fleet.forbidden.server.counters().accepted == 0U);
}

TEST_CASE("the number and the rate of the servers' checks are bounded", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) {
    config.agentless.max_checks = 6;
    config.agentless.max_probes_per_second = 1;
  });
  for (const char* id : {"a", "b", "c", "d", "e", "a"}) CHECK(fleet.enrol(id, kHttpProbe) == "200 ");
  CHECK_THAT(fleet.enrol("f", kHttpProbe), mentions("429 .*max_probes_per_second"));
  CHECK_THAT(fleet.enrol_external(kHttpProbe), mentions("max_probes_per_second"));
  for (const std::string id : {"f", "g", "h"})
    Fleet::begin(fleet.send(fleet.leader, "PUT", "agent/check/register",
                            R"({"ServiceID": "a", "TTL": "1m", "Name": ")" + id + "\"}"));
  fleet.world.run_for(1s);
  CHECK(fleet.health().size() == 6);
  CHECK(fleet.write(0, "agent/service/deregister/b") == "200 ");
  CHECK(fleet.enrol("i", kHttpProbe) == "200 ");
}

TEST_CASE("no catalog write exceeds the limit on the servers' checks", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.agentless.max_checks = 2; });
  const bool uses_txn = GENERATE(false, true);
  const bool overlaps = GENERATE(false, true);
  const std::string order = GENERATE("!abc", "a!bc", "abc!");  // check IDs, and the node's mark
  CAPTURE(uses_txn, overlaps, order);
  const auto request = [&](char step) {
    const std::string node = R"({"Node": "db", "Address": "a", )";
    const std::string mark = R"(Meta": {"external-node": "true"}})";
    const std::string check = R"("Check": {"Node": "db", "CheckID": ")" + std::string(1, step) +
                              R"(", "Definition": {)" + kHttpProbe + "}}}";
    if (!uses_txn) return node + (step == '!' ? "\"Node" + mark : R"("SkipNodeUpdate": true, )" + check);
    return step == '!' ? R"([{"Node": {"Verb": "set", "Node": )" + node + '"' + mark + "}}]"
                       : R"([{"Check": {"Verb": "set", )" + check + "}]";
  };
  REQUIRE(fleet.write(0, "catalog/register", R"({"Node": "db", "Address": "a"})") == "200 true");
  std::multiset<std::string> codes;
  for (const char step : order) {
    fleet.send(fleet.leader, "PUT", uses_txn ? "txn" : "catalog/register", request(step))
        .then([&](const Result<std::string>& reply) { codes.insert(reply->substr(0, 3)); });
    if (!overlaps) fleet.world.run_for(1s);
  }
  fleet.world.run_for(1s);
  CHECK(codes == std::multiset<std::string>{"200", "200", "200", "429"});

  // Nothing stays reserved, also after a transaction that is rolled back.
  REQUIRE(fleet.write(0, "catalog/deregister", R"({"Node": "db"})") == "200 true");
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  CHECK_THAT(fleet.write(0, "txn",
                         R"([{"Check": {"Verb": "set", "Check": {"Node": "db", "CheckID": "x", )"
                         R"("ServiceID": "absent", "Definition": {)" +
                             kHttpProbe + "}}}}]"),
             StartsWith("409"));
  CHECK(fleet.enrol("a", kHttpProbe) == "200 ");
}

TEST_CASE("servers run the checks of a node only while it is marked as external", "[node][agentless]") {
  AgentlessFleet fleet;
  const auto mark = [&](const std::string& value) {
    fleet.write(0, "catalog/register",
                R"({"Node": "db", "Address": "a", "NodeMeta": {"external-node": ")" + value + "\"}}");
  };
  REQUIRE(fleet.enrol_external(kHttpProbe, "false") == "200 true");
  CHECK_FALSE(fleet.becomes("p", 11s));
  mark("true");
  CHECK(fleet.becomes("p", 6s));
  REQUIRE(fleet.enrol_external(R"("TCP": "10.1.0.1:81", "Interval": "1s")") == "200 true");
  CHECK_FALSE(fleet.becomes("p", 11s));
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  CHECK(fleet.becomes("p", 6s));
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  CHECK(fleet.health() == "p");
  fleet.write(0, "catalog/register", R"({"Node": "db", "Address": "b"})");
  fleet.target.status = 429;
  CHECK(fleet.becomes("w", 7s));
  mark("false");
  fleet.target.status = 500;
  CHECK_FALSE(fleet.becomes("c", 11s));
}

TEST_CASE("check definitions survive restores and restarts, and no API shows them", "[node][agentless]") {
  AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", kHttpProbe + R"(, "Header": {"X-Secret": ["sesame"]})") == "200 ");
  const std::string archive = fleet.wait_for(fleet.agent(0).control().save_state({}, false))->archive;
  REQUIRE(fleet.write(0, "agent/service/deregister/a") == "200 ");
  fleet.enrol_many();
  REQUIRE(fleet.wait_for(fleet.agent(0).control().restore_state({archive}, {})).ok());
  CHECK(fleet.becomes("p", 8s));
  fleet.target.requests = 0;
  fleet.world.run_for(10s);
  CHECK(fleet.target.requests == 2);
  for (std::size_t at = 0; at < 3; ++at) fleet.crash(at);
  for (std::size_t at = 0; at < 3; ++at) fleet.restart(at);
  fleet.target.status = 429;
  CHECK(fleet.becomes("w", 15s));
  CHECK(fleet.target.secret == "sesame");
  for (const char* path : {"health/service/web", "agent/checks", "agent/health/service/id/a"})
    CHECK_THAT(fleet.read(0, path), !mentions("sesame"));
}

TEST_CASE("agentless requests need the permission for their service", "[node][agentless]") {
  const bool conceal = GENERATE(false, true);
  AgentlessFleet fleet([&](agent::Config& config) {
    config.acl = {.enabled = true, .default_policy = "deny"};
    config.acl.conceal = conceal;
    config.acl.tokens.initial_management = config.acl.tokens.agent = "root";
  });
  const std::string api = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a11",
                    accessor = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a12";
  fleet.token = "root";
  fleet.write(0, "acl/policy",
              R"({"Name": "api", "Rules": "service \"api\" { policy = \"write\" } operator = \"write\""})");
  fleet.write(
      0, "acl/token",
      R"({"Policies": [{"Name": "api"}], "AccessorID": ")" + accessor + R"(", "SecretID": ")" + api + "\"}");
  fleet.enrol_many();

  fleet.token = api;
  const std::string refused = conceal ? "404" : "403";
  CHECK_THAT(fleet.enrol("new", kPassingTtl), StartsWith("403"));
  for (const std::string path : {"service/deregister/web-1", "service/maintenance/web-1?enable=true",
                                 "check/deregister/service:web-1", "check/fail/service:web-1"})
    CHECK_THAT(fleet.write(fleet.follower, "agent/" + path), StartsWith(refused));
  CHECK_THAT(fleet.write(0, "agent/check/register", R"({"Name": "b", "ServiceID": "web-1", "TTL": "1m"})"),
             StartsWith(refused));
  for (const std::string path : {"service/web-1", "health/service/id/web-1", "check/service:web-1/history"})
    CHECK_THAT(fleet.read(fleet.follower, "agent/" + path), StartsWith(refused));
  CHECK(fleet.read(0, "agent/services") == "200 {}");
  CHECK(fleet.read(0, "agent/checks") == "200 {}");
  CHECK(fleet.read(0, "agent/checking-server?node=_agentless&check=service:web-1") == "200 \"\"");
  const model::AgentlessChange forged{.verb = model::AgentlessChange::Verb::kReport,
                                      .report = model::CheckReport{"s9"}};
  CHECK(fleet
            .wait_for(fleet.backend(0).apply(
                model::AgentlessCommand{std::make_shared<const model::AgentlessChange>(forged)},
                {.token = api}))
            .status()
            .code() == Code::kPermissionDenied);
  CHECK(fleet.enrol("api", kPassingTtl, "10.1.0.1", "api") == "200 ");

  fleet.token = "root";
  REQUIRE(*fleet.wait_for(fleet.send(0, "DELETE", "acl/token/" + accessor)) == "200 true");
  fleet.token = api;
  CHECK_THAT(fleet.write(fleet.follower, "agent/check/pass/service:api"), StartsWith("403"));
  fleet.token = "root";
  fleet.world.run_for(10s);
  CHECK(fleet.read(0, "agent/health/service/id/api?format=text") == "503 critical");
}

TEST_CASE("without the setting, servers keep their services and run no external check", "[node][agentless]") {
  AgentlessFleet fleet([](agent::Config& config) { config.agentless.enabled = false; });
  REQUIRE(fleet.enrol_external(kHttpProbe) == "200 true");
  REQUIRE(fleet.enrol("a", kPassingTtl) == "200 ");
  fleet.world.run_for(7s);
  CHECK(fleet.find(0, "web") == fleet.machine(fleet.follower).name() + " ");
  CHECK(fleet.target.requests == 0);
  CHECK_THAT(fleet.read(0, "catalog/nodes"), !mentions("_agentless"));

  fleet.crash(fleet.follower);
  fleet.config_of(fleet.follower).agentless.enabled = true;
  fleet.restart(fleet.follower);
  fleet.world.run_for(5s);
  CHECK(fleet.write(fleet.follower, "agent/check/pass/service:a") == "200 ");
  // The follower has just taken over, so it waits before it does so again.
  REQUIRE(fleet.eventually([&] { return fleet.leader_of(0) == fleet.follower; }));
  REQUIRE(fleet.wait_for(fleet.agent(0).control().transfer_leadership({}, {})).ok());
  fleet.world.run_for(500ms);
  CHECK_THAT(fleet.enrol("b", kPassingTtl), mentions("500 agentless.enabled is not set on the leader"));
  CHECK_THAT(fleet.write(fleet.follower, "session/create", R"({"TTL": "10s", "NodeChecks": []})"),
             StartsWith("200"));
  CHECK_THAT(fleet.read(0, "session/list"), mentions("_agentless"));
  CHECK_FALSE(env::TaskRegister::status(fleet.machine(fleet.follower), "agentless").ok());
}

}  // namespace
}  // namespace discovery::node
