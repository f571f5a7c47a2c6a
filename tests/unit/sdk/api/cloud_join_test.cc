#include <catch2/catch.hpp>

#include <discovery/testing/simulation.h>

#include "lib/foundation/sim/sim_env.h"
#include "lib/sdk/embedded/agent_config.h"

namespace discovery::api {
namespace {

constexpr const char* kUnservedAws =
    "provider=aws tag_key=k tag_value=v region=r access_key_id=ID secret_access_key=SECRET "
    "endpoint=http://127.0.0.1:1 metadata_endpoint=http://127.0.0.1:1";

TEST_CASE("an unsupported provider in join is refused", "[cloud]") {
  discovery::testing::Simulation world;
  CHECK_THAT(world.start({.mode = Mode::kClient, .join = {"a", "provider=gce"}}).status().message(),
             Catch::StartsWith("AgentOptions::join: entry 2: provider \"gce\" is not supported"));
}

TEST_CASE("ready() names a failed provider lookup", "[cloud]") {
  discovery::testing::Simulation world;
  const auto agent = world.start({.mode = Mode::kClient, .join = {kUnservedAws}});
  REQUIRE(agent.ok());
  CHECK_THAT(world.wait((*agent)->ready({.timeout = std::chrono::seconds(20)})).status().message(),
             Catch::Contains("DescribeInstances: dial tcp 127.0.0.1:1") && !Catch::Contains("SECRET"));
}

TEST_CASE("a client on a free port joins discovered members at the usual port", "[cloud]") {
  env::Simulation world(1);
  const auto config =
      make_config({.mode = Mode::kClient, .join = {"provider=k8s", "provider=k8s port=1"}, .gossip_port = 0},
                  world.add_env("one").log());
  REQUIRE(config.ok());
  CHECK(config->lan.retry_join == std::vector<std::string>{"provider=k8s port=8301", "provider=k8s port=1"});
}

}  // namespace
}  // namespace discovery::api
