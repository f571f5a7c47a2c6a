// A program that is a client agent itself, over real sockets.

#include <httplib.h>
#include <unistd.h>

#include <filesystem>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "lib/node/embedded_agent.h"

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

TEST_CASE("a session that has ended is closed, also where servers conceal that", "[api][acl]") {
  agent::Config config;
  config.node_name = "server";
  config.dev_mode = true;
  config.bind_addr = "127.0.0.1";
  config.ports.http = 0;
  config.ports.dns = agent::kPortOff;
  config.acl.enabled = config.acl.conceal = true;
  config.acl.default_policy = "deny";
  config.acl.tokens.initial_management = "root";
  const auto server = node::EmbeddedAgent::start(config, {}, {});
  REQUIRE(server.status().message() == "");
  const std::string url = "http://" + (*server)->facts().http.at(0).to_string();
  httplib::Client http(url);
  const auto put = [&](const std::string& path, const std::string& body) {
    const auto answer = http.Put("/v1/" + path + "?token=root", body, "text/json");
    REQUIRE(answer);
    REQUIRE(answer->status == 200);
  };
  put("acl/policy",
      R"({"Name": "p", "Rules": "session \"server\" { policy = \"write\" } agent \"server\" { policy = \"read\" }"})");
  put("acl/token/00000000-0000-0000-0000-000000000002", R"({"Policies": [{"Name": "p"}]})");

  const auto remote = Agent::start({.mode = Mode::kRemote, .remote_urls = {url}});
  REQUIRE(remote.ok());
  auto session = (*remote)->open_session().get();
  REQUIRE(session.status().message() == "");
  put("session/destroy/" + session->id(), "");
  CHECK(session->close().get().status().message() == "");
}

}  // namespace
}  // namespace discovery
