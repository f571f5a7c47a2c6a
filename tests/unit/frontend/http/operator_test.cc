#include <memory>
#include <string>

#include <catch2/catch.hpp>

#include "lib/model/cluster/autopilot.h"
#include "lib/model/cluster/federation.h"
#include "lib/model/mesh/peering.h"
#include "tests/unit/frontend/http/fakes.h"

using namespace discovery;
using namespace discovery::http::testing;

namespace {

template <class Record>
std::vector<std::shared_ptr<const Record>> one(Record record) {
  return {std::make_shared<const Record>(std::move(record))};
}

}  // namespace

TEST_CASE("autopilot's configuration is shown and set") {
  World world;
  model::AutopilotConfig config;
  config.index = {4, 9};
  world.backend.next = answer(one(config), 9);
  auto kept = world.ask("/v1/operator/autopilot/configuration?index=3");
  CHECK(kept->body() ==
        R"({"CleanupDeadServers":true,"LastContactThreshold":"200ms","MaxTrailingLogs":250,"MinQuorum":0,)"
        R"("ServerStabilizationTime":"10s","RedundancyZoneTag":"","DisableUpgradeMigration":false,)"
        R"("UpgradeVersionTag":"","CreateIndex":4,"ModifyIndex":9})");
  CHECK(kept->header("X-Consul-Index") == "-");
  CHECK(world.backend.last_read().min_index == 0);

  kept = world.put("/v1/operator/autopilot/configuration?cas=9", R"({"MinQuorum":3})");
  CHECK(kept->body() == "true");
  const auto& command = world.backend.last_command<model::AutopilotCommand>();
  CHECK(command.if_index);
  CHECK(command.config->index.modify == 9);
  CHECK(command.config->min_quorum == 3);
  CHECK(command.config->cleanup_dead_servers);

  kept = world.put("/v1/operator/autopilot/configuration", R"({"MaxTrailingLogs":-1})");
  CHECK(kept->status() == 400);
  CHECK(kept->body() ==
        "Error parsing autopilot config: json: cannot unmarshal number -1 into Go struct field "
        "AutopilotConfiguration.MaxTrailingLogs of type uint64");
}

TEST_CASE("what a datacenter says of its gateways") {
  World world;
  model::FederationState state;
  state.datacenter = "dc1";
  state.updated_at = "2026-12-17T13:21:57Z";
  state.index = {14, 14};
  world.backend.next = answer(one(state), 14);
  CHECK(world.ask("/v1/internal/federation-states/mesh-gateways")->body() == "{}");
  const auto kept = world.ask("/v1/internal/federation-state/dc1");
  CHECK(kept->header("X-Consul-Index") == "14");
  CHECK(kept->body() ==
        R"({"State":{"Datacenter":"dc1","UpdatedAt":"2026-12-17T13:21:57Z","PrimaryModifyIndex":0,)"
        R"("CreateIndex":14,"ModifyIndex":14},"Index":14,"LastContact":0,"KnownLeader":true,)"
        R"("ConsistencyLevel":"","NotModified":false,"Backend":0,"ResultsFilteredByACLs":false})");
  world.backend.next = answer(model::FederationStates(), 14);
  CHECK(world.ask("/v1/internal/federation-state/dc2")->status() == 404);
}

TEST_CASE("a peering is shown, and its deletion is requested by name") {
  World world;
  model::Peering peering;
  peering.id = "p1";
  peering.name = "east";
  peering.state = model::PeeringState::kPending;
  world.backend.next = answer(one(peering), 7);
  CHECK(world.ask("/v1/peering/east")
            ->body()
            .starts_with(
                R"({"ID":"p1","Name":"east","State":"PENDING","StreamStatus":{"ImportedServices":null,)"));
  CHECK(world.ask("/v1/peering/east", {.method = "DELETE"})->status() == 200);
  const auto& change = *world.backend.last_command<model::PeeringCommand>().change;
  CHECK(change.verb == model::PeeringVerb::kMarkDeleted);
  CHECK(change.peering.name == "east");
  world.backend.next = answer(model::Peerings(), 7);
  CHECK(world.ask("/v1/peering/east")->body() == "Peering not found for \"east\"");
}
