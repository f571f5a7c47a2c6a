#include "lib/net/grpc/client.h"

#include <optional>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"
#include "lib/net/grpc/server.h"
#include "tests/unit/net/grpc/echo.h"

namespace discovery::grpc {
namespace {

struct EchoCall : ClientHandler {
  explicit EchoCall(const std::string& path = "/test/Echo") {
    for (const char* method : {"/test/Echo", "/private/Echo"}) {
      server.add_method(method, [this](ServerCall& started) {
        served = &started;
        return std::make_unique<Echo>(started);
      });
    }
    listener->start([this](std::unique_ptr<env::Stream> stream) {
      server.accept(std::move(stream), {"/test/", std::size_t{50} << 20, kWanWindowBytes});
    });
    dialer.connect(
        listener->local(), std::chrono::seconds(1), [&](Result<std::unique_ptr<env::Stream>> stream) {
          call = start_call(dialer, *std::move(stream),
                            {.authority = "server", .path = path, .metadata = {{"key", "value"}}}, *this);
        });
    run();
  }
  void run(int seconds = 1) { world.run_for(std::chrono::seconds(seconds)); }
  void on_message(std::string_view message) override {
    if (cancels) call.reset();
    messages.emplace_back(message);
  }
  void on_writable() override { ++writable_events; }
  void on_end(StatusCode status, std::string_view message) override {
    call.reset();
    code = status;
    reason = message;
  }

  env::Simulation world{1};
  env::SimEnv &acceptor = world.add_env("acceptor"), &dialer = world.add_env("dialer");
  Server server{acceptor, {.keepalive_interval = std::chrono::hours(1)}};
  std::unique_ptr<env::Listener> listener = *acceptor.listen({acceptor.address(), 8503}, {});
  ServerCall* served = nullptr;
  std::unique_ptr<ClientCall> call;
  std::vector<std::string> messages;
  std::optional<StatusCode> code;
  std::string reason;
  int writable_events = 0;
  bool cancels = false;
};

TEST_CASE_METHOD(EchoCall, "a client exchanges messages and half-closes", "[grpc]") {
  CHECK(served->metadata("key") == "value");
  const std::vector<std::string> sent{"", "a", std::string(500'000, 'x'), "b"};
  for (const std::string& message : sent) call->send(message);
  call->half_close();
  run();
  CHECK(messages == sent);
  CHECK(code == StatusCode::kOk);
}

TEST_CASE_METHOD(EchoCall, "a paused client gets the status after the messages", "[grpc]") {
  call->set_paused(true);
  served->send("last");
  served->finish(StatusCode::kAborted, "100% ü");
  run();
  REQUIRE_FALSE(code);
  call->set_paused(false);
  CHECK(messages.empty());
  run();
  CHECK(messages.size() == 1);
  CHECK(code == StatusCode::kAborted);
  CHECK(reason == "100% ü");
}

TEST_CASE_METHOD(EchoCall, "flow control stops both ends while the client is paused", "[grpc]") {
  call->set_paused(true);
  for (int i = 0; i < 120; ++i) call->send(std::string(100'000, 'x'));
  run();
  CHECK_FALSE(served->writable());
  CHECK_FALSE(call->writable());
  call->set_paused(false);
  run();
  CHECK(messages.size() == 120);
  CHECK(writable_events == 1);
}

TEST_CASE_METHOD(EchoCall, "megabytes take one round trip", "[grpc]") {
  const Duration delay = std::chrono::milliseconds(400);
  world.set_link({.min_delay = delay, .max_delay = delay, .window_bytes = std::size_t{16} << 20});
  call->send(std::string(3'000'000, 'x'));
  run();
  CHECK(messages.size() == 1);
}

TEST_CASE_METHOD(EchoCall, "each end has its own message limit", "[grpc]") {
  call->send(std::string(5'000'000, 'x'));
  run();
  CHECK(code == StatusCode::kResourceExhausted);
  CHECK(reason.ends_with("limit of 4194304"));
}

TEST_CASE_METHOD(EchoCall, "keepalive ends only a call whose server is silent", "[grpc]") {
  run(600);
  CHECK_FALSE(code);
  world.pause(acceptor, std::chrono::minutes(5));
  run(41);
  CHECK(code == StatusCode::kUnavailable);
  CHECK(reason.ends_with("keepalive ping"));
}

TEST_CASE_METHOD(EchoCall, "a handler may destroy its call", "[grpc]") {
  cancels = true;
  served->send("one");
  served->send("two");
  run();
  CHECK(messages == std::vector<std::string>{"one"});
  CHECK(server.usage().calls == 0);
}

TEST_CASE("a connection's policy restricts its methods", "[grpc]") {
  CHECK(EchoCall("/private/Echo").code == StatusCode::kPermissionDenied);
  CHECK(EchoCall("/test/Missing").code == StatusCode::kUnimplemented);
}

TEST_CASE_METHOD(EchoCall, "the largest permitted message fits the server's memory limit", "[grpc]") {
  const std::size_t excess = GENERATE(0U, 1U);
  call->send(std::string((std::size_t{50} << 20) + excess, 'x'));
  bool buffered = false;
  world.run_until(
      [&] {
        buffered = buffered || server.usage().bytes > std::size_t{50} << 20;
        return code.has_value();
      },
      std::chrono::seconds(30));
  CHECK(buffered == (excess == 0));
  CHECK(reason.ends_with("limit of 52428800") == (excess == 1));
}

}  // namespace
}  // namespace discovery::grpc
