// Locks whose holder also watches their keys. The two share one watch, which may lag behind the acquisition.

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/fleet_host.h"

namespace discovery::api {
namespace {

TEST_CASE("a lagging watch does not cost the holder its lock", "[lock]") {
  node::Fleet fleet(1, 1);
  const std::string mode = GENERATE("remote", "client", "server");
  const bool semaphore = GENERATE(false, true);
  CAPTURE(mode, semaphore);
  fleet.await_leader();
  const auto host = host_in(fleet, mode);
  fleet.world.run_for(30s);
  fleet.world.set_link({.min_delay = 0ms, .max_delay = 20ms});
  const Session session = value_of(fleet, host->open_session());
  for (int round = 0; round < 60; ++round) {
    const std::string key = "lock" + std::to_string(round);
    const auto of_lock = LeaderElection::observe(host->kv(), key);
    const auto of_semaphore = host->kv().watch(key + "/");
    value_of(fleet, of_lock.first());
    value_of(fleet, of_semaphore.first());
    const Held held =
        value_of(fleet, semaphore ? Semaphore(session, key, 1).acquire() : Lock(session, key).acquire());
    fleet.world.run_for(1s);
    REQUIRE(held.alive());
    value_of(fleet, host->kv().erase(semaphore ? key + "/.lock" : key));
    REQUIRE(fleet.eventually([&] { return !held.alive(); }, 5s));
  }
}

TEST_CASE("restoring a snapshot from before the acquisition ends a lock", "[lock]") {
  node::Fleet fleet(1, 1);
  const std::string mode = GENERATE("remote", "client", "server");
  CAPTURE(mode);
  fleet.await_leader();
  const auto host = host_in(fleet, mode);
  fleet.world.run_for(30s);
  const Session session = value_of(fleet, host->open_session());
  const auto saved = value_of(fleet, fleet.agent(0).control().save_state({}, false));
  const Held held = value_of(fleet, Lock(session, "lock").acquire());
  fleet.world.run_for(1s);
  value_of(fleet, fleet.agent(0).control().restore_state({saved.archive}, {}));
  CHECK(fleet.eventually([&] { return !held.alive(); }, 5s));
}

}  // namespace
}  // namespace discovery::api
