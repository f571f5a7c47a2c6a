// A program that is a client agent itself, over real sockets.

#include <unistd.h>

#include <filesystem>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "lib/node/agent_stack.h"

namespace discovery {
namespace {

TEST_CASE("programs join a cluster as client agents, find each other, and leave it", "[api][client]") {
  const auto process = static_cast<unsigned>(::getpid());
  const std::string net =
      "127." + std::to_string(process / 250 % 250 + 1) + "." + std::to_string(process % 250) + ".";
  agent::Config config;
  config.node_name = "server";
  config.server = config.bootstrap = config.gossip = true;
  config.bind_addr = net + "1";
  config.ports.http = config.ports.dns = agent::kPortOff;
  config.data_dir = std::filesystem::temp_directory_path() / ("client_agent_test-" + std::to_string(process));
  auto server = node::EmbeddedAgent::start(config, {}, {});
  REQUIRE(server.ok());
  const auto join = [&](const std::string& number) {
    auto agent = Agent::start(
        {.mode = Mode::kClient, .node = "c" + number, .advertise = net + number, .join = {net + "1"}});
    REQUIRE(agent.status().message() == "");
    return *std::move(agent);
  };
  {
    const auto seeker = join("2");
    auto watch = seeker->registry().watch("web");
    REQUIRE(watch.first().get().ok());
    for (int life = 0; life < 2; ++life) {
      auto offerer = join("3");
      CHECK(offerer->open_session().get().status().message() == "");
      const auto registration = offerer->registry().add({.name = "web", .port = 80}).get();
      REQUIRE(registration.ok());
      while (watch.latest().value->empty()) REQUIRE(watch.next().get().ok());
      CHECK(watch.latest().value->front()->address == net + "3");
      offerer.reset();
      while (!watch.latest().value->empty()) REQUIRE(watch.next().get().ok());
    }
  }
  server->reset();
  std::filesystem::remove_all(config.data_dir);
  CHECK_THAT(Agent::start({.mode = Mode::kClient}).status().message(), Catch::Contains("AgentOptions::join"));
}

}  // namespace
}  // namespace discovery
