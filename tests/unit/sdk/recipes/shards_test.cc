#include <algorithm>
#include <map>
#include <random>
#include <set>

#include <discovery/balance.h>
#include <discovery/shards.h>

#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

TEST_CASE("owner_of agrees with a long-lived consistent hash, in any order of instances") {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): reproducible
  const BalancerPtr balancer = consistent_hash({.load_percent = 0});
  for (int round = 0; round < 50; ++round) {
    Instances instances;
    for (int i = 0; i < 8; ++i) {
      if (random() % 3 == 0) continue;
      instances.push_back(
          std::make_shared<const Instance>(Instance{.node = "n",
                                                    .id = std::to_string(i),
                                                    .health = static_cast<Health>(random() % 4),
                                                    .weight = static_cast<std::uint32_t>(random() % 5)}));
    }
    const auto view = std::make_shared<const Instances>(instances);
    std::shuffle(instances.begin(), instances.end(), random);
    for (int i = 0; i < 20; ++i) {
      const std::string key = "key" + std::to_string(random());
      const std::optional<Pick> pick = balancer->pick(view, {.hash = hash_of(key)});
      CHECK(owner_of(instances, key).get() == (pick ? pick->instance : nullptr));
    }
  }
  CHECK(owner_of({}, "key") == nullptr);
}

TEST_CASE("workers divide the shards and learn what they gain and lose") {
  constexpr std::uint32_t kCount = 64;
  World world;
  const auto agent = value_of(world.start());
  Registry registry = agent->registry();
  struct Worker {
    std::optional<Registration> registration;
    std::optional<Watch<Shards>> watch;
    std::set<std::uint32_t> running;
    std::size_t gained = 0, lost = 0;
  };
  std::map<std::string, Worker> workers;
  const auto join = [&](const std::string& id) {
    Worker& worker = workers[id];
    worker.registration = value_of(world.wait(registry.add({.name = "worker", .id = id})));
    worker.watch = watch_shards(registry, {.service = "worker", .count = kCount, .id = id});
    worker.watch->on_change([&worker](const Result<Update<Shards>>& update) {
      if (!update.ok()) return;
      const Changes<std::uint32_t> changes = update->changes();
      for (const std::uint32_t shard : changes.added)
        worker.gained += worker.running.insert(shard).second ? 1U : 0U;
      for (const std::uint32_t shard : changes.removed) worker.lost += worker.running.erase(shard);
    });
  };
  const auto settle = [&] {
    for (auto& [id, worker] : workers) worker.gained = worker.lost = 0;
    world.run_for(1s);
    const auto view = value_of(world.wait(registry.find("worker")));
    for (std::uint32_t shard = 0; shard < kCount; ++shard) {
      const std::string owner = owner_of(*view.value, std::to_string(shard))->id;
      for (auto& [id, worker] : workers) {
        CHECK(worker.running.contains(shard) == (id == owner));
        CHECK(worker.watch->latest().value->contains(shard) == (id == owner));
      }
    }
  };
  join("a");
  join("b");
  settle();
  join("c");
  settle();
  CHECK(workers["a"].gained + workers["b"].gained == 0);
  CHECK(workers["a"].lost + workers["b"].lost == workers["c"].running.size());
  workers["a"].registration.reset();
  settle();
  CHECK(workers["a"].running.empty());
  CHECK(workers["b"].lost + workers["c"].lost == 0);
}

TEST_CASE("workers with the same ID are told apart by their node, and keep their shards in an outage") {
  World world;
  const auto server = value_of(world.start({.http_listen = "0.0.0.0:8500"}, "server"));
  const auto app =
      value_of(world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "app"));
  auto own = watch_shards(app->registry(), {.service = "worker", .count = 100});
  auto other = watch_shards(app->registry(), {.service = "worker", .count = 100, .node = "far"});
  const Registration registration = value_of(world.wait(server->registry().add({.name = "worker"})));
  value_of(world.wait(
      server->registry().add_external({.node = {.name = "far", .address = "192.0.2.1"}, .name = "worker"})));
  world.run_for(1s);
  const Shards before = *own.latest().value;
  CHECK(before.numbers.size() > 20);
  CHECK(before.numbers.size() + other.latest().value->numbers.size() == 100);
  CHECK(diff(before, *other.latest().value).removed == before.numbers);
  world.cut("server", "app");
  world.run_for(1min);
  CHECK_FALSE(own.latest().meta.live);
  CHECK(*own.latest().value == before);
}

TEST_CASE("a worker's shards follow it to another agent") {
  World world;
  auto a = value_of(world.start({.http_listen = "0.0.0.0:8500"}, "a"));
  const auto b = value_of(world.start({.http_listen = "0.0.0.0:8500"}, "b"));
  const auto app = value_of(
      world.start({.mode = Mode::kRemote, .remote_urls = {"http://a:8500", "http://b:8500"}}, "app"));
  const Registration registration = value_of(world.wait(app->registry().add({.name = "worker"})));
  auto shards = watch_shards(app->registry(), {.service = "worker", .count = 10});
  world.run_for(1s);
  CHECK(shards.latest().value->numbers.size() == 10);
  a.reset();
  world.run_for(1min);
  CHECK(shards.latest().meta.live);
  CHECK(shards.latest().value->numbers.size() == 10);
}

TEST_CASE("a worker that may not read its agent's node is told") {
  World world;
  const auto server = value_of(world.start(
      {.http_listen = "0.0.0.0:8500", .acl = {.enabled = true, .initial_management_token = "root"}},
      "server"));
  const auto app =
      value_of(world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "app"));
  const auto unnamed = watch_shards(app->registry(), {.service = "worker", .count = 10});
  check_error(world.wait(unnamed.first()).status(), Code::kUnavailable, "agent:read");
  CHECK(
      world.wait(watch_shards(app->registry(), {.service = "worker", .count = 10, .node = "server"}).first())
          .ok());
}

TEST_CASE("invalid shard options are refused by name") {
  World world;
  const auto agent = value_of(world.start());
  const auto refusal = [&](ShardOptions options) {
    return world.wait(watch_shards(agent->registry(), std::move(options)).first()).status();
  };
  check_error(refusal({.count = 1}), Code::kInvalidArgument, "ShardOptions::service");
  check_error(refusal({.service = "s"}), Code::kInvalidArgument, "ShardOptions::count");
  check_error(refusal({.service = "s", .count = 65537}), Code::kInvalidArgument, "ShardOptions::count");
}

}  // namespace
}  // namespace discovery::recipes_test
