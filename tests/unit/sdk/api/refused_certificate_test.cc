// A remote agent that does not accept the program's client certificate.

#include <unistd.h>

#include <fstream>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "lib/node/embedded_agent.h"
#include "tests/unit/foundation/env/world.h"
#include "tests/unit/net/tls/test_server.h"

namespace discovery::api {
namespace {

TEST_CASE("a write with a refused client certificate has changed nothing", "[refusal]") {
  env::RealWorld disk;
  const auto write_identity = [&](const std::string& name) {
    const tls::TestIdentity identity(name);
    std::string path = disk.directory() + "/" + name + ".pem";
    std::ofstream(path) << identity.pem() << identity.key_pem();
    return path;
  };
  const std::string server = write_identity("s1");
  const std::string client = GENERATE(true, false) ? write_identity("untrusted") : "";
  const auto process = static_cast<unsigned>(::getpid());
  agent::Config config;
  config.node_name = "s1";
  config.dev_mode = true;
  config.bind_addr =
      "127." + std::to_string(process / 250 % 250 + 1) + "." + std::to_string(process % 250) + ".9";
  config.client_addr = {config.bind_addr};
  config.ports.http = config.ports.dns = agent::kPortOff;
  config.ports.https = 8501;
  config.tls.defaults.ca_file = config.tls.defaults.cert_file = config.tls.defaults.key_file = server;
  config.tls.defaults.verify_incoming = true;
  const auto daemon = node::EmbeddedAgent::start(config, {}, {});
  REQUIRE(daemon.status().to_string() == "ok");

  AgentOptions options{.mode = Mode::kRemote, .remote_urls = {"https://" + config.bind_addr + ":8501"}};
  options.tls = {.ca_file = server, .cert_file = client, .key_file = client};
  options.tls.server_name = "s1";
  const auto host = Agent::start(options);
  REQUIRE(host.ok());
  CHECK_THAT((*host)->kv().put("a", "b").get().status().to_string(),
             Catch::StartsWith("unavailable") && Catch::Contains("client certificate was refused"));
}

}  // namespace
}  // namespace discovery::api
