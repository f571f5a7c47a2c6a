#include "lib/node/tls/agent_tls.h"

#include <chrono>
#include <fstream>
#include <string>

#include <catch2/catch.hpp>

#include "lib/agent/probes/checker.h"
#include "lib/net/tls/certificate.h"
#include "tests/unit/foundation/env/world.h"
#include "tests/unit/net/tls/test_server.h"

namespace discovery::node {
namespace {

struct TlsAgent {
  TlsAgent() {
    const std::string path = disk.directory() + "/agent.pem";
    std::ofstream(path) << identity.pem() << identity.key_pem();
    config.node_name = "node-1";
    config.server = true;
    config.ports.https = 8501;
    config.tls.defaults.ca_file = config.tls.defaults.cert_file = config.tls.defaults.key_file = path;
    config.tls.defaults.verify_incoming = true;
    serve([this](std::unique_ptr<env::Stream> stream, bool) { accepted.push_back(std::move(stream)); });
  }

  void serve(const TlsAcceptor::Secured& take) {
    listener->start(
        [this, take](auto stream) { acceptor.accept(std::move(stream), agent_tls.https(), take); });
  }

  /// Connects to the HTTPS port without TLS.
  void connect_plain() {
    machine.connect(listener->local(), std::chrono::seconds(1),
                    [this](Result<std::unique_ptr<env::Stream>> stream) { plain = *std::move(stream); });
    REQUIRE(world.run_until([this] { return plain != nullptr; }, std::chrono::seconds(1)));
    reader.read(*plain);
  }

  env::RealWorld disk;
  const tls::TestIdentity identity{"node-1"};
  agent::Config config;
  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("agent");
  AgentTls agent_tls{machine};
  TlsAcceptor acceptor{machine, AgentTls::kMostHandshakes, agent_tls.warnings()};
  std::unique_ptr<env::Listener> listener = *machine.listen({machine.address(), 8501}, {});
  std::vector<std::unique_ptr<env::Stream>> accepted;
  env::Reader reader;
  std::unique_ptr<env::Stream> plain;
};

TEST_CASE_METHOD(TlsAgent, "plain HTTP at the HTTPS port gets 400", "[agent_tls]") {
  REQUIRE(agent_tls.take(config, {}).ok());
  connect_plain();
  const std::string_view request = "DELETE / HTTP/1.0\r\n\r\n";
  plain->write({&request, 1}, [](const Status&) {});
  world.run_for(std::chrono::seconds(1));
  CHECK(reader.text.starts_with("HTTP/1.0 400 "));
  CHECK(reader.text.ends_with("HTTPS server.\n"));
  CHECK(reader.ended);
  CHECK(accepted.empty());
}

TEST_CASE_METHOD(TlsAgent, "the HTTPS handshake timeout is configurable", "[agent_tls]") {
  const int timeout_s = GENERATE(20, 0);
  AgentTls::Setup setup = *agent_tls.load(config);
  setup.https_handshake_timeout = std::chrono::seconds(timeout_s);
  agent_tls.use(setup);
  connect_plain();
  world.run_for(std::chrono::seconds(19));
  CHECK_FALSE(reader.ended);
  world.run_for(std::chrono::seconds(2));
  CHECK(reader.ended == (timeout_s != 0));
}

TEST_CASE_METHOD(TlsAgent, "running checks follow the agent's TLS settings", "[agent_tls]") {
  bool passing = false;
  health::Checker checker(machine, {}, [&](const health::Report& report) {
    passing = report.seen.health == health::Health::kPassing;
  });
  agent_tls.on_checks_changed([&](const AgentTls::ForChecks& fresh) {
    checker.set_tls(fresh.verified, fresh.unverified, fresh.server_name);
  });
  model::CheckSpec spec;
  spec.id = "c";
  spec.http = "https://agent:8501/";
  spec.interval = spec.timeout = std::chrono::seconds(1);
  spec.tls_skip_verify = GENERATE(false, true);
  checker.add(spec, 100);
  const std::string_view fine = "HTTP/1.1 204 No Content\r\n\r\n";
  serve([&](std::unique_ptr<env::Stream> stream, bool) {
    accepted.emplace_back(std::move(stream))->write({&fine, 1}, [](const Status&) {});
  });
  for (const std::string server_name : {"", "other", "node-1"}) {
    AgentTls::Setup setup = *agent_tls.load(config);
    setup.https = setup.incoming;  // offers no HTTP/2, which the listener above does not speak
    REQUIRE(agent_tls.load_for_checks(config, server_name, setup.checks).ok());
    agent_tls.use(setup);
    world.run_for(std::chrono::seconds(3));
    CHECK(passing == (spec.tls_skip_verify || server_name != "other"));
  }
}

TEST_CASE_METHOD(TlsAgent, "the RPC certificate's expiry is known", "[agent_tls]") {
  CHECK_FALSE(agent_tls.certificate_expiry().has_value());
  config.server = GENERATE(true, false);
  REQUIRE(agent_tls.take(config, {}).ok());
  CHECK((agent_tls.certificate_expiry() == tls::inspect_certificate(identity.pem())->not_after));
}

TEST_CASE_METHOD(TlsAgent, "refused TLS files are reported until they are fixed", "[agent_tls]") {
  config.server = GENERATE(true, false);
  REQUIRE(agent_tls.take(config, {}).ok());
  CHECK(agent_tls.trial().ok());
  const tls::TestIdentity foreign("node-1");
  std::ofstream(config.tls.defaults.cert_file) << foreign.pem() << foreign.key_pem();
  CHECK_FALSE(agent_tls.take(config, {}).ok());
  CHECK(agent_tls.trial().message().starts_with("agents with the CA in use would refuse"));
  std::ofstream(config.tls.defaults.cert_file) << identity.pem() << foreign.key_pem();
  CHECK_FALSE(agent_tls.load(config).ok());
  CHECK_FALSE(agent_tls.trial().ok());
  std::ofstream(config.tls.defaults.cert_file) << identity.pem() << identity.key_pem();
  CHECK(agent_tls.take(config, {}).ok());
  CHECK(agent_tls.trial().ok());
}

TEST_CASE_METHOD(TlsAgent, "a certificate in use that fails its trial is reported", "[agent_tls]") {
  config.tls.internal_rpc.verify_server_hostname = true;
  REQUIRE(agent_tls.take(config, {}).ok());
  CHECK_THAT(agent_tls.trial().message(), Catch::Contains("for server.dc1.consul"));
}

TEST_CASE_METHOD(TlsAgent, "a tls_min_version below 1.2 is warned of", "[agent_tls]") {
  REQUIRE(agent_tls.load(config).ok());
  CHECK(machine.log_lines().empty());
  config.tls.defaults.tls_min_version = "TLSv1_0";
  REQUIRE(agent_tls.load(config).ok());
  CHECK(machine.log_lines().at(0).message.starts_with("tls_min_version TLSv1_0 is not supported"));
}

}  // namespace
}  // namespace discovery::node
