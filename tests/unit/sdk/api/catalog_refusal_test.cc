// What add() and its relatives report when the catalog does not take a service.

#include <catch2/catch.hpp>

#include <discovery/testing/simulation.h>

#include "lib/agent/local/local_agent.h"
#include "tests/unit/sdk/api/fleet_host.h"

namespace discovery::api {
namespace {

Status sync_status_of(const FleetHost& host) {
  return dynamic_cast<agent::NodeAgent&>(*host.core().parts().local).sync_status();
}

TEST_CASE("a refused registration fails and is rolled back", "[refusal]") {
  node::Fleet fleet(1, 3, deny_by_default);
  const std::string mode = GENERATE("client", "server");
  CAPTURE(mode);
  const auto host = host_in(fleet, mode);
  Registry registry = host->registry();
  const auto early =
      value_of(fleet, registry.add({.name = "early"}, {.token = kFleetRootToken, .timeout = 1min}));
  const model::AclToken token = service_token(fleet, "web");
  const Call as_web{.token = token.secret};
  const auto instances = [&] {
    return *value_of(fleet, registry.find("web", {.read = {.call = as_web}})).value;
  };

  CHECK(code_of(fleet, registry.add({.name = "web"}, {.token = "unknown"})) == "unauthenticated");
  CHECK(code_of(fleet, registry.add({.name = "db"}, as_web)) == "permission_denied");
  CHECK(code_of(fleet, registry.add_all({{.name = "web"}, {.name = "db"}}, as_web)) == "permission_denied");
  for (Registration& retried :
       value_of(fleet, registry.add_all({{.name = "web"}, {.name = "db"}}, {.token = kFleetRootToken})))
    value_of(fleet, retried.deregister());
  CHECK(instances().empty());
  CHECK(value_of(fleet, host->core().parts().local->services({}, {})).size() == 1);
  CHECK(sync_status_of(*host).to_string() == "ok");

  auto first = value_of(fleet, registry.add({.name = "web", .port = 1}, as_web));
  CHECK(code_of(fleet, registry.add({.name = "web", .port = 2}, {.token = "unknown"})) == "unauthenticated");
  fleet.world.run_for(3min);
  REQUIRE(instances().size() == 1);
  CHECK(instances()[0]->port == 1);

  auto second = value_of(fleet, registry.add({.name = "web", .id = "web-2"}, as_web));
  change_acls(fleet, {.verb = model::AclVerb::kDelete, .ids = {token.accessor}});
  CHECK(code_of(fleet, first.set_maintenance(true)) == "unauthenticated");
  CHECK(code_of(fleet, first.drain(1s)) == "unauthenticated");
  CHECK(code_of(fleet, second.deregister()) == "ok");  // with the agent's token
  CHECK(value_of(fleet,
                 registry.find("web", {.passing_only = false, .read = {.call = {.token = kFleetRootToken}}}))
            .value->empty());
}

TEST_CASE("a missing node:write is reported, but not by the agent API", "[refusal]") {
  node::Fleet fleet(1, 3, deny_by_default);
  const Call call{.token = service_token(fleet, "web").secret, .timeout = 10s};
  const std::size_t client = fleet.add("tokenless");
  const FleetHost host(fleet, client);
  CHECK_THAT(result_of(fleet, host.registry().add({.name = "web"}, call)).status().message(),
             Catch::Contains("node:write"));
  CHECK(sync_status_of(host).code() == Code::kPermissionDenied);
  CHECK(code_of(fleet, fleet.offer(client, "web")) == "ok");
}

TEST_CASE("add() with a timeout says why the agent has not joined", "[refusal]") {
  const std::string cause = GENERATE("gossip key", "datacenter");
  node::Fleet fleet(1, 3, [&](agent::Config& config) {
    config.encrypt = "AAAAAAAAAAAAAAAAAAAAAA==";
    if (config.server) return;
    if (cause == "datacenter") config.datacenter = "dc2";
    if (cause == "gossip key") config.encrypt = "BAAAAAAAAAAAAAAAAAAAAA==";
  });
  const auto host = host_in(fleet, "client");
  const Status failure = result_of(fleet, host->registry().add({.name = "web"}, {.timeout = 10s})).status();
  CHECK(failure.code() == Code::kPermissionDenied);
  CHECK_THAT(failure.message(), Catch::Contains(cause));
  CHECK_THAT(sync_status_of(*host).message(), Catch::Contains(cause));
  CHECK(code_of(fleet, host->registry().add({.name = "web"})) == "ok");
  CHECK(code_of(fleet, host->kv().put("a", "b", {.timeout = 2s})) == "unavailable");
  std::string log;
  for (const auto& line : fleet.machine(3).log_lines()) log += line.message;
  CHECK_THAT(log, Catch::Contains("Join cluster failed") && !Catch::Contains("\n"));
}

TEST_CASE("registrations wait for a leader, and batches stay atomic", "[refusal]") {
  node::Fleet fleet(1, 3, deny_by_default);
  const std::string mode = GENERATE("client", "server");
  CAPTURE(mode);
  const std::string token = service_token(fleet, "web").secret;
  fleet.crash(1);
  fleet.crash(2);
  fleet.world.run_for(20s);
  const auto host = host_in(fleet, mode);
  Registry registry = host->registry();
  CHECK(code_of(fleet, registry.add({.name = "web", .id = "late"}, {.token = token, .timeout = 3s})) ==
        "unavailable");
  const auto batch = node::Fleet::begin(registry.add_all(
      {{.name = "web", .id = "a", .checks = {{.probe = TtlCheck{1h}}}}, {.name = "web", .id = "b"}},
      {.token = token, .timeout = 2min}));
  fleet.world.run_for(20s);
  CHECK_FALSE(batch->has_value());
  CHECK(sync_status_of(*host).code() == Code::kUnavailable);
  fleet.restart(1);
  REQUIRE(fleet.eventually([&] { return batch->has_value(); }));
  REQUIRE((*batch)->status().to_string() == "ok");
  CHECK(sync_status_of(*host).to_string() == "ok");

  model::ListServiceHealth query;
  query.service = "web";
  model::Read read;
  read.call.token = token;
  const auto answer = value_of(fleet, fleet.backend(0).query(query, read));
  const auto& rows = std::get<model::CheckServiceNodes>(answer.value());
  REQUIRE(rows.size() == 2);
  CHECK(rows[0].service->index.create == rows[1].service->index.create);
}

TEST_CASE("a node that returns at another address is told of the name conflict", "[refusal]") {
  node::Fleet fleet(1);
  const std::size_t client = fleet.add("pod");
  fleet.world.run_for(30s);
  fleet.crash(client);
  fleet.wipe(client);
  fleet.move(client, "10.0.9.9");
  fleet.restart(client);
  const FleetHost host(fleet, client);
  CHECK(code_of(fleet, host.registry().add({.name = "web"}, {.timeout = 3s})) == "failed_precondition");
  CHECK_THAT(sync_status_of(host).message(), Catch::Contains("Name conflict"));
  const auto web = value_of(fleet, host.registry().add({.name = "web"}, {.timeout = 2min}));
  CHECK(value_of(fleet, host.registry().find("web", {.passing_only = false})).value->size() == 1);
  // The node's own check passes once gossip has reached the leader.
  CHECK(fleet.eventually([&] { return fleet.find(0, "web") == "pod "; }, 10s));
  CHECK(sync_status_of(host).to_string() == "ok");
}

TEST_CASE("only released registrations survive their process", "[refusal]") {
  node::Fleet fleet(1);
  const std::size_t at = GENERATE(true, false) ? fleet.add("host") : 0;
  std::optional<FleetHost> host(std::in_place, fleet, at);
  const auto ghost = value_of(fleet, host->registry().add({.name = "ghost"}, {.timeout = 1min}));
  value_of(fleet, host->registry().add({.name = "kept"})).release();
  host.reset();
  fleet.world.run_for(1s);
  fleet.crash(at);
  fleet.restart(at);
  fleet.world.run_for(30s);
  CHECK(fleet.find(1, "ghost").empty());
  CHECK_FALSE(fleet.find(1, "kept").empty());
}

TEST_CASE("a standalone agent does not restore the services of a crashed process", "[refusal]") {
  testing::Simulation world;
  for (int life = 0; life < 3; ++life) {
    auto agent = *world.start({.data_dir = "/data"});
    const auto ghost = world.wait(agent->registry().add({.name = "ghost", .id = std::to_string(life)}));
    CHECK(world.wait(agent->registry().find("ghost"))->value->size() == 1);
    world.crash(std::move(agent));
  }
}

TEST_CASE("views say when ACLs have filtered them", "[refusal]") {
  node::Fleet fleet(1, 3, deny_by_default);
  const std::string mode = GENERATE("client", "server", "remote");
  CAPTURE(mode);
  const Read limited{.call = {.token = service_token(fleet, "web").secret}},
      root{.call = {.token = kFleetRootToken}};
  const auto host = host_in(fleet, mode);
  value_of(fleet, host->kv().put("config/a", "b", root.call));
  CHECK(value_of(fleet, host->kv().list("config/", limited)).meta.filtered_by_acls);
  CHECK(value_of(fleet, host->kv().watch("config/", limited).first()).meta.filtered_by_acls);
  CHECK_FALSE(value_of(fleet, host->kv().list("config/", root)).meta.filtered_by_acls);
}

TEST_CASE("a token without agent:read causes no warning", "[refusal]") {
  node::Fleet fleet(1, 3, deny_by_default);
  AgentOptions options{.mode = Mode::kRemote, .remote_urls = {"http://s1:8500"}};
  options.token = service_token(fleet, "web").secret;
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, options);
  CHECK(code_of(fleet, host.registry().add({.name = "web"})) == "ok");
  for (const auto& line : machine.log_lines()) CHECK(line.level < Level::kWarn);
}

}  // namespace
}  // namespace discovery::api
