// A resolver without a first view, in a long loop, and in a forked child.

#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <coroutine>
#include <future>
#include <memory>

#include <catch2/catch.hpp>

#include <discovery/connections.h>
#include <discovery/testing/simulation.h>

namespace discovery::resolver_limits {
namespace {

using namespace std::chrono_literals;

Async<int> succeed(const Instance& /*instance*/) { return 1; }

View<Instances> one_instance() {
  static const auto instances =
      std::make_shared<const Instances>(Instances{std::make_shared<const Instance>()});
  return {.value = instances};
}

TEST_CASE("a call without a first view keeps its timeout, and names the watch's error", "[resolver]") {
  testing::Simulation world;
  const auto server = *world.start(
      {.http_listen = "0.0.0.0:8500", .acl = {.enabled = true, .initial_management_token = "root"}},
      "server");
  const auto agent =
      *world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}, .token = "unknown"});
  world.pause("server", 3s);
  Resolver resolver(agent->registry().watch("web"), nullptr, {.timers = world.timers()});
  CHECK(world.wait(resolver.call_async(succeed, {.timeout = 200ms})).status().code() ==
        Code::kDeadlineExceeded);
  CHECK(world.paused("server"));
  CHECK_THAT(world.wait(resolver.call_async(succeed)).status().message(), Catch::EndsWith("ACL not found"));
}

TEST_CASE("a callback cannot wait for the first view", "[resolver]") {
  std::promise<Code> code;
  auto result = code.get_future();
  const auto agent = *Agent::start();
  agent->node().then([&](const auto&) {
    code.set_value(Resolver(agent->registry().watch("web")).call_async(succeed).get().status().code());
  });
  CHECK(result.get() == Code::kFailedPrecondition);
}

TEST_CASE("an observer that blocks in the first call does not stall the agent", "[resolver]") {
  struct Blocking : Observer {
    void attempt_started(CallAttempt& /*attempt*/) override {
      answered = agent->node().future().wait_for(20s) == std::future_status::ready;
    }
    const Agent* agent = nullptr;
    bool answered = false;
  };
  const auto observer = std::make_shared<Blocking>();
  std::promise<void> ended;
  std::optional<Resolver> resolver;
  const auto agent = *Agent::start();
  const auto registration = agent->registry().add({.name = "web"}).get();
  observer->agent = agent.get();
  agent->node().then([&](const auto&) {  // on the agent's thread, so that the first view is still missing
    resolver.emplace(agent->registry().watch("web"), nullptr, ResolverOptions{.observer = observer});
    resolver->call_async(succeed).then([&](const auto&) { ended.set_value(); });
  });
  ended.get_future().wait();
  CHECK(observer->answered);
}

struct Detached {
  // NOLINTNEXTLINE(readability-identifier-naming): the language requires this name
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() {}
  };
};

#ifdef __clang__
__attribute__((no_sanitize("function")))  // clang 14 fails to compile this check for a coroutine
#endif
Detached
count_down(int* left) {
  Resolver resolver(one_instance);
  while (*left > 0) {
    auto call = resolver.call_async(succeed);
    *left -= *co_await call;
  }
}

TEST_CASE("a loop of calls that complete at once does not grow the stack", "[resolver]") {
  int left = 50000;
  count_down(&left);
  CHECK(left == 0);
}

TEST_CASE("a forked child neither uses nor closes its parent's connections", "[resolver]") {
  auto connection = std::make_shared<int>();
  auto pool =
      std::make_unique<Connections<int>>(Resolver(one_instance), [&](const Instance&) { return connection; });
  const auto call = [&] { return pool->call([](int&) { return Status(); }).code(); };
  REQUIRE(call() == Code::kOk);
  const pid_t child = ::fork();
  if (child == 0) {
    const bool refused = call() == Code::kCancelled && !pool->resolver().pick() && !pool->get({}).ok();
    pool.reset();
    ::_exit(refused && connection.use_count() == 2 ? 0 : 1);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  CHECK(status == 0);
  CHECK(call() == Code::kOk);
}

}  // namespace
}  // namespace discovery::resolver_limits
