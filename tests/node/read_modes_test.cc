// What a server may answer in each consistency mode after a pause, a restart or a loss of quorum.

#include <catch2/catch.hpp>

#include "lib/cluster/raft/snapshot.h"
#include "tests/node/fleet.h"

namespace discovery::node {
namespace {

struct ModesFleet : Fleet {
  explicit ModesFleet(std::uint64_t seed = 1, Adjust adjust = {}) : Fleet(seed, 3, std::move(adjust)) {
    leader = await_leader();
    follower = (leader + 1) % 3;
    world.run_for(5s);
    REQUIRE(put(leader, "a", "old").ok());
    world.run_for(1s);
  }

  /// Starts `operation` at the paused leader, so that it runs first when the leader resumes.
  template <class T>
  Result<T> at_resumption(const std::function<void()>& meanwhile,
                          const std::function<Async<T>()>& operation) {
    auto result = std::make_shared<std::optional<Result<T>>>();
    world.pause(machine(leader), 4s);
    machine(leader).post([&operation, result] {
      operation().then([result](Result<T> value) { result->emplace(std::move(value)); });
    });
    world.run_for(2s);
    meanwhile();
    REQUIRE(machine(leader).paused());
    REQUIRE(world.run_until([&] { return result->has_value(); }, 1min));
    return **result;
  }
  bool has_text(const Result<model::SavedState>& saved, std::string_view text) {
    REQUIRE(saved.ok());
    return raft::read_archive(saved->archive)->state.find(text) != std::string::npos;
  }

  std::size_t leader = 0, follower = 0;
};

TEST_CASE_METHOD(ModesFleet, "A deposed leader's backup has its successor's writes", "[node][read-modes]") {
  const auto saved =
      at_resumption<model::SavedState>([&] { REQUIRE(put(follower, "marker", "1").ok()); },
                                       [&] { return agent(leader).control().save_state({}, false); });
  CHECK(has_text(saved, "marker"));
}

TEST_CASE_METHOD(ModesFleet, "A deposed leader renews no session that its successor ended",
                 "[node][read-modes]") {
  model::SessionCommand command;
  command.session.node = machine(follower).name();
  command.session.ttl = "30s";
  command.session.id = wait_for(backend(leader).apply(command, {}))->id;
  command.verb = model::SessionVerb::kDestroy;
  const auto renewed = at_resumption<model::SessionPtr>(
      [&] { REQUIRE(wait_for(backend(follower).apply(command, {})).ok()); },
      [&] { return backend(leader).renew_session(command.session.id.str(), {}); });
  CHECK(renewed.status().code() == Code::kNotFound);
}

TEST_CASE("A lease does not outlast the promise of followers with shorter timeouts", "[node][read-modes]") {
  ModesFleet fleet(1,
                   [](agent::Config& config) { config.raft_multiplier = config.node_name == "s1" ? 10 : 1; });
  if (fleet.leader != 0)
    REQUIRE(
        fleet
            .wait_for(
                fleet.agent(fleet.leader).control().transfer_leadership(fleet.agent(0).facts().node_id, {}))
            .ok());
  fleet.world.run_for(2s);
  REQUIRE(fleet.await_leader() == 0);
  fleet.isolate(0);
  fleet.world.run_for(2s);
  REQUIRE(fleet.put(1, "a", "new").ok());
  REQUIRE(fleet.leader_of(0) == 0);
  CHECK(fleet.get(0, "a") != "old");
}

TEST_CASE_METHOD(ModesFleet, "A restarted server without a leader refuses stale reads and backups at once",
                 "[node][read-modes]") {
  for (std::size_t at = 0; at < 3; ++at) crash(at);
  restart(follower);
  const Duration started = world.now();
  CHECK_FALSE(wait_for(agent(follower).control().save_state({}, true)).ok());
  CHECK_THAT(get(follower, "a", Consistency::kStale), Catch::Contains("No cluster leader"));
  CHECK(world.now() - started < 3s);
  const Duration asked = world.now();
  CHECK_THAT(get(follower, "a", Consistency::kStale), Catch::Contains("has not caught up"));
  CHECK_THAT(wait_for(agent(follower).control().save_state({}, true)).status().message(),
             Catch::Contains("has not caught up"));
  CHECK(world.now() - asked < 10ms);
  restart(leader);
  (void)await_leader();
  world.run_for(100ms);
  CHECK(has_text(wait_for(agent(follower).control().save_state({}, true)), "old"));
}

TEST_CASE_METHOD(ModesFleet, "Writes wait for a restore, and learn why if it takes too long",
                 "[node][read-modes]") {
  const std::string archive = wait_for(agent(leader).control().save_state({}, false))->archive;
  REQUIRE(put(leader, "a", "new").ok());
  const auto fail_staging = [&](double chance) {
    for (const std::size_t at : {follower, (leader + 2) % 3})
      machine(at).sim_files().set_faults({.fail_write = chance, .only = ".staged"});
  };
  fail_staging(1);
  const auto restored = begin(agent(leader).control().restore_state({archive}, {}));
  world.run_for(1s);
  for (const std::size_t at : {leader, follower}) {
    CHECK(get(at, "a") == "new");
    const Status refused = put(at, "b", "refused").status();
    CHECK(refused.code() == Code::kUnavailable);
    CHECK_THAT(refused.message(), Catch::Contains("a snapshot is being restored"));
  }
  fail_staging(0);
  CHECK(put(follower, "b", "held").ok());
  CHECK(restored->value().ok());
  CHECK(get(follower, "a") == "old");
  CHECK(get(follower, "b") == "held");
}

}  // namespace
}  // namespace discovery::node
