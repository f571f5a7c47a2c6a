#include "lib/cluster/server/leader/leader.h"

#include <variant>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::server {
namespace {

TEST_CASE("A leader retries its own registration with the reloaded node metadata", "[server]") {
  env::Simulation world(1);
  const state::Store store;
  Leader::Options options{};
  options.self.node_meta = {{"rack", "1"}};
  options.connect_enabled = false;
  model::Labels proposed;
  Leader leader(world.add_env("server"), store, options,
                [&](const model::Command& command) -> Async<model::Outcome> {
                  if (const auto* self = std::get_if<model::RegisterCommand>(&command))
                    proposed = self->node_meta;
                  return Status(Code::kResourceExhausted, "the disk is full");
                });
  leader.begin();
  CHECK(proposed == options.self.node_meta);

  const model::Labels reloaded{{"rack", "2"}};
  leader.set_node_meta(reloaded);
  world.run_for(2 * Leader::kRetry);
  CHECK(proposed == reloaded);
}

}  // namespace
}  // namespace discovery::server
