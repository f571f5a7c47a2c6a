#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "tests/unit/sdk/api/web_instances.h"

namespace discovery::api {

inline AgentOptions at_two_clients() { return at_agents({"c1", "c2"}); }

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

}  // namespace discovery::api
