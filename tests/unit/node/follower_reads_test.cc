// Default and consistent reads at a follower.

#include <optional>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

struct ReadingFleet : Fleet {
  explicit ReadingFleet(int servers = 3) : Fleet(11, servers) {
    world.run_for(30s);
    leader = await_leader();
    follower = (leader + 1) % size();
    REQUIRE(put(leader, "a", "first").ok());
  }

  /// Whether the follower answers from its own state: only then is the entry the one of a stale read.
  bool reads_locally(Consistency consistency = Consistency::kDefault) {
    const auto entry = [this](Consistency mode) {
      model::Read read;
      read.consistency = mode;
      const auto answer = wait_for(backend(follower).query(model::GetKey{"a"}, read));
      REQUIRE(answer.ok());
      CHECK((mode == Consistency::kStale || answer->meta.last_contact == Duration::zero()));
      return std::get<model::KvEntries>(answer->value()).at(0);
    };
    const model::KvEntryRef fresh = entry(consistency);
    return &*fresh == &*entry(Consistency::kStale);
  }

  std::size_t leader = 0, follower = 0;
};

TEST_CASE("A follower answers from its own state, with every committed write", "[node][follower-reads]") {
  ReadingFleet fleet(GENERATE(3, 5));
  fleet.world.set_link(fleet.machine(fleet.leader), fleet.machine(fleet.follower),
                       {.min_delay = 1ms, .max_delay = 8ms});
  for (int round = 0; round < 40; ++round) {
    const Consistency mode = round % 2 == 0 ? Consistency::kDefault : Consistency::kConsistent;
    // A read must not join a round that began before the write.
    Fleet::begin(fleet.backend(fleet.follower).query(model::GetKey{"a"}, {}));
    REQUIRE(fleet.put(fleet.leader, "a", std::to_string(round)).ok());
    CHECK(fleet.get(fleet.follower, "a", mode) == std::to_string(round));
    CHECK(fleet.reads_locally(mode));
  }
}

TEST_CASE("A follower that lags forwards reads until it has caught up", "[node][follower-reads]") {
  ReadingFleet fleet;
  REQUIRE(fleet.reads_locally());
  env::SimFiles& disk = fleet.machine(fleet.follower).sim_files();
  disk.set_faults({.capacity = 0});
  for (int i = 0; i < 40 && fleet.reads_locally(); ++i)  // the log has preallocated space
    REQUIRE(fleet.put(fleet.leader, "filler", std::string(500'000, 'x')).ok());
  for (int round = 0; round < 10; ++round) {
    REQUIRE(fleet.put(fleet.leader, "a", std::to_string(round)).ok());
    const Duration began = fleet.world.now();
    CHECK(fleet.get(fleet.follower, "a") == std::to_string(round));
    CHECK(fleet.world.now() - began < 50ms);
    CHECK_FALSE(fleet.reads_locally());
    fleet.world.run_for(300ms);
  }
  disk.set_faults({});
  CHECK(fleet.eventually([&] { return fleet.reads_locally(); }));
}

TEST_CASE("A follower and a leader in the minority answer no consistent read", "[node][follower-reads]") {
  ReadingFleet fleet(5);
  REQUIRE(fleet.reads_locally());
  fleet.isolate(fleet.leader);
  fleet.isolate(fleet.follower);
  fleet.join(fleet.leader, fleet.follower);
  CHECK_THAT(fleet.get(fleet.follower, "a", Consistency::kConsistent), Catch::Contains("No cluster leader"));
}

TEST_CASE("A follower that stops completes the reads that it holds", "[node][follower-reads]") {
  ReadingFleet fleet;
  fleet.isolate(fleet.follower);
  std::vector<Fleet::Waiting<model::Answer>> reads;
  for (int i = 0; i < 2; ++i) {
    reads.push_back(Fleet::begin(fleet.backend(fleet.follower).query(model::GetKey{"a"}, {})));
    fleet.world.run_for(1ms);
  }
  fleet.crash(fleet.follower);
  for (const auto& read : reads) CHECK(read->value().status().code() == Code::kCancelled);
}

TEST_CASE("A leader with unwritten entries reports no delay in contact", "[node][follower-reads]") {
  ReadingFleet fleet;
  model::KvOperation put;
  put.verb = model::Verb::kSet;
  put.key = "b";
  std::optional<Duration> contact;
  fleet.machine(fleet.leader).post([&] {
    Fleet::begin(fleet.backend(fleet.leader).apply(put, {}));
    fleet.backend(fleet.leader).query(model::GetKey{"a"}, {}).then([&](const Result<model::Answer>& answer) {
      contact = answer->meta.last_contact;
    });
  });
  fleet.world.run_for(1s);
  CHECK(contact == Duration::zero());
}

TEST_CASE("A restarted server serves stale reads only after it has caught up", "[node][follower-reads]") {
  ReadingFleet fleet;
  const auto stale = [&] { return fleet.get(fleet.follower, "a", Consistency::kStale); };
  fleet.world.run_for(1s);
  fleet.crash(fleet.follower);
  const bool isolated = GENERATE(false, true);
  if (isolated) fleet.isolate(fleet.follower);
  fleet.restart(fleet.follower);
  if (isolated) {
    CHECK_THAT(stale(), Catch::Contains("No cluster leader"));
    fleet.isolate(fleet.follower, false);
    REQUIRE(fleet.eventually([&] { return !stale().starts_with("No cluster leader"); }));
  }
  CHECK(stale() == "first");

  fleet.world.run_for(10s);
  fleet.isolate(fleet.follower);
  fleet.world.run_for(30s);
  CHECK(stale() == "first");
}

}  // namespace
}  // namespace discovery::node
