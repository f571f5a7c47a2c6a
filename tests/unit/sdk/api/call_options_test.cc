// Cancellation and datacenters, for operations that take several steps.

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/fleet_host.h"

namespace discovery::api {
namespace {

/// Starts an operation, cancels it a second later, and returns its code.
template <class T>
Code cancel_midway(node::Fleet& fleet, Async<T> operation) {
  std::stop_source stop = operation.stop_source();
  const auto result = node::Fleet::begin(std::move(operation));
  fleet.world.run_for(1s);
  REQUIRE_FALSE(result->has_value());
  stop.request_stop();
  fleet.world.run_for(1ms);
  REQUIRE(result->has_value());
  return (*result)->status().code();
}

TEST_CASE("cancelled waits hold no lock and lose no update", "[call]") {
  node::Fleet fleet(1);
  const auto host = host_in(fleet, GENERATE(as<std::string>(), "embedded", "client", "remote"));
  fleet.world.run_for(20s);
  Lock one(value_of(fleet, host->open_session()), "lock"), two(value_of(fleet, host->open_session()), "lock");
  Held held = value_of(fleet, one.acquire());
  CHECK(cancel_midway(fleet, two.acquire()) == Code::kCancelled);
  value_of(fleet, held.release());
  fleet.world.run_for(5s);
  CHECK(code_of(fleet, one.try_acquire()) == "ok");

  value_of(fleet, host->kv().put("config/first", "1"));
  auto watch = host->kv().watch("config/");
  value_of(fleet, watch.next());
  CHECK(cancel_midway(fleet, watch.next()) == Code::kCancelled);
  value_of(fleet, host->kv().put("config/a", "b"));
  auto unstarted = watch.next();
  unstarted.stop_source().request_stop();
  const auto unstarted_code = code_of(fleet, std::move(unstarted));
  CHECK(unstarted_code == "cancelled");
  CHECK(value_of(fleet, watch.next()).changes().added.size() == 1);

  auto removal = value_of(fleet, host->registry().add({.name = "web"})).deregister();
  removal.stop_source().request_stop();
  const auto removal_code = code_of(fleet, std::move(removal));
  CHECK(removal_code == "cancelled");
  CHECK(fleet.eventually([&] { return value_of(fleet, host->registry().find("web")).value->empty(); }, 5s));
}

TEST_CASE("calls that wait for a server can be cancelled", "[call]") {
  node::Fleet fleet(1);
  fleet.await_leader();
  const auto host = host_in(fleet, "client");
  fleet.isolate(3);
  CHECK(cancel_midway(fleet, host->kv().watch("a").first()) == Code::kCancelled);
  CHECK(cancel_midway(fleet, host->registry().find("web")) == Code::kCancelled);
  CHECK(cancel_midway(fleet, host->registry().add({.name = "web"}, {.timeout = 1h})) ==
        Code::kUnknownOutcome);
  CHECK(cancel_midway(fleet, host->kv().put("a", "b")) == Code::kUnknownOutcome);
  fleet.isolate(3, false);
  fleet.world.run_for(30s);
  CHECK(fleet.get(3, "a") == "nothing");
  CHECK(fleet.find(3, "web").empty());
}

TEST_CASE("a session and its locks stay in their datacenter", "[call]") {
  node::Fleet fleet(1);
  const std::size_t far = fleet.add_datacenter("dc2");
  const auto host = host_in(fleet, GENERATE(as<std::string>(), "server", "client", "remote"));
  fleet.world.run_for(30s);
  CHECK(value_of(fleet, host->registry().datacenters()) == std::vector<std::string>{"dc1", "dc2"});
  Session session =
      value_of(fleet, host->open_session({.delete_keys = true, .node = "dc2"}, {.datacenter = "dc2"}));
  LeaderElection election(session, "leader", "me");
  CHECK(code_of(fleet, election.campaign({.datacenter = "dc1"})) == "invalid_argument");
  const Held held = value_of(fleet, election.campaign());
  Held permit = value_of(fleet, Semaphore(session, "permits", 1).acquire());
  fleet.world.run_for(1min);
  CHECK(held.alive());
  CHECK(value_of(fleet, election.leader().first()).value->has_value());
  CHECK(code_of(fleet, permit.release()) == "ok");
  CHECK(fleet.get(0, "leader") == "nothing");
  CHECK(fleet.get(far, "leader") == "me");
  value_of(fleet, session.close());
  CHECK(fleet.get(far, "leader") == "nothing");
}

}  // namespace
}  // namespace discovery::api
