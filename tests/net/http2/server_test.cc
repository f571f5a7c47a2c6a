#include "lib/net/http2/server.h"

#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/net/http2/client.h"
#include "tests/foundation/env/world.h"

namespace discovery::http2 {
namespace {

struct ServedLink {
  explicit ServedLink(const ServerConnection::Limits& limits)
      : server(*ServerConnection::open(
            link.world.server(), std::move(link.acceptance.streams.front()), limits,
            [this](const Incoming& request, ServerConnection::Reply reply) {
              body_sizes.push_back(request.body.size());
              replies.push_back(std::move(reply));
            },
            [] {})),
        client(*ClientConnection::open(link.world.client(), std::move(link.client), {})) {}

  void post(std::size_t size) {
    client->ask({.method = "POST", .authority = "a", .body = std::string(size, 'x')},
                [this](const Result<Response>& response) { failures += response.ok() ? 0U : 1U; });
  }

  env::Connected<env::SimWorld> link;
  std::vector<std::size_t> body_sizes;
  std::vector<ServerConnection::Reply> replies;
  std::size_t failures = 0;
  std::unique_ptr<ServerConnection> server;
  std::unique_ptr<ClientConnection> client;
};

TEST_CASE("incomplete requests share one budget", "[http2]") {
  ServedLink it({.max_pending_bytes = 150'000});
  for (int i = 0; i < 20; ++i) it.post(100'000);
  std::size_t most = 0;
  REQUIRE(it.link.world.run_until([&] {
    most = std::max(most, it.server->buffered_bytes());
    return it.failures + it.body_sizes.size() == 20;
  }));
  CHECK(most <= 150'000);
  CHECK(it.failures > 0);
  CHECK(it.server->buffered_bytes() == 0);
  it.post(100'000);
  it.link.world.settle();
  CHECK(it.body_sizes == std::vector<std::size_t>(21 - it.failures, 100'000));
}

TEST_CASE("an oversized request is not delivered in part", "[http2]") {
  ServedLink it({.max_body_bytes = 10});
  it.post(11);
  it.link.world.settle();
  CHECK(it.failures == 1);
  CHECK(it.body_sizes.empty());
}

TEST_CASE("sent bytes are released before the reader catches up", "[http2]") {
  ServedLink it({});
  it.post(0);
  it.link.world.settle();
  ServerConnection::Reply& reply = it.replies.at(0);
  reply.begin({{":status", "200"}});
  for (int round = 0; round < 8; ++round) {
    reply.send(std::string(300'000, 'x'));
    REQUIRE(it.link.world.run_until([&] { return reply.unsent() < 200'000; }));
    REQUIRE(reply.unsent() > 0);
    CHECK(it.server->buffered_bytes() <= 2 * reply.unsent());
  }
}

}  // namespace
}  // namespace discovery::http2
