// Registrations of a program in remote mode that moves between the agents of a cluster.

#include <algorithm>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/fleet_host.h"

namespace discovery::api {
namespace {

/// The instances of "web" as "node:port", each followed by its checks that do not pass.
std::string web_instances(node::Fleet& fleet, std::size_t at = 0) {
  model::ListServiceHealth query;
  query.service = "web";
  model::Read read;
  read.call.token = fleet.config_of(0).acl.enabled ? kFleetRootToken : "";
  const auto answer = value_of(fleet, fleet.backend(at).query(query, read));
  std::string text;
  for (const auto& row : std::get<model::CheckServiceNodes>(answer.value())) {
    text += row.node->name + ":" + std::to_string(row.service->port) + " ";
    for (const auto& check : row.checks) {
      if (check->status.view() != "passing") text += check->check_id.str() + " ";
    }
  }
  return text;
}

AgentOptions at_two_clients() {
  return {.mode = Mode::kRemote, .remote_urls = {"http://c1:8500", "http://c2:8500"}};
}

TEST_CASE("a move back replaces the copy that has missed a change", "[failover]") {
  const std::string change = GENERATE("port", "registration", "maintenance");
  const Duration lease = GENERATE(Duration(0s), Duration(30s));
  CAPTURE(change, lease);
  node::Fleet fleet(1, 1);
  const env::SimEnv& first = fleet.machine(fleet.add("c1"));
  const env::SimEnv& second = fleet.machine(fleet.add("c2"));
  fleet.world.run_for(30s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, at_two_clients());
  ServiceSpec spec{.name = "web", .id = "web", .port = 1, .lease = lease};
  auto web = value_of(fleet, host.registry().add(spec));
  if (change == "maintenance") value_of(fleet, web.set_maintenance(true));

  fleet.world.block(machine, first);
  fleet.world.run_for(30s);
  if (change == "registration") value_of(fleet, web.deregister());
  if (change == "maintenance") {
    value_of(fleet, web.set_maintenance(false));
  } else {
    spec.port = 2;
    web = value_of(fleet, host.registry().add(spec));
  }
  fleet.world.block(machine, second);
  fleet.world.run_for(25s);
  fleet.world.unblock(machine, first);
  fleet.world.run_for(30s);
  fleet.world.unblock(machine, second);
  fleet.world.run_for(30s);
  CHECK(web_instances(fleet) == "c1:" + std::to_string(spec.port) + " ");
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

TEST_CASE("moves between agentless servers never remove the registration", "[failover]") {
  const Duration lease = GENERATE(Duration(0s), Duration(1min));
  CAPTURE(lease);
  node::Fleet fleet(1, 3, [](agent::Config& config) { config.agentless.enabled = true; });
  fleet.world.run_for(20s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, {.mode = Mode::kRemote, .remote_urls = {"http://s1:8500", "http://s2:8500"}});
  const ServiceSpec spec{.name = "web", .id = "web", .address = "192.0.2.1", .port = 1, .lease = lease};
  auto web = value_of(fleet, host.registry().add(spec));
  fleet.world.block(machine, fleet.machine(0));
  // Neither server shows the registration before it has received one.
  web = value_of(fleet, host.registry().add(spec, {.timeout = 1min}));
  fleet.world.unblock(machine, fleet.machine(0));
  int outages = 0;
  const auto watch_for = [&](Duration span) {
    for (Duration past{}; past < span; past += 20ms) {
      fleet.world.run_for(20ms);
      outages += web_instances(fleet, 2) != "_agentless:1 " ? 1 : 0;
    }
  };
  watch_for(10s);
  fleet.world.block(machine, fleet.machine(1));
  watch_for(15s);
  fleet.world.unblock(machine, fleet.machine(1));
  watch_for(10s);
  CHECK(outages == 0);
}

}  // namespace
}  // namespace discovery::api
