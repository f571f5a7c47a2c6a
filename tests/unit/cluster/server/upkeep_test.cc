#include "lib/cluster/server/leader/upkeep.h"

#include <map>
#include <memory>
#include <string>

#include <catch2/catch.hpp>

#include "lib/cluster/state/image.h"
#include "lib/model/cluster/federation.h"
#include "lib/model/mesh/peering.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

Index last_index(World& world) { return world.server->log().last_index(); }

template <class Rows>
Rows rows_of(World& world, model::Query query) {
  const auto answer = world.ask(std::move(query));
  REQUIRE(answer.ok());
  return std::get<Rows>(answer->value());
}

model::Command change(model::Peering peering) {
  return model::PeeringCommand{std::make_shared<const model::PeeringChange>(
      model::PeeringChange{model::PeeringVerb::kWrite, std::move(peering), {}})};
}

TEST_CASE("a cluster's log begins with what others look for there, and then is left alone", "[server]") {
  World world;
  world.simulation.run_for(1s);
  const auto configs = rows_of<model::AutopilotConfigs>(world, model::GetAutopilotConfig{});
  REQUIRE(configs.size() == 1);
  CHECK(configs[0]->index.create > 0);
  const auto states = rows_of<model::FederationStates>(world, model::ListFederationStates{});
  REQUIRE(states.size() == 1);
  CHECK(states[0]->datacenter == "dc1");
  CHECK(states[0]->mesh_gateways.empty());
  const Index written = last_index(world);
  world.simulation.run_for(1h);
  CHECK(last_index(world) == written);
}

TEST_CASE("a state that has it all is not written to", "[server]") {
  env::Simulation simulation(7);
  env::SimEnv& machine = simulation.add_env("one");
  state::Store store;
  std::size_t proposed = 0;
  Upkeep first(machine, store, "dc1", {}, nullptr, [&](model::Command) -> Async<model::Outcome> {
    ++proposed;
    return model::Outcome{};
  });
  first.begin();
  CHECK(proposed == 5);

  World world;
  world.simulation.run_for(1s);
  const auto saved = [&] {
    std::optional<Result<model::SavedState>> result;
    world.server->save_state({}).then([&](Result<model::SavedState> state) { result = std::move(state); });
    world.simulation.run_until([&] { return result.has_value(); }, 1s);
    return **result;
  }();
  const Index before = last_index(world);
  std::optional<Result<state::LeftOut>> restored;
  world.server->restore_state({saved.archive}, {}).then([&](Result<state::LeftOut> left) {
    restored = std::move(left);
  });
  world.simulation.run_until([&] { return restored.has_value(); }, 1s);
  REQUIRE(restored->ok());
  CHECK((*restored)->empty());
  world.simulation.run_for(1s);
  CHECK(last_index(world) <= before + 2);  // the restored state, and the server's own registration
}

TEST_CASE("other datacenters hear of mesh gateways as they come and go", "[server]") {
  World world;
  model::RegisterCommand gateway;
  gateway.node = "edge";
  gateway.address = "10.0.0.7";
  gateway.service.emplace();
  gateway.service->kind = "mesh-gateway";
  gateway.service->name = "gw";
  gateway.service->port = 8443;
  REQUIRE(world.apply(gateway).ok());
  world.simulation.run_for(10ms);
  auto states = rows_of<model::FederationStates>(world, model::ListFederationStates{"dc1"});
  REQUIRE(states.size() == 1);
  REQUIRE(states[0]->mesh_gateways.size() == 1);
  CHECK(states[0]->mesh_gateways[0].node->name == "edge");
  model::DeregisterCommand removal;
  removal.node = "edge";
  REQUIRE(world.apply(removal).ok());
  world.simulation.run_for(10ms);
  states = rows_of<model::FederationStates>(world, model::ListFederationStates{"dc1"});
  CHECK(states[0]->mesh_gateways.empty());
}

TEST_CASE("a peering that is marked for deletion goes", "[server]") {
  World world;
  model::Peering peering;
  peering.id = "p1";
  peering.name = "east";
  REQUIRE(world.apply(change(peering)).ok());
  world.simulation.run_for(1s);
  CHECK(rows_of<model::Peerings>(world, model::ListPeerings{}).size() == 1);
  peering.state = model::PeeringState::kDeleting;
  peering.deleted_at = "2026-12-17T16:05:09Z";
  REQUIRE(world.apply(change(peering)).ok());
  world.simulation.run_for(10ms);
  CHECK(rows_of<model::Peerings>(world, model::ListPeerings{}).empty());
}

}  // namespace
}  // namespace discovery::server
