// Registrations of a program in remote mode that moves between the agents of a cluster.

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/two_clients.h"
#include "tests/unit/sdk/api/web_instances.h"

namespace discovery::api {
namespace {

TEST_CASE_METHOD(TwoClients, "a move back replaces the copy that has missed a change", "[failover]") {
  const std::string change = GENERATE("port", "registration", "maintenance", "lease");
  const Duration lease = GENERATE(Duration(0s), Duration(30s));
  CAPTURE(change, lease);
  auto web = add(1, lease);
  if (change == "maintenance") value_of(fleet, web.set_maintenance(true));

  cut_off(first, 30s);
  if (change == "registration") value_of(fleet, web.deregister());
  if (change == "maintenance") {
    value_of(fleet, web.set_maintenance(false));
  } else {
    web = add(2, change == "lease" ? 30s - lease : lease);
  }
  cut_off(second, 25s);
  reconnect(first, 30s);
  reconnect(second, 30s);
  CHECK(web_instances(fleet) == (change == "maintenance" ? "c1:1 " : "c1:2 "));
}

TEST_CASE_METHOD(TwoClients, "a released service leaves no copy", "[failover]") {
  add(1, 30s).release();
  fleet.world.run_for(5s);
  cut_off(first, 40s);
  reconnect(first, 15s);
  CHECK(web_instances(fleet) == "c2:1 ");
}

TEST_CASE_METHOD(TwoClients, "a copy is recognized although its address is not UTF-8", "[failover]") {
  const auto web = value_of(fleet, host->registry().add({.name = "web", .address = "caf\xe9", .lease = 0s}));
  cut_off(first, 40s);
  reconnect(first, 15s);
  CHECK(web_instances(fleet) == "c2:0 ");
}

TEST_CASE_METHOD(TwoClients, "a move replaces what an earlier run has left at the new agent", "[failover]") {
  model::ServiceSpec earlier;
  earlier.service.name = "web";
  earlier.service.port = 9;
  if (GENERATE(false, true)) {
    model::CheckSpec& expired = earlier.checks.emplace_back();
    expired.id = "lease:web";
    expired.ttl = 30s;
  }
  value_of(fleet, fleet.agent(second).parts().local->register_service(earlier, {}));
  const auto web = add(1, 0s);
  if (GENERATE(false, true)) {  // a successor at the first agent does not count at the second
    const FleetHost next(fleet.world.add_env("next"), at_two_clients());
    auto successor = value_of(fleet, next.registry().add(web_service(2, 30s)));
    value_of(fleet, web.set_maintenance(false));
    value_of(fleet, successor.deregister());
  }
  cut_off(first, 40s);
  reconnect(first, 15s);
  CHECK(web_instances(fleet) == "c2:1 ");
}

TEST_CASE_METHOD(TwoClients, "a service over an expired lease is critical until its first renewal",
                 "[failover]") {
  model::ServiceSpec earlier = web_request(9);
  model::CheckSpec& expired = earlier.checks.emplace_back();
  expired.id = "lease:web";
  expired.ttl = 30s;
  value_of(fleet, fleet.agent(first).parts().local->register_service(earlier, {}));
  const auto web = add(1, 30s);
  fleet.world.run_for(2s);
  CHECK(web_instances(fleet) == "c1:1 lease:web ");
  fleet.world.run_for(10s);
  CHECK(web_instances(fleet) == "c1:1 ");
}

TEST_CASE_METHOD(TwoClients, "maintenance mode takes effect if its own request causes the move",
                 "[failover]") {
  const auto web = add(1, 30s);
  cut_off(first, 0s);
  fleet.world.reset_streams(machine, fleet.machine(first));
  CHECK(code_of(fleet, web.set_maintenance(true)) == "ok");
  reconnect(first, 15s);
  CHECK(web_instances(fleet) == "c2:1 _service_maintenance:web ");
}

TEST_CASE_METHOD(TwoClients,
                 "a service without a lease waits for the process that has its ID at the new agent",
                 "[failover]") {
  model::ServiceSpec other;
  other.service.name = "web";
  other.service.port = 9;
  model::CheckSpec& lease = other.checks.emplace_back();
  lease.id = "lease:web";
  lease.ttl = 1h;
  lease.status = "passing";
  value_of(fleet, fleet.agent(second).parts().local->register_service(other, {}));
  const auto web = add(1, 0s);
  cut_off(first, 40s);
  reconnect(first, 15s);
  CHECK(web_instances(fleet) == "c2:9 ");
  value_of(fleet, fleet.agent(second).parts().local->deregister_service("web", {}));
  fleet.world.run_for(12s);
  CHECK(web_instances(fleet) == "c2:1 ");
}

TEST_CASE_METHOD(TwoClients, "a released service stays while another process has its ID at the new agent",
                 "[failover]") {
  const FleetHost other(fleet.world.add_env("other"),
                        {.mode = Mode::kRemote, .remote_urls = {"http://c2:8500"}});
  const auto neighbour = value_of(fleet, other.registry().add(web_service(2, 30s)));
  add(1, GENERATE(Duration(0s), Duration(30s))).release();
  fleet.world.run_for(5s);
  cut_off(first, 40s);
  reconnect(first, 1min);
  CHECK(web_instances(fleet) == "c1:1 c2:2 ");
}

TEST_CASE_METHOD(TwoClients, "a copy that has missed a change is removed although the service is released",
                 "[failover]") {
  const FleetHost other(fleet.world.add_env("other"),
                        {.mode = Mode::kRemote, .remote_urls = {"http://c2:8500"}});
  const auto neighbour = value_of(fleet, other.registry().add(web_service(2, 30s)));
  auto web = add(1, 0s);
  cut_off(first, 40s);
  value_of(fleet, web.set_maintenance(true));
  web.release();
  reconnect(first, 1min);
  CHECK(web_instances(fleet) == "c2:2 ");
}

TEST_CASE_METHOD(TwoClients, "a released service that finds its ID taken loses only outdated copies",
                 "[failover]") {
  const std::string change = GENERATE("none", "port", "tags", "meta", "check", "maintenance");
  const bool changes_address = GENERATE(false, true);
  CAPTURE(change, changes_address);
  fleet.add("c3");
  host.emplace(machine, at_agents({"c1", "c2", "c3"}));
  const FleetHost other(fleet.world.add_env("other"), at_agents({"c3"}));
  fleet.world.run_for(10s);
  const auto neighbour = value_of(fleet, other.registry().add(web_service(3, 30s)));
  auto web = add(1, 0s);
  cut_off(first, 40s);
  ServiceSpec later = web_service(change == "port" ? 2 : 1, 0s);
  if (change == "tags") later.tags = {"primary"};
  if (change == "meta") later.meta = {{"role", "primary"}};
  if (change == "check") later.checks.push_back({.probe = TtlCheck{1h}, .initial = Health::kPassing});
  web = value_of(fleet, host->registry().add(later));
  if (change == "maintenance") value_of(fleet, web.set_maintenance(true));
  web.release();
  cut_off(second, 40s);
  if (changes_address) {
    fleet.crash(second);
    fleet.move(second, "10.9.9.9");
    fleet.restart(second);
  }
  reconnect(first, 0s);
  reconnect(second, 2min);
  std::map<std::string, std::string> expected{
      {"none", "c1:1 c2:1 "}, {"port", "c2:2 "},  {"tags", "c2:1 "},
      {"meta", "c2:1 "},      {"check", "c2:1 "}, {"maintenance", "c2:1 _service_maintenance:web "}};
  CHECK(web_instances(fleet) == expected[change] + "c3:3 ");
}

TEST_CASE_METHOD(TwoClients, "a released service keeps its only copy although an operator has changed it",
                 "[failover]") {
  const FleetHost other(fleet.world.add_env("other"), at_agents({"c2"}));
  const auto neighbour = value_of(fleet, other.registry().add(web_service(3, 30s)));
  auto web = add(1, 0s);
  value_of(fleet, web.set_maintenance(true));
  web.release();
  fleet.world.run_for(5s);
  value_of(fleet, fleet.agent(first).parts().local->set_service_maintenance("web", false, "", {}));
  cut_off(first, 40s);
  reconnect(first, 1min);
  CHECK(web_instances(fleet) == "c1:1 c2:3 ");
}

TEST_CASE_METHOD(TwoClients, "a replaced process recognizes its own registration after a restore",
                 "[failover]") {
  auto web = add(1, 0s);
  const FleetHost next(fleet.world.add_env("next"), at_two_clients());
  const auto successor = value_of(fleet, next.registry().add(web_service(2, 30s)));
  value_of(fleet, web.set_maintenance(false));
  model::ServiceSpec restored = web_request(1);
  restored.replace_existing_checks = true;
  value_of(fleet, fleet.agent(first).parts().local->register_service(restored, {}));
  value_of(fleet, web.deregister());
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet) == "c1:2 ");
}

TEST_CASE_METHOD(TwoClients, "the copy of a failed registration is removed after a retry with another port",
                 "[failover]") {
  fleet.world.pause(fleet.machine(first), 2s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(3, 0s), {.timeout = 1s})) == "unknown_outcome");
  cut_off(first, 0s);
  fleet.world.reset_streams(machine, fleet.machine(first));
  // As if the request had arrived.
  value_of(fleet, fleet.agent(first).parts().local->register_service(web_request(3), {}));
  fleet.world.run_for(GENERATE(0s, 45s, 600s));
  const auto web = add(1, 0s);
  reconnect(first, 30s);
  CHECK(web_instances(fleet) == "c2:1 ");
}

TEST_CASE_METHOD(TwoClients, "a timeout at one of an agent's two URLs interrupts the service at most once",
                 "[failover]") {
  const Duration lease = GENERATE(Duration(0s), Duration(30s));
  CAPTURE(lease);
  host.emplace(machine, at_agents({"c1", fleet.machine(first).address()}));
  fleet.world.run_for(1s);
  fleet.world.pause(fleet.machine(first), 7s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(1, lease), {.timeout = 1s})) == "unknown_outcome");
  fleet.world.run_for(7s);
  const auto web = add(1, lease);
  fleet.world.run_for(2min);
  CHECK(web_instances(fleet) == "c1:1 ");
  CHECK(std::ranges::count_if(machine.log_lines(), [](const env::SimLogLine& line) {
          return line.message.contains("has lost it");
        }) <= (lease == 0s ? 1 : 0));
}

TEST_CASE_METHOD(TwoClients, "a failed registration that never arrived does not claim a later one",
                 "[failover]") {
  fleet.world.run_for(1s);
  cut_off(first, 0s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(1, 0s), {.timeout = 1s})) == "unknown_outcome");
  fleet.world.run_for(40s);
  reconnect(first, 30s);
  value_of(fleet, fleet.agent(first).parts().local->register_service(web_request(1), {}));
  const auto web = add(2, 30s);
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet) == "c1:1 c2:2 ");
}

TEST_CASE_METHOD(TwoClients, "a repeated call removes a failed registration that a proxy has delayed",
                 "[failover]") {
  fleet.world.run_for(1s);
  cut_off(first, 0s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(1, 0s), {.timeout = 1s})) == "unknown_outcome");
  reconnect(first, GENERATE(8s, 50s));
  value_of(fleet, fleet.agent(first).parts().local->register_service(web_request(1), {}));
  fleet.world.run_for(GENERATE(0s, 120s));
  cut_off(first, 40s);
  const auto web = add(1, 0s);
  reconnect(first, 30s);
  CHECK(web_instances(fleet) == "c2:1 ");
}

TEST_CASE_METHOD(TwoClients, "a failed registration leaves one with the same port alone", "[failover]") {
  value_of(fleet, fleet.agent(first).parts().local->register_service(web_request(1), {}));
  fleet.world.run_for(1s);
  cut_off(first, 0s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(1, 0s), {.timeout = 1s})) == "unknown_outcome");
  fleet.world.run_for(GENERATE(0s, 40s));
  reconnect(first, 1min);
  CHECK(web_instances(fleet) == "c1:1 ");
}

TEST_CASE_METHOD(TwoClients, "an old attempt causes no request to an address that its name has lost",
                 "[failover]") {
  fleet.world.run_for(1s);
  cut_off(first, 0s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(1, 0s), {.timeout = 1s})) == "unknown_outcome");
  const std::string lost = fleet.machine(first).address();
  fleet.crash(first);
  fleet.move(first, "10.9.9.9");
  fleet.world.run_for(5min);
  env::SimEnv& stranger = fleet.world.add_env("stranger");
  stranger.set_address(lost);
  int connections = 0;
  const auto listener = std::move(*stranger.listen({lost, 8500}, {}));
  listener->start([&](const std::unique_ptr<env::Stream>&) { ++connections; });
  const auto web = add(1, 0s);
  fleet.world.run_for(30s);
  CHECK(connections == 0);
}

TEST_CASE_METHOD(TwoClients, "an agent's new address keeps an operator's maintenance mode", "[failover]") {
  cut_off(second, 0s);
  const auto web = add(1, 0s);
  if (GENERATE(false, true)) value_of(fleet, web.set_maintenance(false));
  if (GENERATE(false, true)) {
    model::CheckSpec added;
    added.id = added.name = "disk";
    added.service_id = "web";
    added.ttl = 1h;
    added.status = "passing";
    value_of(fleet, fleet.agent(first).parts().local->register_check(added, {}));
  }
  value_of(fleet, fleet.agent(first).parts().local->set_service_maintenance("web", true, "repairs", {}));
  fleet.world.run_for(5s);
  fleet.crash(first);
  fleet.move(first, "10.9.9.9");
  fleet.restart(first);
  fleet.world.run_for(3min);
  CHECK(web_instances(fleet) == "c1:1 _service_maintenance:web ");
}

TEST_CASE_METHOD(TwoClients, "a move does not inherit the maintenance mode of a different instance",
                 "[failover]") {
  const std::string difference = GENERATE("address", "port");
  CAPTURE(difference);
  for (const std::size_t agent : {first, second})
    fleet.world.add_env("agents").set_address(fleet.machine(agent).address());
  host.emplace(machine, AgentOptions{.mode = Mode::kRemote, .remote_urls = {"http://agents:8500"}});
  model::ServiceSpec earlier;
  earlier.service.name = "web";
  earlier.service.address = difference == "address" ? "192.0.2.9" : "192.0.2.1";
  earlier.service.port = difference == "port" ? 9 : 1;
  auto& local = *fleet.agent(second).parts().local;
  value_of(fleet, local.register_service(earlier, {}));
  value_of(fleet, local.set_service_maintenance("web", true, "draining", {}));
  const auto web = add(1, 0s);
  cut_off(first, 40s);
  reconnect(first, 15s);
  CHECK(web_instances(fleet) == "c2:1 ");
}

TEST_CASE_METHOD(TwoClients, "a replaced process follows a successor without a lease and leaves it alone",
                 "[failover]") {
  const auto web = add(1, 30s);
  const FleetHost next(fleet.world.add_env("next"), at_two_clients());
  const auto successor = value_of(fleet, next.registry().add(web_service(2, 0s)));
  fleet.world.run_for(15s);
  fleet.world.pause(machine, 1min);
  fleet.crash(first);
  fleet.world.run_for(3min);
  CHECK_THAT(web_instances(fleet), Catch::EndsWith("c2:2 "));
}

TEST_CASE_METHOD(TwoClients, "a replaced process undoes its own registration of unknown outcome",
                 "[failover]") {
  host.emplace(machine, AgentOptions{.mode = Mode::kRemote,
                                     .remote_urls = {"http://" + fleet.machine(first).address() + ":8500"}});
  auto web = add(1, 0s);
  const FleetHost next(fleet.world.add_env("next"), at_two_clients());
  const auto successor = value_of(fleet, next.registry().add(web_service(2, 30s)));
  value_of(fleet, web.set_maintenance(false));
  fleet.world.pause(fleet.machine(first), 3s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(3, 0s), {.timeout = 1s})) == "unknown_outcome");
  fleet.world.run_for(1min);
  value_of(fleet, web.deregister());
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet) == "c1:2 ");
}

TEST_CASE("a copy is removed with the service's latest token", "[failover]") {
  node::Fleet fleet(1, 1, deny_by_default);
  const env::SimEnv& first = fleet.machine(fleet.add("c1"));
  fleet.add("c2");
  fleet.world.run_for(30s);
  auto old_token = service_token(fleet, "web");
  const auto new_token = service_token(fleet, "web");
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, at_two_clients());
  const ServiceSpec spec{.name = "web", .id = "web", .port = 1, .lease = 0s};
  auto web = value_of(fleet, host.registry().add(spec, {.token = old_token.secret}));
  fleet.world.block(machine, first);
  fleet.world.run_for(40s);
  old_token.service_identities = {{"other"}};
  change_acls(fleet, {.kind = model::AclKind::kToken,
                      .records = {std::make_shared<const model::AclToken>(old_token)}});
  fleet.world.run_for(1min);
  fleet.world.unblock(machine, first);
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet) == "c1:1 c2:1 ");
  CHECK(std::ranges::count_if(machine.log_lines(), [](const env::SimLogLine& line) {
          return line.message.contains("cannot remove services");
        }) == 1);

  web = value_of(fleet, host.registry().add(spec, {.token = new_token.secret}));
  fleet.world.run_for(30s);
  CHECK(value_of(fleet, fleet.agent(1).parts().local->services("", {.token = kFleetRootToken})).empty());
}

}  // namespace
}  // namespace discovery::api
