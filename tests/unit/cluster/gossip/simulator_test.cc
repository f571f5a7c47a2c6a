#include "tests/unit/cluster/gossip/simulator.h"

#include <catch2/catch.hpp>

namespace discovery::gossip {
namespace {

using namespace std::chrono_literals;

/// About as long as what Consul's servers say of themselves.
constexpr std::size_t kServerTags = 300;

/// A pool of plain SWIM members that have known each other for long.
struct SwimPool {
  explicit SwimPool(std::size_t members, std::uint64_t seed, std::size_t meta_size = 0)
      : simulator(seed), meta(meta_size, 't') {
    for (std::size_t i = 0; i < members; ++i) add();
    simulator.introduce_all();
    simulator.on_event = [this](std::size_t by, const SwimEvent& event) {
      if (const auto* gone = std::get_if<NodeGone>(&event)) deaths.emplace_back(by, gone->node.name.str());
    };
  }
  std::size_t add() {
    return simulator.add([this](const Address& address, std::uint64_t seed) { return make(address, seed); });
  }
  std::unique_ptr<Swim> make(const Address& address, std::uint64_t seed) {
    SwimOptions options;
    options.name = "m" + std::to_string(simulator.number(address));
    options.address = address;
    options.meta = meta;
    return std::make_unique<Swim>(options, seed, simulator.now());
  }

  /// All start within a few seconds, and join the first.
  void join_at_once(std::size_t members) {
    while (simulator.size() < members) {
      simulator.with(add(), [&](Swim& member) { member.join(simulator.address(0)); });
      simulator.run_for(10ms);
    }
  }

  Simulator<Swim> simulator;
  const std::string meta;
  std::vector<std::pair<std::size_t, std::string>> deaths;  // who says it of whom
};

TEST_CASE("All know soon who is dead, and nobody else is called so", "[gossip][simulator]") {
  const auto [members, limit] = GENERATE(table<std::size_t, Duration>({{3, 12s}, {20, 10s}, {200, 17s}}));
  SwimPool pool(members, GENERATE(1U, 2U, 3U));
  pool.simulator.run_for(10s);
  pool.simulator.kill(1);
  CHECK(pool.simulator.run_until([&, dead = members - 1] { return pool.deaths.size() == dead; }, limit));
  pool.simulator.run_for(60s);
  CHECK(pool.deaths.size() == members - 1);
  CHECK(std::all_of(pool.deaths.begin(), pool.deaths.end(),
                    [](const auto& death) { return death.second == "m1"; }));
}

TEST_CASE("The last two of a pool do not wait for the word of the dead", "[gossip][simulator]") {
  SwimPool pool(5, 4);
  for (std::size_t dead = 2; dead < 5; ++dead) pool.simulator.kill(dead);
  CHECK(pool.simulator.run_until([&] { return pool.deaths.size() == 6; }, 40s));
  pool.simulator.run_for(20s);  // until they think well of themselves again
  pool.simulator.kill(1);
  CHECK(pool.simulator.run_until([&] { return pool.deaths.size() == 7; }, 8s));
}

TEST_CASE("Neither slow members nor a bad network make healthy ones dead", "[gossip][simulator]") {
  SwimPool pool(100, 5);
  pool.simulator.network.loss = GENERATE(0.0, 0.05);
  for (int second = 0; second < 300; ++second) {
    if (second % 7 == 0) pool.simulator.pause(0, 5s);
    pool.simulator.run_for(1s);
  }
  for (const auto& [by, whom] : pool.deaths) {
    INFO(by << " says it of " << whom);
    CHECK((by == 0 || whom == "m0"));
  }
  pool.simulator.network.loss = 0;
  CHECK(pool.simulator.run_until([&] { return pool.simulator.agreed(); }, 3min));
}

TEST_CASE("Many that start at once find each other by one address", "[gossip][simulator]") {
  constexpr std::size_t kMembers = 300;
  SwimPool pool(1, 6, kServerTags);
  pool.join_at_once(kMembers);
  const auto complete = [&] {
    for (std::size_t i = 0; i < kMembers; ++i)
      if (pool.simulator.member(i).nodes().size() != kMembers) return false;
    return pool.simulator.agreed();
  };
  CHECK(pool.simulator.run_until(complete, 10s));
  CHECK(pool.deaths.empty());
}

TEST_CASE("Whom hundreds join at once may be slow, and is not called dead", "[gossip][simulator][long]") {
  SwimPool pool(1, GENERATE(2U, 3U, 4U), kServerTags);
  pool.join_at_once(300);
  pool.simulator.pause(0, 8s);
  pool.simulator.run_for(1min);
  CHECK(pool.simulator.member(0).find("m0")->incarnation > 1);  // it had to refute
  CHECK(pool.deaths.empty());
}

TEST_CASE("A pool comes to rest under churn", "[gossip][simulator]") {
  SwimPool pool(60, 7);
  pool.simulator.network.loss = 0.02;
  for (int second = 0; second < 200; ++second) {
    const std::size_t chosen = 1 + pool.simulator.draw().below(59);
    if (second % 4 == 0 && pool.simulator.running(chosen)) {
      pool.simulator.kill(chosen);
    } else if (!pool.simulator.running(chosen)) {
      pool.simulator.start(
          chosen, [&](const Address& address, std::uint64_t seed) { return pool.make(address, seed); });
      pool.simulator.with(chosen, [&](Swim& member) { member.join(pool.simulator.address(0)); });
    }
    pool.simulator.run_for(1s);
  }
  CHECK(pool.simulator.run_until([&] { return pool.simulator.agreed(); }, 10min));
  for (std::size_t i = 0; i < 60; ++i) {
    const Node* node = pool.simulator.member(0).find("m" + std::to_string(i));
    INFO(i);
    CHECK((node != nullptr && !node->gone()) == pool.simulator.running(i));
  }
}

TEST_CASE("The load on a member does not grow with its pool", "[gossip][simulator]") {
  const auto rate = [](std::size_t members) {
    SwimPool pool(members, 8);
    pool.simulator.run_for(30s);  // what was new at the beginning
    const std::uint64_t before = pool.simulator.traffic().bytes;
    pool.simulator.run_for(60s);
    return static_cast<double>(pool.simulator.traffic().bytes - before) / 60 / static_cast<double>(members);
  };
  const double few = rate(10), many = rate(300);
  CHECK(many < 1.2 * few);
  CHECK(many < 200);  // bytes a second
}

TEST_CASE("The same seed gives the same run", "[gossip][simulator]") {
  const auto run = [](std::uint64_t seed) {
    SwimPool pool(30, seed);
    pool.simulator.network.loss = 0.1;
    pool.simulator.run_for(10s);
    pool.simulator.kill(3);
    pool.simulator.run_for(60s);
    return std::pair(pool.simulator.steps(), pool.simulator.traffic().bytes);
  };
  CHECK(run(1) == run(1));
  CHECK(run(1) != run(2));
}

}  // namespace
}  // namespace discovery::gossip
