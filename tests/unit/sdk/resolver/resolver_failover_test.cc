#include <array>
#include <set>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/resolver.h>
#include <discovery/testing/simulation.h>

#include "tests/unit/foundation/balance/fleet.h"

namespace discovery {
namespace {

/// Three datacenters, whose instances have the same nodes and IDs. The address is the datacenter's number.
struct FailoverSites {
  struct StoppedClock final : Clock {
    Duration monotonic() override { return now; }
    std::chrono::system_clock::time_point wall() override { return {}; }
    Duration now = std::chrono::seconds(1);
  };

  static Resolver::Source site(int number, int size, Health health = Health::kPassing) {
    std::vector<Instance> instances;
    for (int i = 0; i < size; ++i)
      instances.emplace_back(fleet::instance(std::to_string(i), 1, health)).address = std::to_string(number);
    return [view = fleet::view(instances)] { return View<Instances>{{}, view}; };
  }
  Resolver make(std::array<int, 3> sizes, ResolverOptions options = {}) const {
    options.clock = clock;
    options.failover = {site(2, sizes[1]), site(3, sizes[2])};
    return Resolver(site(1, sizes[0]), nullptr, options);
  }
  /// The datacenters that one call tries, and "!" if it fails.
  std::string route(Resolver& resolver) const {
    std::string tried;
    const Status status = resolver.call([&](const Instance& at) {
      tried += at.address;
      return down.contains(at.address) ? Status(Code::kUnavailable, "down") : Status();
    });
    return status.ok() ? tried : tried + "!";
  }

  std::shared_ptr<StoppedClock> clock = std::make_shared<StoppedClock>();
  std::set<std::string> down{"1"};
};

TEST_CASE_METHOD(FailoverSites, "a call reaches a further datacenter within its attempts", "[resolver]") {
  const auto first_route = [&](std::array<int, 3> sizes, const ResolverOptions& options = {}) {
    Resolver resolver = make(sizes, options);
    return route(resolver);
  };
  CHECK(first_route({0, 1, 1}) == "2");
  CHECK(first_route({1, 1, 1}) == "12");
  CHECK(first_route({9, 0, 1}) == "113");
  CHECK(first_route({1, 0, 0}) == "111!");
  CHECK(first_route({0, 0, 0}) == "!");
  const ResolverOptions no_budget{.retry_ratio = 0, .min_retries_per_second = 0};
  CHECK(first_route({9, 1, 1}, no_budget) == "12");
  CHECK(first_route({9, 0, 0}, no_budget) == "1!");
  down = {"1", "2"};
  CHECK(first_route({1, 1, 1}) == "123");
  down.clear();
  CHECK(first_route({1, 1, 1}) == "1");
  Resolver critical(site(1, 3, Health::kCritical), nullptr, {.failover = {site(2, 1)}});
  CHECK(route(critical) == "2");
}

TEST_CASE_METHOD(FailoverSites, "a failing datacenter is skipped until a probe succeeds", "[resolver]") {
  Resolver resolver = make({1, 1, 1});
  for (int i = 0; i < 100; ++i) REQUIRE(route(resolver) == (i < 5 ? "12" : "2"));
  CHECK(resolver.stats().failovers == 100);
  CHECK((*resolver.pick())->address == "2");
  clock->now += std::chrono::seconds(1);
  CHECK(route(resolver) == "12");
  down.clear();
  CHECK(route(resolver) == "2");
  clock->now += std::chrono::seconds(1);
  CHECK(route(resolver) == "1");
  CHECK(route(resolver) == "1");
}

TEST_CASE_METHOD(FailoverSites, "stopping an asynchronous call stops its attempt and its retries",
                 "[resolver]") {
  Resolver resolver = make({3, 1, 1});
  std::stop_source attempt;
  Async<int>::Callback complete;
  auto call = resolver.call_async([&](const Instance&) {
    return Async<int>::stoppable([&](Async<int>::Callback done) { complete = std::move(done); }, attempt);
  });
  const std::stop_callback on_stop(
      attempt.get_token(), [&] { std::exchange(complete, nullptr)(Status(Code::kUnavailable, "aborted")); });
  std::stop_source stop = call.stop_source();
  Status status;
  call.then([&](const Result<int>& result) { status = result.status(); });
  stop.request_stop();
  CHECK(status.message() == "aborted");
  CHECK(resolver.stats().retries == 0);
}

TEST_CASE("stopping an asynchronous call ends its wait for the first view", "[resolver]") {
  testing::Simulation world;
  auto server = world.start({.http_listen = "0.0.0.0:8500"}, "one");
  auto agent = world.start({.mode = Mode::kRemote, .remote_urls = {"http://one:8500"}}, "two");
  REQUIRE((server.ok() && agent.ok()));
  world.cut("one", "two");
  Resolver resolver((*agent)->registry().watch("web"));
  auto call = resolver.call_async([](const Instance&) { return Async<int>(1); });
  std::stop_source stop = call.stop_source();
  std::vector<Code> results;
  call.then([&](const Result<int>& result) { results.push_back(result.status().code()); });
  stop.request_stop();
  world.run_for(std::chrono::milliseconds(1));
  CHECK(results == std::vector{Code::kCancelled});
  world.mend("one", "two");
  world.run_for(std::chrono::minutes(1));
  CHECK(results.size() == 1);
}

}  // namespace
}  // namespace discovery
