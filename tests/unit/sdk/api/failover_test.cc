// Registrations of a program in remote mode that moves between the agents of a cluster.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/web_instances.h"

namespace discovery::api {
namespace {

AgentOptions at_two_clients() {
  return {.mode = Mode::kRemote, .remote_urls = {"http://c1:8500", "http://c2:8500"}};
}

/// A program with the URLs of two client agents.
struct TwoClients {
  TwoClients() {
    fleet.world.run_for(30s);
    host.emplace(machine, at_two_clients());
  }
  Registration add(std::uint16_t port, Duration lease) {
    return value_of(fleet, host->registry().add(web_service(port, lease)));
  }
  void cut_off(std::size_t agent, Duration then) {
    fleet.world.block(machine, fleet.machine(agent));
    fleet.world.run_for(then);
  }
  void reconnect(std::size_t agent, Duration then) {
    fleet.world.unblock(machine, fleet.machine(agent));
    fleet.world.run_for(then);
  }

  node::Fleet fleet{1, 1};
  const std::size_t first = fleet.add("c1"), second = fleet.add("c2");
  env::SimEnv& machine = fleet.world.add_env("host");
  std::optional<FleetHost> host;
};

/// A program with the URLs of two of three agentless servers.
struct AgentlessServers {
  AgentlessServers() {
    fleet.world.run_for(20s);
    host.emplace(machine,
                 AgentOptions{.mode = Mode::kRemote, .remote_urls = {"http://s1:8500", "http://s2:8500"}});
  }
  /// Whether the third server lists exactly `instances` throughout.
  bool keeps_listing(const std::string& instances, Duration span) {
    for (Duration past{}; past < span; past += 10ms) {
      if (web_instances(fleet, 2) != instances) return false;
      fleet.world.run_for(10ms);
    }
    return true;
  }

  node::Fleet fleet{1, 3, [](agent::Config& config) { config.agentless.enabled = true; }};
  env::SimEnv& machine = fleet.world.add_env("host");
  std::optional<FleetHost> host;
};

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

TEST_CASE_METHOD(TwoClients, "a released service that finds its ID taken keeps only its latest copy",
                 "[failover]") {
  const bool changes_address = GENERATE(false, true);
  CAPTURE(changes_address);
  fleet.add("c3");
  host.emplace(machine, AgentOptions{.mode = Mode::kRemote,
                                     .remote_urls = {"http://c1:8500", "http://c2:8500", "http://c3:8500"}});
  const FleetHost other(fleet.world.add_env("other"),
                        {.mode = Mode::kRemote, .remote_urls = {"http://c3:8500"}});
  fleet.world.run_for(10s);
  const auto neighbour = value_of(fleet, other.registry().add(web_service(3, 30s)));
  auto web = add(1, 0s);
  const auto api = value_of(fleet, host->registry().add({.name = "api"}));
  cut_off(first, 40s);
  web = add(2, 0s);
  web.release();
  cut_off(second, 40s);
  if (changes_address) {
    fleet.crash(second);
    fleet.move(second, "10.9.9.9");
    fleet.restart(second);
  }
  reconnect(first, 0s);
  reconnect(second, 3min);
  CHECK(web_instances(fleet) == "c2:2 c3:3 ");
  CHECK(fleet.find(0, "api") == "c3 ");
}

TEST_CASE_METHOD(TwoClients, "a replaced process recognizes its own registration after a restore",
                 "[failover]") {
  auto web = add(1, 0s);
  const FleetHost next(fleet.world.add_env("next"), at_two_clients());
  const auto successor = value_of(fleet, next.registry().add(web_service(2, 30s)));
  value_of(fleet, web.set_maintenance(false));
  model::ServiceSpec restored;
  restored.service.name = "web";
  restored.service.address = "192.0.2.1";
  restored.service.port = 1;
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
  model::ServiceSpec applied;  // as if the request had arrived
  applied.service.name = "web";
  applied.service.address = "192.0.2.1";
  applied.service.port = 3;
  value_of(fleet, fleet.agent(first).parts().local->register_service(applied, {}));
  fleet.world.run_for(GENERATE(0s, 45s, 600s));
  const auto web = add(1, 0s);
  reconnect(first, 30s);
  CHECK(web_instances(fleet) == "c2:1 ");
}

TEST_CASE_METHOD(TwoClients, "a registration that reaches the previous agent late is removed", "[failover]") {
  auto web = add(1, 0s);
  cut_off(first, 0s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(3, 0s), {.timeout = 1s})) == "unknown_outcome");
  fleet.world.run_for(40s);
  reconnect(first, 30s);
  REQUIRE(web_instances(fleet) == "c2:1 ");
  model::ServiceSpec late;
  late.service.name = "web";
  late.service.address = "192.0.2.1";
  late.service.port = 3;
  value_of(fleet, fleet.agent(first).parts().local->register_service(late, {}));
  fleet.world.run_for(5s);
  CHECK(web_instances(fleet) == "c2:1 ");

  fleet.world.run_for(1min);  // from now on it is another process's
  value_of(fleet, fleet.agent(first).parts().local->register_service(late, {}));
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet) == "c1:3 c2:1 ");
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

TEST_CASE("a move from an agentless server to an agent leaves no copy", "[failover]") {
  const std::string next = GENERATE("stay", "deregister", "deregister at once", "successor", "replaced");
  CAPTURE(next);
  node::Fleet fleet(1, 3, [](agent::Config& config) { config.agentless.enabled = config.server; });
  fleet.add("c1");
  fleet.world.run_for(30s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, {.mode = Mode::kRemote, .remote_urls = {"http://s1:8500", "http://c1:8500"}});
  const FleetHost other(fleet.world.add_env("other"),
                        {.mode = Mode::kRemote, .remote_urls = {"http://c1:8500"}});
  auto web = value_of(fleet, host.registry().add(web_service(1, 0s)));
  Registration successor;
  if (next == "successor") successor = value_of(fleet, other.registry().add(web_service(2, 30s)));
  fleet.world.block(machine, fleet.machine(0));
  fleet.world.reset_streams(machine, fleet.machine(0));
  if (next != "deregister at once") fleet.world.run_for(40s);
  if (next.starts_with("deregister")) value_of(fleet, web.deregister());
  if (next == "replaced") {
    const FleetHost later(fleet.world.add_env("later"),
                          {.mode = Mode::kRemote, .remote_urls = {"http://s3:8500"}});
    value_of(fleet, later.registry().add(web_service(2, 0s))).release();
  }
  fleet.world.unblock(machine, fleet.machine(0));
  fleet.world.run_for(30s);
  std::map<std::string, std::string> expected{
      {"stay", "c1:1 "}, {"successor", "c1:2 "}, {"replaced", "_agentless:2 c1:1 "}};
  CHECK(web_instances(fleet, 2) == expected[next]);
}

TEST_CASE("a move back to agentless servers recognizes the copy from before the service had a lease",
          "[failover]") {
  const std::size_t server = GENERATE(0U, 1U);
  const bool deregisters = GENERATE(false, true);
  CAPTURE(server, deregisters);
  node::Fleet fleet(1, 3, [](agent::Config& config) { config.agentless.enabled = config.server; });
  const std::size_t client = fleet.add("c1");
  fleet.world.run_for(30s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, {.mode = Mode::kRemote,
                                 .remote_urls = {"http://s1:8500", "http://c1:8500", "http://s2:8500"}});
  auto web = value_of(fleet, host.registry().add(web_service(1, 0s)));
  for (const std::size_t each : {0U, 1U}) fleet.world.block(machine, fleet.machine(each));
  fleet.world.run_for(40s);
  web = value_of(fleet, host.registry().add(web_service(2, 30s)));
  fleet.world.block(machine, fleet.machine(client));
  fleet.world.run_for(20s);
  if (deregisters) REQUIRE(code_of(fleet, web.deregister({.timeout = 1s})) != "ok");
  fleet.world.unblock(machine, fleet.machine(server));
  fleet.world.run_for(1min);
  fleet.world.unblock(machine, fleet.machine(client));
  fleet.world.run_for(30s);
  CHECK(web_instances(fleet, 2) == (deregisters ? "" : "_agentless:2 "));
}

TEST_CASE("a move between the agentless servers of two clusters leaves no copy", "[failover]") {
  const std::string datacenter = GENERATE("dc1", "dc2");
  const Duration lease = GENERATE(Duration(0s), Duration(1h));
  const bool deregisters = GENERATE(false, true);
  CAPTURE(datacenter, lease, deregisters);
  node::Fleet fleet(1, 1, [](agent::Config& config) { config.agentless.enabled = true; });
  const std::size_t other = fleet.add("other", [&](agent::Config& config) {
    config.server = config.bootstrap = true;
    config.datacenter = datacenter;
    config.lan.retry_join.clear();
  });
  fleet.world.run_for(20s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine,
                       {.mode = Mode::kRemote, .remote_urls = {"http://s1:8500", "http://other:8500"}});
  auto web = value_of(fleet, host.registry().add(web_service(1, lease)));
  fleet.world.block(machine, fleet.machine(0));
  fleet.world.run_for(40s);
  REQUIRE(web_instances(fleet, other) == "_agentless:1 ");
  if (deregisters) value_of(fleet, web.deregister());
  fleet.world.unblock(machine, fleet.machine(0));
  fleet.world.run_for(15s);
  CHECK(web_instances(fleet).empty());
  CHECK(web_instances(fleet, other) == (deregisters ? "" : "_agentless:1 "));
}

TEST_CASE_METHOD(AgentlessServers, "a deregistered service spares a later one at a previous server",
                 "[failover]") {
  auto web = value_of(fleet, host->registry().add(web_service(1, 0s)));
  fleet.world.block(machine, fleet.machine(0));
  fleet.world.run_for(20s);
  const FleetHost later(fleet.world.add_env("later"),
                        {.mode = Mode::kRemote, .remote_urls = {"http://s3:8500"}});
  const bool is_absent_already = GENERATE(false, true);
  if (is_absent_already)
    value_of(fleet, value_of(fleet, later.registry().add(web_service(2, 0s))).deregister());
  fleet.world.run_for(1s);
  value_of(fleet, web.deregister());
  const auto successor = value_of(fleet, later.registry().add(web_service(1, 0s)));
  fleet.world.run_for(20s);
  fleet.world.unblock(machine, fleet.machine(0));
  CHECK(keeps_listing("_agentless:1 ", 15s));
}

TEST_CASE_METHOD(AgentlessServers, "a deregistered service spares a later one at a server's new address",
                 "[failover]") {
  auto web = value_of(fleet, host->registry().add(web_service(1, 0s)));
  fleet.crash(0);
  fleet.world.run_for(40s);
  value_of(fleet, web.deregister());
  const FleetHost later(fleet.world.add_env("later"),
                        {.mode = Mode::kRemote, .remote_urls = {"http://s3:8500"}});
  const auto successor = value_of(fleet, later.registry().add(web_service(1, 0s)));
  fleet.world.run_for(5s);
  fleet.move(0, "10.9.9.9");
  fleet.restart(0);
  CHECK(keeps_listing("_agentless:1 ", 90s));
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

TEST_CASE_METHOD(AgentlessServers, "moves between agentless servers keep an operator's maintenance mode",
                 "[failover]") {
  const auto web =
      value_of(fleet, host->registry().add(web_service(1, GENERATE(Duration(0s), Duration(1min)))));
  const FleetHost admin(fleet.world.add_env("admin"),
                        {.mode = Mode::kRemote, .remote_urls = {"http://s3:8500"}});
  value_of(fleet, admin.core().parts().local->set_service_maintenance("web", true, "repairs", {}));
  for (const std::size_t server : {0U, 1U, 0U}) {
    fleet.world.block(machine, fleet.machine(server));
    CHECK(keeps_listing("_agentless:1 _service_maintenance:web ", 10s));
    fleet.world.unblock(machine, fleet.machine(server));
    CHECK(keeps_listing("_agentless:1 _service_maintenance:web ", 7s));
  }
}

TEST_CASE_METHOD(AgentlessServers, "a registration that two agentless servers have received is no copy",
                 "[failover]") {
  fleet.world.run_for(500ms);
  fleet.world.set_link(machine, fleet.machine(0), {.min_delay = 50ms, .max_delay = 50ms});
  const auto adding = node::Fleet::begin(host->registry().add(web_service(1, 0s), {.timeout = 1min}));
  while (web_instances(fleet, 2).empty()) fleet.world.run_for(1ms);
  fleet.world.block(machine, fleet.machine(0));
  fleet.world.reset_streams(machine, fleet.machine(0));
  REQUIRE(fleet.eventually([&] { return adding->has_value(); }));
  REQUIRE((*adding)->ok());
  fleet.world.unblock(machine, fleet.machine(0));
  CHECK(keeps_listing("_agentless:1 ", 15s));
}

TEST_CASE_METHOD(AgentlessServers, "a deregistration after a move spares the registration that follows",
                 "[failover]") {
  auto web = value_of(fleet, host->registry().add(web_service(1, 0s)));
  for (std::size_t round = 0; round < 10; ++round) {
    // The previous server's read arrives ever later during the new registration.
    const Duration delay = 1ms * (8 + 2 * round);
    env::SimEnv& previous = fleet.machine(round % 2);
    fleet.world.set_link(machine, previous, {.min_delay = delay, .max_delay = delay});
    fleet.world.set_link(machine, fleet.machine(1 - round % 2), {.min_delay = 40ms, .max_delay = 40ms});
    fleet.world.block(machine, previous);
    fleet.world.run_for(10s);
    fleet.world.unblock(machine, previous);
    fleet.world.run_for(4s);
    value_of(fleet, web.deregister());
    web = value_of(fleet, host->registry().add(web_service(1, 0s)));
    CHECK(keeps_listing("_agentless:1 ", 400ms));
    fleet.world.run_for(2s);
  }
}

}  // namespace
}  // namespace discovery::api
