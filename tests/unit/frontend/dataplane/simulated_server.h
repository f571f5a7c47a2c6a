#pragma once

#include <chrono>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "daemon/agent/grpc_services.h"
#include "lib/foundation/codec/protobuf.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/net/grpc/framing.h"
#include "lib/node/agent_stack.h"
#include "tests/unit/frontend/http/fakes.h"
#include "tests/unit/net/http2/duplex_client.h"

namespace discovery::dataplane::testing {

inline constexpr const char* kRootToken = "00000000-0000-4000-8000-000000000001";
inline constexpr std::string_view kDns = "/hashicorp.consul.dns.DNSService/Query";

/// A message of length-delimited fields.
inline std::string message(std::initializer_list<std::pair<unsigned, std::string_view>> fields) {
  std::string out;
  for (const auto& [number, value] : fields) codec::ProtobufWriter(out).bytes(number, value);
  return out;
}

/// A server agent with the daemon's gRPC services, and a client, under virtual time.
struct SimulatedServer {
  using Stream = http2::DuplexClient::Stream;

  SimulatedServer() {
    config.node_name = "server";
    config.server = config.dev_mode = config.acl.enabled = true;
    config.bind_addr = machine.address();
    config.client_addr = {machine.address()};
    config.ports.grpc = 8502;
    config.acl.default_policy = "deny";
    config.acl.tokens.initial_management = config.acl.tokens.dns = kRootToken;
  }

  /// Starts the agent with `config`, and registers a proxy.
  bool start() {
    stack = *node::AgentStack::create(machine, config,
                                      {.dns_over_udp = false, .add_grpc_services = add_grpc_services});
    if (!stack->start().ok()) return false;
    client = std::make_unique<http2::DuplexClient>(pod, env::Endpoint{machine.address(), 8502});
    run();
    return register_proxy("web", 20000);
  }

  /// Registers "p" on the node "pods".
  bool register_proxy(const std::string& destination, int port) {
    return write("/v1/catalog/register",
                 R"({"Node": "pods", "Address": "192.0.2.1", "Service": {"ID": "p",
        "Service": "web-sidecar-proxy", "Kind": "connect-proxy", "Port": )" +
                     std::to_string(port) +
                     R"(, "Proxy": {"LocalServicePort": 80, "DestinationServiceName": ")" + destination +
                     "\"}}}");
  }

  /// Whether an HTTP request succeeds.
  bool write(const std::string& path, std::string body, std::string_view method = "PUT") {
    http::testing::Kept kept;
    const std::string target = path + "?token=" + kRootToken;
    http1::Request request;
    request.method = method;
    request.target = target;
    request.content_length = body.size();
    request.body = std::move(body);
    machine.post([&] { stack->http_api().handle(request, http1::Responder(kept)); });
    run();
    return kept.response && kept.status() == 200;
  }

  Stream& open(std::string_view path, const std::string& token = kRootToken) const {
    return client->open("POST", std::string(path),
                        {{"content-type", "application/grpc"}, {"x-consul-token", token}});
  }
  Stream& call(std::string_view path, std::string_view request = {}, const std::string& token = kRootToken) {
    Stream& stream = open(path, token);
    client->send(stream, grpc::frame(request), true);
    run();
    return stream;
  }
  void run(int seconds = 2) { world.run_for(std::chrono::seconds(seconds)); }

  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("server");
  env::SimEnv& pod = world.add_env("pod");
  agent::Config config;
  std::unique_ptr<node::AgentStack> stack;
  std::unique_ptr<http2::DuplexClient> client;
};

}  // namespace discovery::dataplane::testing
