// A shared dependency fails most checks of a service, in a simulated cluster.

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/resolver.h>

#include "tests/unit/sdk/api/secure_cluster.h"

namespace discovery::testing {
namespace {

using namespace std::chrono_literals;

constexpr int kFleetSize = 50;
constexpr int kFleetCalls = 1'000;
constexpr double kFleetThreshold = 0.5;

/// The calls that the busiest instance gets, relative to an even share of all instances.
double peak_load(Resolver& resolver) {
  std::map<std::string, int> calls;
  int peak = 0;
  for (int i = 0; i < kFleetCalls; ++i) {
    auto lease = resolver.pick();
    REQUIRE(lease.has_value());
    peak = std::max(peak, ++calls[(*lease)->id]);
    lease->done(true);
  }
  return static_cast<double>(peak) * kFleetSize / kFleetCalls;
}

TEST_CASE("protection bounds the load when 90% of a service's checks fail", "[protection]") {
  const bool protects = GENERATE(true, false);
  CAPTURE(protects);
  bool database_up = true;
  SecureCluster cluster;
  const auto provider = cluster.start(cluster.options(Mode::kClient, SecureCluster::kRoot), "provider");
  const auto caller = cluster.start(cluster.options(Mode::kClient, SecureCluster::kRoot), "caller");
  cluster.await_ready(*provider);
  cluster.await_ready(*caller);
  std::vector<ServiceSpec> specs(kFleetSize, {.name = "web"});
  for (std::size_t i = 0; i < specs.size(); ++i) {
    specs[i].id = "web" + std::to_string(i);
    specs[i].checks = {{.probe = CallCheck{[&database_up, i] { return database_up || i % 10 == 0; }, 5s}}};
  }
  const auto registrations = cluster.await(provider->registry().add_all(specs));
  Resolver resolver(caller->registry().watch("web"), round_robin());
  cluster.world.run_for(15s);
  if (protects) cluster.await(caller->registry().enable_protection({"web", kFleetThreshold, 2min}));
  CHECK(peak_load(resolver) == 1);

  database_up = false;
  double worst = 0;
  for (int second = 0; second < 110; ++second) {
    if (second == 20) {
      auto members = caller->watch_cluster();
      const std::string leader = cluster.await(members.first()).value->leader;
      cluster.world.crash(std::move(cluster.servers.at(std::stoul(leader.substr(1)))));
    }
    cluster.world.run_for(1s);
    worst = std::max(worst, peak_load(resolver));
  }
  CHECK(worst == (protects ? 1 / kFleetThreshold : 10));
  CHECK(cluster.await(caller->registry().checks("web", {.filter = "Status == critical"})).value->size() ==
        45);

  cluster.world.run_for(20s);  // the new leader keeps the original deadline
  CHECK(peak_load(resolver) == 10);
  database_up = true;
  cluster.world.run_for(15s);
  CHECK(peak_load(resolver) == 1);
}

}  // namespace
}  // namespace discovery::testing
