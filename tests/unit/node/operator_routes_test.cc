// Operator requests at agents other than the leader.

#include <cstddef>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/node/serving/local_request.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

struct OperatedFleet : Fleet {
  explicit OperatedFleet(Adjust adjust = {}) : Fleet(1, 3, std::move(adjust)) {
    world.run_for(20s);
    leader = await_leader();
    follower = (leader + 1) % 3;
  }

  int status_of(std::size_t at, const std::string& method, const std::string& url) {
    return *wait_for(Async<int>::pending([&](Async<int>::Callback done) {
      http1::Request request{.method = method, .target = url};
      request_locally(machine(at), agent(at).http_api(), request, 1U << 20, {},
                      [this, done = std::move(done)](const http1::Response& response) mutable {
                        body = response.body.view();
                        done(response.status);
                      });
    }));
  }

  const std::size_t client = add("c1");
  std::size_t leader = 0, follower = 0;
  std::string body;  ///< of the last response
};

TEST_CASE_METHOD(OperatedFleet, "Operator requests at a follower outlast a dead leader", "[node][operator]") {
  const std::string dead = agent(leader).facts().node_id;
  crash(leader);
  model::AgentControl& control = agent(follower).control();
  SECTION("the replication status") { CHECK(wait_for(control.replication({})).ok()); }
  SECTION("the autopilot state") { CHECK(wait_for(control.cluster({}, Consistency::kStale)).ok()); }
  SECTION("removing the dead server") { CHECK(wait_for(control.remove_server(dead, {}, {})).ok()); }
}

TEST_CASE_METHOD(OperatedFleet, "A consistent read of the Raft configuration needs a quorum",
                 "[node][operator]") {
  const std::string url = "/v1/operator/raft/configuration";
  for (const std::size_t at : {leader, follower, client})
    CHECK(status_of(at, "GET", url + "?consistent") == 200);
  const std::size_t isolated = GENERATE(true, false) ? leader : follower;
  isolate(isolated);
  CHECK(status_of(isolated, "GET", url + "?consistent") == 500);
  CHECK(status_of(isolated, "GET", url) == 200);
}

TEST_CASE_METHOD(OperatedFleet, "A client answers a leadership transfer in another datacenter with 400",
                 "[node][operator]") {
  CHECK(status_of(client, "POST", "/v1/operator/raft/transfer-leader?dc=dc2") == 400);
  CHECK(status_of(client, "POST", "/v1/operator/raft/transfer-leader?id=nope") == 500);  // as in Consul
}

TEST_CASE_METHOD(OperatedFleet, "A consistent read of the Raft configuration bypasses a lagging server",
                 "[node][operator]") {
  const std::string url = "/v1/operator/raft/configuration";
  for (const std::size_t other : {leader, (leader + 2) % 3}) part(client, other);
  world.run_for(1min);
  machine(follower).sim_files().set_faults({.capacity = 0});
  for (int i = 0; i < 2; ++i) REQUIRE(put(leader, "large", std::string(500'000, 'x')).ok());
  const std::string added =
      agent(add("s4", [](agent::Config& config) { config.server = true; })).facts().node_id;
  part(client, size() - 1);
  const auto lists_added = [&](std::size_t at, const std::string& mode) {
    return status_of(at, "GET", url + mode) == 200 && body.find(added) != std::string::npos;
  };
  REQUIRE(eventually([&] { return lists_added(leader, "?consistent"); }));
  for (const std::size_t at : {follower, client}) {
    REQUIRE(eventually([&] { return status_of(at, "GET", url + "?consistent") == 200; }));
    CHECK_THAT(body, Catch::Contains(added) && Catch::Contains(R"("ProtocolVersion":"3")"));
    CHECK_FALSE(lists_added(at, "?stale"));
  }
}

TEST_CASE("The doctor names a full disk as the cause of a failed backup", "[node][operator]") {
  OperatedFleet fleet([](agent::Config& config) {
    if (config.server) config.snapshot_dir = "/backups";
    config.snapshot_interval = 1min;
  });
  const std::size_t at = fleet.leader;  // it steps down, and cannot store its successor's term
  fleet.machine(at).sim_files().set_faults({.capacity = 0});
  for (int i = 0; i < 2; ++i) (void)fleet.put(fleet.leader, "large", std::string(500'000, 'x'));
  fleet.world.run_for(5min);
  fleet.status_of(at, "GET", "/v1/operator/doctor");
  CHECK_THAT(fleet.body, Catch::Contains("entries: its disk is full") && !Catch::Contains("no leader"));
}

}  // namespace
}  // namespace discovery::node
