#include "lib/sdk/backends/driver/instance_table.h"

#include <map>
#include <random>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::backends {
namespace {

using namespace std::chrono_literals;

struct TableWorld {
  explicit TableWorld(ServiceQuery query = {})
      : table(host, std::move(query),
              [this](const Result<Snapshot<Instances>>& snapshot) { emitted.push_back(snapshot); }) {}

  const Instances& commit() {
    table.commit(++index);
    world.run_for(2ms);
    return *emitted.back()->value;
  }

  env::Simulation world{1};
  AgentOptions options;
  std::vector<Status> bad_records;
  Host host{world.add_env("one"), options, nullptr,
            [this](const Status& record) { bad_records.push_back(record); }};
  std::vector<Result<Snapshot<Instances>>> emitted;
  Index index = 0;
  InstanceTable table;
};

InstancePtr instance_with(std::uint64_t id, Health health = Health::kPassing, std::uint16_t port = 80) {
  return std::make_shared<const Instance>(Instance{.id = std::to_string(id), .port = port, .health = health});
}

TEST_CASE("an instance table equals a recomputation after any changes") {
  const unsigned seed = GENERATE(range(0U, 20U));
  CAPTURE(seed);
  std::mt19937_64 random(seed);
  const bool passing_only = seed % 2 == 0;
  TableWorld it({.passing_only = passing_only});
  std::map<std::string, Instances> records;
  for (int round = 0; round < 60; ++round) {
    const bool lists = random() % 8 == 0;
    if (lists) {
      it.table.begin_listing();
      std::erase_if(records, [&](const auto&) { return random() % 4 == 0; });
      for (const auto& [key, instances] : records) it.table.set(key, instances);
    }
    for (std::uint64_t edits = random() % (round % 10 == 0 ? 200 : 4); edits > 0; --edits) {
      const std::string key = std::to_string(random() % 30);
      Instances instances;
      for (std::uint64_t count = random() % 6; count > 0; --count)
        instances.push_back(instance_with(random() % 60, static_cast<Health>(random() % 3),
                                          static_cast<std::uint16_t>(random() % 2)));
      records[key] = instances;
      it.table.set(key, instances);
      if (random() % 5 != 0) continue;
      records.erase(key);
      it.table.erase(key);
    }

    std::map<std::string, Instances> by_id;
    for (const auto& [key, instances] : records) {
      for (const InstancePtr& instance : instances) by_id[instance->id].push_back(instance);
    }
    std::vector<Instance> expected, shown;
    for (const auto& [id, duplicates] : by_id) {
      const InstancePtr best = InstanceTable::healthiest(duplicates);
      if (!passing_only || best->health == Health::kPassing) expected.push_back(*best);
    }
    const Instances& view = it.commit();
    for (const InstancePtr& instance : view) shown.push_back(*instance);
    REQUIRE(shown == expected);
  }
}

TEST_CASE("a listing that changes nothing gives the same list, and one change shares the other objects") {
  TableWorld it;
  const auto list = [&](std::uint16_t first_port) -> const Instances& {
    it.table.begin_listing();
    for (std::uint64_t id = 0; id < 1000; ++id)
      it.table.set(std::to_string(id), {instance_with(id, Health::kPassing, id == 0 ? first_port : 80)});
    return it.commit();
  };
  const Instances& first = list(1);
  CHECK(&list(1) == &first);
  const Instances& changed = list(2);
  CHECK(changed.front()->port == 2);
  CHECK(first.front()->port == 1);
  CHECK(std::equal(first.begin() + 1, first.end(), changed.begin() + 1, changed.end()));
}

TEST_CASE("a paced snapshot is never emitted after an error, or in the middle of a listing") {
  TableWorld it;
  it.table.set("a", {instance_with(1)});
  it.table.commit(1);
  it.table.set("b", {instance_with(2)});
  it.table.commit(2);
  REQUIRE(it.emitted.size() == 1);
  const bool fails = GENERATE(false, true);
  fails ? it.table.fail({Code::kUnavailable, "down"}) : it.table.begin_listing();
  it.table.set("c", {instance_with(3)});
  it.world.run_for(1s);
  REQUIRE(it.emitted.size() == (fails ? 3 : 2));
  CHECK(it.emitted[1]->value->size() == 2);
  CHECK(it.emitted.back().ok() != fails);
}

TEST_CASE("a bad record is reported once, and is the result only while there is no good one") {
  TableWorld it;
  for (int i = 0; i < 2; ++i) it.table.set("bad", {}, invalid_argument("bad"));
  it.commit();
  CHECK(it.emitted.back()->bad_record == invalid_argument("bad"));
  it.table.set("good", {instance_with(1)});
  it.commit();
  CHECK(it.emitted.back()->bad_record.ok());
  CHECK(it.bad_records.size() == 1);
}

}  // namespace
}  // namespace discovery::backends
