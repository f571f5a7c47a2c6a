// Which requests that were given up during an outage arrive after it.

#include "lib/agent/remote/abandoned_changes.h"

#include <chrono>
#include <cstddef>
#include <memory>
#include <span>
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
  std::unique_ptr<Connections::Ticket> send(std::string method, Request request) {
    request.message.method = std::move(method);
    return backend->link().connections().send(std::move(request), [](const Ending&) {});
  }
  void open_connection() {
    const auto ticket = backend->link().connections().send(probe(Traffic::kProbe, 1s), [](const Ending&) {});
    world.run_for(1s);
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
  if (next.starts_with("discard")) {
    backend->link().connections().abandoned().discard(next == "discard" ? "web" : "db",
                                                      [](const AgentAddress&) { return true; });
  }
  if (next == "exit") backend.reset();
  world.unblock(client, machine);
  world.run_for(5s);
  CHECK(changes == (next == "discard" || next == "must not arrive late" ? 0 : 1));
}

TEST_CASE_METHOD(SilentAgent, "TCP retransmits a paused program's change for a minute") {
  const Duration outage = GENERATE(Duration(55s), Duration(70s));
  const Duration paused_after = GENERATE(Duration(50ms), Duration(200ms));  // before or after the timeout
  const bool is_registration = GENERATE(false, true);
  CAPTURE(outage.count(), paused_after.count(), is_registration);
  world.set_link({.stream_patience = 15min});
  open_connection();
  world.block(client, machine);
  const auto ticket = send(
      "PUT",
      {.timeout = 100ms, .must_not_arrive_late = is_registration, .service = is_registration ? "" : "web"});
  world.run_for(paused_after);
  world.pause(client, 10min);
  world.run_for(outage);
  world.unblock(client, machine);
  world.run_for(5s);
  const bool was_reset = is_registration && paused_after > 100ms;
  CHECK(changes == (outage < 1min && !was_reset ? 1 : 0));
}

TEST_CASE_METHOD(SilentAgent, "the kernel's limit does not end a change that the library still keeps") {
  const Duration timeout = GENERATE(Duration(30s), Duration(3min));
  CAPTURE(timeout.count());
  world.set_link({.stream_patience = 15min});
  open_connection();
  world.block(client, machine);
  const auto ticket = send("PUT", {.timeout = timeout, .service = "web"});
  world.run_for(timeout + AbandonedChanges::kMaxAge - 1s);
  world.unblock(client, machine);
  world.run_for(5s);
  CHECK(changes == 1);
}

TEST_CASE_METHOD(SilentAgent, "TCP retransmits a change with a long timeout until it is cancelled") {
  const bool cancels = GENERATE(false, true);
  CAPTURE(cancels);
  world.set_link({.stream_patience = 15min});
  open_connection();
  world.block(client, machine);
  auto ticket = send("PUT", {.timeout = 5min, .service = "web"});
  world.run_for(1s);
  if (cancels) {
    ticket->give_up();
    ticket.reset();
    world.pause(client, 10min);
  }
  world.run_for(2min);
  world.unblock(client, machine);
  world.run_for(5s);
  CHECK(changes == (cancels ? 0 : 1));
}

TEST_CASE_METHOD(SilentAgent, "a connection's next request does not inherit the limit of a change") {
  world.set_link({.stream_patience = 15min});
  const auto answered = send("GET", {.timeout = 1s, .service = "web"});
  world.run_for(1s);
  world.block(client, machine);
  const auto next = send("PUT", {.timeout = 5min});
  world.run_for(2min);
  world.unblock(client, machine);
  world.run_for(5s);
  CHECK(streams.size() == 1);
  CHECK(changes == 1);
}

/// Adds its name to `closed` when it is destroyed, with "!" if that would reset it.
class NamedStream final : public env::Stream {
 public:
  NamedStream(std::string name, std::string& closed) : name_(std::move(name)), closed_(closed) {}
  ~NamedStream() override { closed_ += name_; }
  NamedStream(const NamedStream&) = delete;
  NamedStream& operator=(const NamedStream&) = delete;

  void read_some(std::span<char> /*buffer*/, ReadDone /*done*/) override {}
  void write(std::span<const std::string_view> /*pieces*/, WriteDone /*done*/) override {}
  void shutdown_send() override {}
  void close() override {}
  const env::Endpoint& remote() const override { return remote_; }
  void discard_undelivered_on_close() override { name_ += '!'; }

 private:
  std::string name_;
  std::string& closed_;
  env::Endpoint remote_;
};

TEST_CASE("abandoned changes hold few connections, and not for long") {
  env::Simulation world(1);
  env::SimEnv& machine = world.add_env("client");
  std::string closed;
  AbandonedChanges changes(machine);
  for (std::size_t i = 0; i <= AbandonedChanges::kMaxChanges; ++i) {
    const std::string name = std::to_string(i);
    changes.keep(
        name, {}, {},
        std::make_unique<http1::ClientConnection>(machine, std::make_unique<NamedStream>(name, closed)));
    world.run_for(1s);
  }
  CHECK(closed == "0!");
  world.run_for(AbandonedChanges::kMaxAge - 6500ms);
  CHECK(closed == "0!1!2!");
}

}  // namespace
}  // namespace discovery::remote
