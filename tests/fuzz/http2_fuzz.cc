// What a server of HTTP/2 may send to a client that asks for a service's health and pings. The first byte
// chooses how the rest is cut into pieces, which must not matter; each caller is answered once.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "lib/agent/probes/grpc_health.h"
#include "lib/foundation/sim/sim_env.h"
#include "lib/net/http2/client.h"

namespace {

using namespace discovery;  // NOLINT: a program of its own

void require(bool condition) {
  if (!condition) std::abort();
}

/// What a client makes of `bytes`, which come in pieces of `piece` bytes, and then the connection's end.
std::string seen_in(std::string_view bytes, std::size_t piece) {
  env::Simulation world(1);
  env::SimEnv& server = world.add_env("server");
  env::SimEnv& client = world.add_env("client");
  env::LinkOptions link;
  link.segment_bytes = piece;
  world.set_link(link);
  std::unique_ptr<env::Stream> accepted;
  const auto listener = std::move(*server.listen({server.address(), 80}, {}));
  listener->start([&](std::unique_ptr<env::Stream> stream) {
    accepted = std::move(stream);
    accepted->write(std::span(&bytes, 1), [&](const Status&) { accepted->shutdown_send(); });
  });
  std::unique_ptr<http2::ClientConnection> connection;
  const http2::Limits limits{.max_field_bytes = 1000, .max_body_bytes = 1000};
  std::string health;
  std::string pong;
  client.connect(
      {server.address(), 80}, std::chrono::seconds(1), [&](Result<std::unique_ptr<env::Stream>> stream) {
        require(stream.ok());
        connection = std::move(*http2::ClientConnection::open(client, std::move(*stream), limits));
        connection->ask(health::grpc_health_request("web"), [&](const Result<http2::Response>& response) {
          require(health.empty());
          health = "error";
          if (!response.ok()) return;
          require(response->body.size() <= limits.max_body_bytes);
          const auto status = health::grpc_serving_status(*response);
          health = "said " + (status.ok() ? *status : std::string(status.status().message()));
        });
        connection->ping([&](const Status& status) {
          require(pong.empty());
          pong = status.ok() ? "pong" : "error";
        });
      });
  world.run_for(std::chrono::seconds(100));
  require(!health.empty() && !pong.empty());
  return health + pong;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 2 || size > 4096) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  require(seen_in(bytes, 1 + data[0] % 64U) == seen_in(bytes, 1U << 20));
  return 0;
}
