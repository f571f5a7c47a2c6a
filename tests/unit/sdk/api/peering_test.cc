#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "tests/unit/sdk/api/secure_cluster.h"

namespace discovery::testing {
namespace {

using namespace std::chrono_literals;

TEST_CASE_METHOD(SecureCluster, "a peer's service is watched in every mode") {
  const Mode mode = GENERATE(Mode::kEmbedded, Mode::kRemote, Mode::kClient, Mode::kServer);
  CAPTURE(mode);
  AgentOptions acceptor{.mode = Mode::kServer};
  acceptor.data_dir = "/simulated";
  acceptor.bootstrap_expect = 1;
  acceptor.config = R"(ports { grpc_tls = 8503 }  addresses { grpc_tls = "0.0.0.0" })";
  const auto east = start(acceptor, "east"), west = start(options(mode, kRoot));
  await_ready(*east);
  await_ready(*west);
  const auto send = [&](Agent& agent, const ApiRequest& request) {
    const ApiResponse response = await(agent.request(request));
    INFO(response.body);
    REQUIRE(response.status == 200);
    world.run_for(2s);
    return response.body;
  };

  auto watch = west->registry().watch("shop", {.passing_only = false, .peer = "east"});
  await(west->registry().create_query({.name = "buy", .service = "shop", .peer = "east"}));
  const Registration local = await(west->registry().add({.name = "shop", .port = 1}));
  Registration exported = await(east->registry().add({.name = "shop", .port = 2}));
  const std::string token = send(*east, {"POST", "/v1/peering/token", R"({"PeerName": "west"})"});
  send(*west, {"POST", "/v1/peering/establish", R"({"PeerName": "east",)" + token.substr(1)});
  CHECK(watch.latest().value->empty());

  send(*east, {"PUT", "/v1/config", R"({"Kind": "exported-services", "Name": "default",
      "Services": [{"Name": "shop", "Consumers": [{"Peer": "west"}]}]})"});
  REQUIRE(watch.latest().value->size() == 1);
  CHECK(watch.latest().value->front()->port == 2);
  CHECK(watch.latest().value->front()->peer == "east");
  CHECK(await(west->registry().execute("buy")).value->size() == 1);

  await(exported.set_maintenance(true));
  world.run_for(2s);
  CHECK(watch.latest().value->at(0)->health == Health::kMaintenance);
  CHECK(await(west->registry().execute("buy")).value->empty());

  send(*east, {"DELETE", "/v1/peering/west"});
  CHECK(watch.latest().value->empty());
}

}  // namespace
}  // namespace discovery::testing
