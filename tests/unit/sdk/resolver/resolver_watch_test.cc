// A Resolver on a watch: its calls wait for the first view, as long as they may take.

#include <chrono>
#include <future>
#include <optional>
#include <stop_token>
#include <string>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/resolver.h>

namespace discovery {
namespace {

using namespace std::chrono_literals;

/// Keeps an agent's thread busy until it goes, so that no view can come.
class Busy {
 public:
  explicit Busy(const Agent& agent) {
    agent.node().then([until = end_.get_future().share()](const Result<std::string>&) { until.wait(); });
  }
  ~Busy() { end_.set_value(); }
  Busy(const Busy&) = delete;
  Busy& operator=(const Busy&) = delete;

 private:
  std::promise<void> end_;
};

Status fine(const Instance&) { return {}; }

TEST_CASE("the first calls of a resolver wait for the first view", "[resolver]") {
  const auto agent = *Agent::start();
  const auto registration = agent->registry().add({.name = "web", .port = 80}).get();
  REQUIRE(registration.ok());
  for (int i = 0; i < 20; ++i) {
    Resolver resolver(agent->registry().watch("web"));
    REQUIRE(resolver.call(fine).ok());
    Resolver other(agent->registry().watch("web"));
    const auto port = other.call_async([](const Instance& at) -> Async<int> { return at.port; }).get();
    REQUIRE(port.ok());
    REQUIRE(*port == 80);
  }
}

TEST_CASE("a resolver waits no longer than the call may take", "[resolver]") {
  const auto agent = *Agent::start();
  const auto registration = agent->registry().add({.name = "web"}).get();
  std::optional<Busy> busy(*agent);
  Resolver resolver(agent->registry().watch("web"));
  REQUIRE(resolver.call(fine, {.timeout = 20ms}).code() == Code::kDeadlineExceeded);
  std::stop_source stop;
  auto stopped =
      std::async(std::launch::async, [&] { return resolver.call(fine, {.stop = stop.get_token()}); });
  stop.request_stop();
  REQUIRE(stopped.get().code() == Code::kCancelled);
  busy.reset();
  REQUIRE(resolver.call(fine, {.timeout = 1min}).ok());
}

TEST_CASE("a resolver whose agent has gone does not wait", "[resolver]") {
  auto agent = *Agent::start();
  Registry registry = agent->registry();
  agent.reset();
  Resolver resolver(registry.watch("web"));
  REQUIRE(resolver.call(fine).code() == Code::kUnavailable);
}

}  // namespace
}  // namespace discovery
