// Which requests that were given up during an outage arrive after it.

#include "lib/agent/remote/abandoned_changes.h"

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/agent/remote/link.h"
#include "tests/unit/agent/remote/world.h"
#include "tests/unit/net/tls/test_server.h"

namespace discovery::remote {
namespace {

using namespace std::chrono_literals;

/// An agent with TLS that records its requests, and never responds to a PUT.
struct SilentAgent {
  SilentAgent() {
    listener->start([this](std::unique_ptr<env::Stream> stream) {
      streams.push_back(std::move(stream));
      servers.push_back(
          std::make_unique<tls::TestServer>(*streams.back(), identity, [this](std::string_view request) {
            if (!request.starts_with("PUT")) return "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
            ++changes;
            return "";
          }));
    });
  }
  /// Returns when `request` has timed out.
  void time_out(Request request) {
    request.message.method = "PUT";
    request.timeout = 100ms;
    Code code = Code::kOk;
    const auto ticket = backend->link().connections().send(
        std::move(request), [&](const Ending& ending) { code = ending.response.status().code(); });
    world.run_for(200ms);
    REQUIRE(code == Code::kDeadlineExceeded);
  }
  void open_connection() {
    const auto ticket = backend->link().connections().send(probe(Traffic::kProbe, 1s), [](const Ending&) {});
    world.run_for(1s);
  }
  std::size_t open_connections() {
    world.run_for(100ms);
    std::size_t open = 0;
    for (const auto& stream : streams) open += stream->has_pending_input() ? 0 : 1;
    return open;
  }

  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("agent");
  env::SimEnv& client = world.add_env("client");
  const tls::TestIdentity identity{"agent"};
  std::vector<std::unique_ptr<env::Stream>> streams;
  std::vector<std::unique_ptr<tls::TestServer>> servers;
  const std::unique_ptr<env::Listener> listener = std::move(*machine.listen({machine.address(), 8501}, {}));
  std::unique_ptr<RemoteBackend> backend =
      testing::connect(client, {.urls = {"https://agent:8501"}, .tls = {.verify = false}});
  int changes = 0;
};

TEST_CASE_METHOD(SilentAgent, "a change over TLS arrives after an outage unless it was discarded") {
  const std::string next = GENERATE("wait", "exit", "discard", "discard another", "must not arrive late");
  CAPTURE(next);
  open_connection();
  world.block(client, machine);
  time_out({.must_not_arrive_late = next == "must not arrive late", .service = "web"});
  if (next.starts_with("discard"))
    backend->link().connections().discard_abandoned(next == "discard" ? "web" : "db");
  if (next == "exit") backend.reset();
  world.unblock(client, machine);
  world.run_for(5s);
  CHECK(changes == (next == "discard" || next == "must not arrive late" ? 0 : 1));
}

TEST_CASE_METHOD(SilentAgent, "abandoned changes hold few connections, and not for long") {
  for (int i = 0; i < 3; ++i) time_out({.service = "web"});
  CHECK(open_connections() == 1);
  for (int i = 0; i < 20; ++i) time_out({.service = std::to_string(i)});
  CHECK(open_connections() == AbandonedChanges::kMaxChanges);
  world.run_for(AbandonedChanges::kMaxAge);
  CHECK(open_connections() == 0);
}

}  // namespace
}  // namespace discovery::remote
