#pragma once

/// \file
/// Three simulated servers with mutual TLS, gossip encryption and default-deny ACLs, through the public API.

#include <array>
#include <memory>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/testing/simulation.h>

#include "tests/unit/net/tls/test_server.h"

namespace discovery::testing {

class TestCa {
 public:
  TlsOptions issue(const std::string& host) const {
    const tls::TestIdentity leaf(host, {{NID_subject_alt_name, "DNS:" + host}}, &root_);
    return {.ca_pem = root_.pem(), .cert_pem = leaf.pem(), .key_pem = leaf.key_pem()};
  }

 private:
  tls::TestIdentity root_{"ca", {{NID_basic_constraints, "critical,CA:TRUE"}}, nullptr};
};

class SecureCluster {
 public:
  static constexpr const char* kRoot = "management-secret";
  static constexpr const char* kGossipKey = "AAECAwQFBgcICQoLDA0ODw==";

  explicit SecureCluster(std::uint64_t seed = 1) : world(seed) {
    for (std::size_t i = 0; i < servers.size(); ++i) start_server(i);
    for (const auto& server : servers) await_ready(*server);
  }

  static std::string name(std::size_t i) { return "s" + std::to_string(i); }

  /// What a program needs to use the cluster. An embedded agent stands alone.
  AgentOptions options(Mode mode, const std::string& token) const {
    if (mode == Mode::kEmbedded) return {};
    AgentOptions result{.mode = mode, .token = token};
    result.tls = ca.issue(mode == Mode::kServer ? "server.dc1.consul" : "client.dc1.consul");
    if (mode == Mode::kRemote) {
      result.remote_urls = {"https://s0:8501"};
      result.tls.server_name = "server.dc1.consul";
      return result;
    }
    result.join = {"s0", "s1", "s2"};
    result.gossip_key = kGossipKey;
    if (mode == Mode::kServer) {
      result.data_dir = "/simulated";
      result.acl = {.enabled = true};
    }
    return result;
  }

  void start_server(std::size_t i) {
    AgentOptions server = options(Mode::kServer, kRoot);
    server.bootstrap_expect = 3;
    server.acl.initial_management_token = kRoot;
    server.config =
        R"(client_addr = "0.0.0.0"  ports { https = 8501 }  tls { https { verify_incoming = true } })";
    servers.at(i) = start(server, name(i));
  }

  std::unique_ptr<Agent> start(const AgentOptions& agent_options, const std::string& machine = "app") {
    auto agent = world.start(agent_options, machine);
    INFO(agent.status().to_string());
    REQUIRE(agent.ok());
    return *std::move(agent);
  }

  template <class T>
  T await(Async<T> operation) {
    Result<T> result = world.wait(std::move(operation), std::chrono::minutes(2));
    INFO(result.status().to_string());
    REQUIRE(result.ok());
    return *std::move(result);
  }
  template <class T>
  Status status_of(Async<T> operation) {
    return world.wait(std::move(operation)).status();
  }
  void await_ready(const Agent& agent) { await(agent.ready({.timeout = std::chrono::seconds(60)})); }

  /// Calls the HTTP API with the management token, and returns the body.
  std::string administer(const ApiRequest& request) {
    const ApiResponse response = await(servers[0]->request(request));
    INFO(response.body);
    REQUIRE(response.status == 200);
    return response.body;
  }

  static std::string accessor(char digit) {
    return std::string("aaaaaaaa-0000-0000-0000-00000000000") + digit;
  }

  /// Creates a token for the service `web` and the keys below `app/`, and returns its secret.
  std::string create_token(char digit) {
    std::string secret = std::string("bbbbbbbb-0000-0000-0000-00000000000") + digit, rules;
    for (const char* rule : {R"(service \"web\")", R"(key_prefix \"app/\")", R"(node_prefix \"\")",
                             R"(session_prefix \"\")", R"(event_prefix \"\")", R"(agent_prefix \"\")"})
      rules += std::string(rule) + R"( { policy = \"write\" } )";
    const std::string policy = std::string(R"("Name": "app)") + digit + '"';
    administer({"PUT", "/v1/acl/policy", "{" + policy + R"(, "Rules": ")" + rules + "\"}"});
    administer({"PUT", "/v1/acl/token",
                R"({"AccessorID": ")" + accessor(digit) + R"(", "SecretID": ")" + secret +
                    R"(", "Policies": [{)" + policy + "}]}"});
    return secret;
  }

  TestCa ca;
  Simulation world;
  std::array<std::unique_ptr<Agent>, 3> servers;
};

}  // namespace discovery::testing
