// Registrations of a program in remote mode that moves to, from and between agentless servers.

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/web_instances.h"

namespace discovery::api {
namespace {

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
  for (const std::size_t each : {client, std::size_t{0}}) fleet.world.unblock(machine, fleet.machine(each));
  fleet.world.run_for(30s);
  CHECK(web_instances(fleet, 2) == (deregisters ? "" : "_agentless:2 "));
}

TEST_CASE("the copy of a released service is removed from an agentless server", "[failover]") {
  node::Fleet fleet(1, 1, [](agent::Config& config) { config.agentless.enabled = config.server; });
  fleet.add("c1");
  fleet.world.run_for(30s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, at_agents({"s1", "c1"}));
  auto web = value_of(fleet, host.registry().add(web_service(1, 30s)));
  fleet.world.run_for(15s);
  web.release();
  fleet.world.run_for(5s);
  fleet.world.block(machine, fleet.machine(0));
  web = value_of(fleet, host.registry().add(web_service(2, 30s), {.timeout = 1min}));
  fleet.world.run_for(30s);
  value_of(fleet, web.deregister());
  fleet.world.unblock(machine, fleet.machine(0));
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet).empty());
}

TEST_CASE("a move back to an agentless server restores no old check and no maintenance mode", "[failover]") {
  node::Fleet fleet(1, 1, [](agent::Config& config) { config.agentless.enabled = config.server; });
  env::SimEnv& client = fleet.machine(fleet.add("c1"));
  fleet.world.run_for(30s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, at_agents({"s1", "c1"}));
  ServiceSpec earlier = web_service(1, 0s);
  earlier.checks.push_back({.probe = TtlCheck{20s}});
  auto web = value_of(fleet, host.registry().add(earlier));
  value_of(fleet, web.set_maintenance(true));
  web.release();
  fleet.world.run_for(1s);
  fleet.world.block(machine, fleet.machine(0));
  fleet.world.run_for(40s);
  web = value_of(fleet, host.registry().add(web_service(2, 0s), {.timeout = 1min}));
  fleet.world.run_for(1s);
  fleet.world.block(machine, client);
  fleet.world.run_for(25s);
  fleet.world.unblock(machine, fleet.machine(0));
  fleet.world.run_for(40s);
  fleet.world.unblock(machine, client);
  fleet.world.run_for(30s);
  CHECK(web_instances(fleet) == "_agentless:2 ");
}

TEST_CASE("a read at one agentless server does not disown the copy that another has received", "[failover]") {
  node::Fleet fleet(1, 3, [](agent::Config& config) { config.agentless.enabled = config.server; });
  const std::size_t client = fleet.add("c1");
  fleet.world.run_for(30s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, at_agents({"s1", "s2", "c1"}));
  const auto cut_off = [&](std::size_t agent) {
    fleet.world.block(machine, fleet.machine(agent));
    fleet.world.reset_streams(machine, fleet.machine(agent));
    fleet.world.run_for(40s);
  };
  auto web = value_of(fleet, host.registry().add(web_service(1, 30s)));
  fleet.world.run_for(15s);
  cut_off(0);
  value_of(fleet, web.deregister());
  web = value_of(fleet, host.registry().add(web_service(2, 0s)));
  cut_off(1);
  web = value_of(fleet, host.registry().add(web_service(3, 30s)));
  fleet.world.unblock(machine, fleet.machine(0));
  cut_off(client);
  for (const std::size_t each : {client, std::size_t{1}}) fleet.world.unblock(machine, fleet.machine(each));
  fleet.world.run_for(30s);
  CHECK(web_instances(fleet, 2) == "_agentless:3 ");
}

TEST_CASE("a move between the agentless servers of two datacenters leaves no copy", "[failover]") {
  const Duration lease = GENERATE(Duration(0s), Duration(1h));
  const bool deregisters = GENERATE(false, true);
  CAPTURE(lease, deregisters);
  node::Fleet fleet(1, 1, [](agent::Config& config) { config.agentless.enabled = true; });
  const std::size_t other = fleet.add("other", [&](agent::Config& config) {
    config.server = config.bootstrap = true;
    config.datacenter = "dc2";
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

TEST_CASE_METHOD(AgentlessServers,
                 "a recovery of the cluster keeps the registration and its maintenance mode", "[failover]") {
  std::string peers;
  for (const std::size_t server : {0U, 1U})
    peers += (server == 0 ? R"([{"id": ")" : R"(, {"id": ")") + fleet.agent(server).facts().node_id +
             R"(", "address": ")" + fleet.machine(server).address() + R"(:8300"})";
  const auto web = value_of(fleet, host->registry().add(web_service(1, 0s)));
  fleet.crash(0);
  fleet.world.run_for(40s);
  const FleetHost admin(fleet.world.add_env("admin"), at_agents({"s3"}));
  value_of(fleet, admin.core().parts().local->set_service_maintenance("web", true, "repairs", {}));
  fleet.world.run_for(2s);
  fleet.crash(2);
  fleet.world.run_for(1min);
  fleet.restart(0);
  for (const std::size_t server : {0U, 1U}) {
    REQUIRE(fleet.machine(server).files().replace("/data/raft/peers.json", peers + "]").ok());
    fleet.crash(server);
  }
  for (const std::size_t server : {0U, 1U}) fleet.restart(server);
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet, 1) == "_agentless:1 _service_maintenance:web ");
}

TEST_CASE_METHOD(AgentlessServers, "a move that undoes a change of port keeps an operator's maintenance mode",
                 "[failover]") {
  const auto web = value_of(fleet, host->registry().add(web_service(1, 0s)));
  fleet.world.set_link(machine, fleet.machine(0), {.min_delay = 200ms, .max_delay = 200ms});
  const auto adding = node::Fleet::begin(host->registry().add(web_service(3, 0s), {.timeout = 1s}));
  for (int i = 0; i < 900 && web_instances(fleet, 2) != "_agentless:3 "; ++i) fleet.world.run_for(1ms);
  REQUIRE(web_instances(fleet, 2) == "_agentless:3 ");
  fleet.world.block(machine, fleet.machine(0));
  const FleetHost admin(fleet.world.add_env("admin"), at_agents({"s3"}));
  value_of(fleet, admin.core().parts().local->set_service_maintenance("web", true, "repairs", {}));
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet, 2) == "_agentless:1 _service_maintenance:web ");
}

TEST_CASE_METHOD(AgentlessServers, "a service that has gained a lease spares a successor without one",
                 "[failover]") {
  auto web = value_of(fleet, host->registry().add(web_service(1, 0s)));
  web = value_of(fleet, host->registry().add(web_service(1, 5min)));
  fleet.world.run_for(5s);
  const FleetHost next(fleet.world.add_env("next"), at_agents({"s3"}));
  const auto successor = value_of(fleet, next.registry().add(web_service(1, 0s)));
  fleet.world.block(machine, fleet.machine(0));
  fleet.world.run_for(20s);
  value_of(fleet, web.deregister());
  fleet.world.unblock(machine, fleet.machine(0));
  CHECK(keeps_listing("_agentless:1 ", 10s));
}

TEST_CASE("a copy at an ordinary agent does not make an agentless registration this process's",
          "[failover]") {
  node::Fleet fleet(1, 1, [](agent::Config& config) { config.agentless.enabled = config.server; });
  env::SimEnv& first = fleet.machine(fleet.add("c1"));
  env::SimEnv& second = fleet.machine(fleet.add("c2"));
  fleet.world.run_for(30s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, at_agents({"c1", "c2", "s1"}));
  auto web = value_of(fleet, host.registry().add(web_service(1, 0s)));
  fleet.world.block(machine, first);
  fleet.world.run_for(40s);
  web = value_of(fleet, host.registry().add(web_service(1, 30s)));
  const FleetHost next(fleet.world.add_env("next"), at_agents({"s1"}));
  const auto successor = value_of(fleet, next.registry().add(web_service(1, 0s)));
  fleet.world.block(machine, second);
  fleet.world.run_for(40s);
  value_of(fleet, web.deregister());
  fleet.world.unblock(machine, first);
  fleet.world.unblock(machine, second);
  fleet.world.run_for(1min);
  CHECK(web_instances(fleet) == "_agentless:1 ");
}

}  // namespace
}  // namespace discovery::api
