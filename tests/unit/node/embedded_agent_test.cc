#include "lib/node/embedded_agent.h"

#include <httplib.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/support/temporary_directory.h"

namespace discovery::node {
namespace {

agent::Config config_on_any_port() {
  agent::Config config;
  config.node_name = "one";
  config.dev_mode = true;
  config.bind_addr = "127.0.0.1";
  config.ports.http = 0;
  config.ports.dns = 0;
  return config;
}

httplib::Client client_of(const EmbeddedAgent& agent) {
  const env::Endpoint& at = agent.facts().http.at(0);
  return httplib::Client(at.address, at.port);
}

TEST_CASE("an agent serves while it lives, and leaves nothing behind", "[api]") {
  env::Endpoint at;
  {
    auto agent = EmbeddedAgent::start(config_on_any_port(), {});
    REQUIRE(agent.ok());
    auto client = client_of(**agent);
    REQUIRE(client.Put("/v1/agent/service/register", R"({"Name": "web", "Port": 80})", "")->status == 200);
    REQUIRE(client.Get("/v1/catalog/service/web")->body.find("\"ServicePort\": 80") != std::string::npos);
    at = (*agent)->facts().http.at(0);
  }
  agent::Config again = config_on_any_port();
  again.ports.http = at.port;
  REQUIRE(EmbeddedAgent::start(std::move(again), {}).ok());
}

TEST_CASE("several agents live in one process and share nothing", "[api]") {
  auto first = EmbeddedAgent::start(config_on_any_port(), {});
  auto second = EmbeddedAgent::start(config_on_any_port(), {});
  REQUIRE(first.ok());
  REQUIRE(second.ok());
  std::vector<std::thread> threads;
  for (EmbeddedAgent* agent : {first->get(), second->get()}) {
    for (int thread = 0; thread < 2; ++thread) {
      threads.emplace_back([agent, thread] {
        auto client = client_of(*agent);
        for (int n = 0; n < 50; ++n) client.Put("/v1/kv/t" + std::to_string(thread), std::to_string(n), "");
      });
    }
  }
  for (std::thread& thread : threads) thread.join();
  REQUIRE(client_of(**first).Get("/v1/kv/t1?raw")->body == "49");
  REQUIRE(client_of(**second).Put("/v1/kv/only-here", "x", "")->status == 200);
  REQUIRE(client_of(**first).Get("/v1/kv/only-here")->status == 404);
  REQUIRE((*first)->facts().node_id != (*second)->facts().node_id);
}

TEST_CASE("a dev agent restores a snapshot that is ahead of its own index", "[api]") {
  auto ahead = EmbeddedAgent::start(config_on_any_port(), {});
  auto behind = EmbeddedAgent::start(config_on_any_port(), {});
  REQUIRE(ahead.ok());
  REQUIRE(behind.ok());
  auto source = client_of(**ahead), client = client_of(**behind);
  for (int n = 0; n < 50; ++n) REQUIRE(source.Put("/v1/kv/key", std::to_string(n), "")->status == 200);
  const auto restored = client.Put("/v1/snapshot", source.Get("/v1/snapshot")->body, "");
  REQUIRE(restored);
  REQUIRE(restored->status == 200);
  CHECK(client.Get("/v1/kv/key?raw")->body == "49");
  CHECK(client.Put("/v1/kv/key", "later", "")->body == "true\n");
  // The snapshot's node has the same name and another ID.
  CHECK_THAT(client.Get("/v1/catalog/node/one")->body, Catch::Contains((*behind)->facts().node_id));
  REQUIRE(client.Put("/v1/agent/service/register", R"({"Name": "web"})", "")->status == 200);
  CHECK_THAT(client.Get("/v1/health/service/web?passing")->body, Catch::Contains("web"));
}

TEST_CASE("a port that is taken is named", "[api]") {
  auto first = EmbeddedAgent::start(config_on_any_port(), {});
  REQUIRE(first.ok());
  agent::Config config = config_on_any_port();
  config.ports.http = (*first)->facts().http.at(0).port;
  const auto second = EmbeddedAgent::start(config, {});
  REQUIRE(second.status().code() == Code::kUnavailable);
  REQUIRE(second.status().message().find(std::to_string(config.ports.http)) != std::string_view::npos);
}

TEST_CASE("a node keeps its id in its data directory", "[api]") {
  const test::TemporaryDirectory folder;
  const auto start = [&] {
    agent::Config config = config_on_any_port();
    config.dev_mode = false;
    config.data_dir = (std::filesystem::path(folder.path()) / "data").string();
    return EmbeddedAgent::start(config, {});
  };
  std::string id;
  {
    auto agent = start();
    REQUIRE(agent.ok());
    id = (*agent)->facts().node_id;
    const auto other = start();  // into what the first one has
    REQUIRE(other.status().code() == Code::kUnavailable);
    REQUIRE(other.status().message().find("is in use by another agent") != std::string_view::npos);
  }
  {
    auto agent = start();
    REQUIRE(agent.ok());
    REQUIRE((*agent)->facts().node_id == id);
  }
  std::ofstream(std::filesystem::path(folder.path()) / "data" / "node-id") << "nonsense";
  const auto agent = start();
  REQUIRE(agent.status().code() == Code::kInvalidArgument);
  REQUIRE(agent.status().message().find("node-id") != std::string_view::npos);
}

TEST_CASE("a server does not begin anew where Consul has kept its log", "[api]") {
  const test::TemporaryDirectory folder;
  const std::string name = GENERATE(as<std::string>{}, "raft.db", "wal/wal-meta.db");
  const std::filesystem::path log = std::filesystem::path(folder.path()) / "raft" / name;
  std::filesystem::create_directories(log.parent_path());
  std::ofstream(log) << "entries";
  agent::Config config = config_on_any_port();
  config.dev_mode = false;
  config.server = true;
  config.data_dir = folder.path();
  const auto agent = EmbeddedAgent::start(config, {});
  REQUIRE(agent.status().code() == Code::kFailedPrecondition);
  CHECK(agent.status().message().find("the log of a Consul server") != std::string_view::npos);
}

TEST_CASE("an agent serves a Unix socket", "[api]") {
  const test::TemporaryDirectory folder;
  agent::Config config = config_on_any_port();
  const std::string path = (std::filesystem::path(folder.path()) / "http.sock").string();
  config.addresses.http = {"unix://" + path};
  auto agent = EmbeddedAgent::start(config, {});
  REQUIRE(agent.ok());
  REQUIRE((*agent)->facts().http.at(0).address == path);
  REQUIRE(std::filesystem::is_socket(path));
}

}  // namespace
}  // namespace discovery::node
