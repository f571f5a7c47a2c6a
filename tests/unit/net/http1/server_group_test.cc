#include "lib/net/http1/server_group.h"

#include <catch2/catch.hpp>

#include "tests/unit/net/http1/server_world.h"

namespace discovery::http1 {
namespace {

/// Two servers of one group, on ports 1 and 2.
struct GroupedServers {
  explicit GroupedServers(const ServerOptions& options)
      : first(machine, options, handler, &group), second(machine, options, handler, &group) {
    first.serve(*machine.listen({machine.address(), 1}, {}));
    second.serve(*machine.listen({machine.address(), 2}, {}));
    handler.limit = 1'000'000;
  }

  std::unique_ptr<RawClient> send(std::uint16_t port, std::string_view bytes, bool reads = true) {
    auto client = std::make_unique<RawClient>(machine, env::Endpoint{machine.address(), port});
    client->read_on = reads;
    client->send(bytes);
    world.run_for(std::chrono::seconds(2));
    return client;
  }

  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("server");
  TestHandler handler;
  ServerGroup group{machine};
  Server first, second;
};

TEST_CASE("a client's connections count across servers", "[server_group]") {
  GroupedServers servers({.max_connections_per_address = 1});
  const auto held = servers.send(1, get("/"));
  CHECK(servers.send(2, get("/"))->received.starts_with("HTTP/1.1 429"));
  held->drop();
  servers.world.run_for(std::chrono::seconds(1));
  CHECK_FALSE(servers.group.reserve({servers.machine.address(), 1}, 1).refused());
  CHECK(servers.send(2, get("/"))->received.starts_with("HTTP/1.1 200"));
}

TEST_CASE("at the connection limit, another server's idle connection makes room", "[server_group]") {
  GroupedServers servers({.max_connections = 1});
  const auto idle = servers.send(1, get("/"));
  const auto unfinished = servers.send(2, "GET / HT");
  CHECK(idle->ended);
  std::optional<Responder> held;
  servers.handler.answer = [&](Request&, Responder responder) { held.emplace(std::move(responder)); };
  const auto busy = servers.send(1, get("/"));
  CHECK(unfinished->ended);
  CHECK(servers.send(2, get("/"))->ended);
  CHECK_FALSE(busy->ended);
}

TEST_CASE("the oldest upload of any server is cut", "[server_group]") {
  GroupedServers servers({.max_incoming_bytes = 100'000});
  const std::string part =
      "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 900000\r\n\r\n" + std::string(200'000, 'x');
  const auto older = servers.send(1, part);
  CHECK_FALSE(older->ended);
  const auto newer = servers.send(2, part);
  CHECK(older->ended);
  CHECK_FALSE(newer->ended);
}

TEST_CASE("a slow download on another server is cut for the retry", "[server_group]") {
  GroupedServers servers({.max_outgoing_bytes = 1'500'000});
  servers.handler.answer = [](Request&, Responder responder) {
    std::move(responder).send(text_response(200, std::string(1'000'000, 'x')));
  };
  const auto slow = servers.send(1, get("/"), false);
  CHECK(servers.send(2, get("/"))->received.starts_with("HTTP/1.1 503"));
  CHECK(servers.send(2, get("/"))->received.starts_with("HTTP/1.1 200"));
}

}  // namespace
}  // namespace discovery::http1
