#include <atomic>
#include <future>
#include <mutex>
#include <stdexcept>
#include <thread>

#include <catch2/catch.hpp>

#include <discovery/connections.h>
#include <discovery/testing/simulation.h>

#include "tests/unit/foundation/balance/fleet.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;
using Port = std::shared_ptr<int>;

Port open_port(const Instance& instance) { return std::make_shared<int>(instance.port); }

TEST_CASE("a connection opens on demand, and ends with its instance or its last call", "[connections]") {
  testing::Simulation world(1);
  const auto agent = world.start();
  Registry registry = (*agent)->registry();
  auto registration = world.wait(registry.add({.name = "web", .port = 1}));
  std::vector<std::weak_ptr<int>> opened;
  const Connections<int> connections(Resolver(registry.watch("web"), nullptr, {.timers = world.timers()}),
                                     [&](const Instance& instance) {
                                       Port port = open_port(instance);
                                       opened.push_back(port);
                                       return port;
                                     });
  world.run_for(1s);
  CHECK(opened.empty());
  for (int i = 0; i < 3; ++i) CHECK(*connections.call([](int& port) { return Result<int>(port); }) == 1);
  REQUIRE(opened.size() == 1);

  SECTION("idle, and without another call") {
    REQUIRE(world.wait(registration->deregister()).ok());
    world.run_for(1s);
    CHECK(opened[0].expired());
  }
  SECTION("during a call") {
    Async<int>::Callback done;
    auto result = connections
                      .call_async([&](int&) {
                        return Async<int>::pending([&](auto callback) { done = std::move(callback); });
                      })
                      .future();
    REQUIRE(world.wait(registration->deregister()).ok());
    world.run_for(1s);
    CHECK(!opened[0].expired());
    CHECK(connections.size() == 0);
    done(7);
    CHECK(*result.get() == 7);
    CHECK(opened[0].expired());
  }
  SECTION("a new port replaces it, and new tags do not") {
    const auto tagged = world.wait(registry.add({.name = "web", .port = 1, .tags = {"v2"}}));
    world.run_for(1s);
    CHECK(!opened[0].expired());
    const auto moved = world.wait(registry.add({.name = "web", .port = 2}));
    world.run_for(1s);
    CHECK(opened[0].expired());
    CHECK(*world.wait(connections.call_hedged([](int& port, Duration) { return Async<int>(port); }, 1s)) ==
          2);
  }
}

TEST_CASE("connections follow every source, and none is kept for an instance that has left",
          "[connections]") {
  fleet::ViewPtr local = fleet::view(2);
  Instance far = fleet::instance("i0");
  far.address = "127.0.0.2";
  const Resolver::Source remote = [view = fleet::view({far})] { return View<Instances>{{}, view}; };
  const Connections<int> connections(Resolver(
                                         [&] {
                                           return View<Instances>{{}, local};
                                         },
                                         nullptr, {.failover = {remote}}),
                                     open_port);
  const Instance near = *local->front();
  const std::weak_ptr<int> kept = *connections.get(near);
  CHECK(*connections.get(far) != kept.lock());
  CHECK(connections.size() == 2);
  local = fleet::without(local, 0);
  const std::weak_ptr<int> passing = *connections.get(near);
  CHECK(kept.expired());
  CHECK(passing.expired());
  CHECK(connections.size() == 1);
}

TEST_CASE("an open function that fails, throws or blocks harms only its own call", "[connections]") {
  const auto view = fleet::view(1);
  const Resolver::Source source = [&] { return View<Instances>{{}, view}; };
  std::atomic<int> opens = 0;
  std::promise<void> release;
  const Connections<int> connections(Resolver(source, nullptr, {.attempts = 1}),
                                     [&](const Instance&) -> Result<Port> {
                                       const int number = opens++;
                                       if (number == 0) return Status(Code::kUnavailable, "refused");
                                       if (number == 1) throw std::runtime_error("boom");
                                       if (number == 2) return Port();
                                       if (number == 3) release.get_future().wait();
                                       return std::make_shared<int>(number);
                                     });
  const auto call = [&] { return connections.call([](int& number) { return Result<int>(number); }); };
  CHECK(call().status().message() == "refused");
  CHECK(call().status().message() == "exception: boom");
  CHECK(call().status().message() == "Connections: open returned null");
  auto blocked = std::async(std::launch::async, call);
  while (opens < 4) std::this_thread::yield();
  CHECK(*call() == 4);
  release.set_value();
  CHECK(*blocked.get() == 4);
  CHECK(Connections<int>(Resolver(source), nullptr).get(*view->front()).status().code() ==
        Code::kInvalidArgument);
}

TEST_CASE("a change does not read the instances that both views share", "[connections]") {
  const auto shared = std::make_shared<Instance>(fleet::instance("shared"));
  const auto between = [&](const char* first, const char* last) {
    return std::make_shared<const Instances>(Instances{fleet::shared(fleet::instance(first)), shared, nullptr,
                                                       fleet::shared(fleet::instance(last))});
  };
  fleet::ViewPtr view = between("a", "a");
  const Connections<int> connections(Resolver([&] { return View<Instances>{.value = view}; }), open_port);
  const std::weak_ptr<int> kept = *connections.get(*shared), twice = *connections.get(*view->front());
  shared->port = 1;  // A table that read it would drop the connection.
  view = between("b", "a");
  CHECK(connections.size() == 2);
  view = between("b", "c");
  CHECK(connections.size() == 1);
  CHECK(!kept.expired());
  CHECK(twice.expired());
}

TEST_CASE("threads share connections while the view changes", "[connections]") {
  std::mutex mutex;
  fleet::ViewPtr view = fleet::view(8);
  const auto source = [&] {
    const std::lock_guard lock(mutex);
    return View<Instances>{{}, view};
  };
  const Connections<int> connections(Resolver(source, round_robin()), open_port);
  std::atomic<int> served = 0;
  std::vector<std::jthread> threads(4);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      for (std::size_t i = 0; i < 500; ++i) {
        served +=
            connections.call([](int& port) { return port == 80 ? Status() : invalid_argument("port"); }).ok()
                ? 1
                : 0;
        const std::lock_guard lock(mutex);
        view = fleet::view(1 + i % 8);
      }
    });
  }
  threads.clear();
  CHECK(served == 2000);
  view = nullptr;
  CHECK(connections.size() == 0);
}

}  // namespace
}  // namespace discovery
