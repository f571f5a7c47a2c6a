// Servers inside the program, in the simulator.

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/lock.h>

#include "tests/unit/sdk/api/secure_cluster.h"

namespace discovery::testing {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a server says why it is not ready, and one server can be a cluster", "[server]") {
  Simulation world;
  const auto waiting = world.start({.mode = Mode::kServer, .data_dir = "/d", .bootstrap_expect = 3}, "a");
  const auto alone = world.start({.mode = Mode::kServer, .data_dir = "/d", .bootstrap_expect = 1}, "b");
  REQUIRE((waiting.ok() && alone.ok()));
  CHECK(world.wait((*alone)->ready({.timeout = 2s})).ok());
  for (const Duration timeout : {0s, 5s}) {
    CHECK(world.wait((*waiting)->ready({.timeout = timeout})).status().message() ==
          "No cluster leader; servers alive: 1, bootstrap_expect: 3");
  }
}

TEST_CASE("a secured cluster is ready within seconds", "[server]") {
  const SecureCluster test(GENERATE(1U, 2U, 3U));
  CHECK(test.world.now() < 6s);  // virtual time
}

TEST_CASE("a destroyed server stays a voter, and one that leaves does not", "[server]") {
  SecureCluster test;
  const auto peers = [&] { return test.administer({.path = "/v1/status/peers"}); };
  auto cluster = test.servers[0]->watch_cluster();
  const std::string address = test.await(cluster.first()).value->members.at(2).address;
  test.servers[2].reset();
  test.world.run_for(2s);
  CHECK_THAT(peers(), Catch::Contains(address));
  test.start_server(2);
  test.await_ready(*test.servers[2]);

  bool first_done = false;
  test.servers[2]->leave().then([&](const Result<Unit>& left) { first_done = left.ok(); });
  test.await(test.servers[2]->leave());
  CHECK(first_done);
  CHECK(test.status_of(test.servers[2]->ready()).code() == Code::kFailedPrecondition);
  CHECK_THAT(peers(), !Catch::Contains(address));
  CHECK(test.world.run_until(
      [&] { return cluster.latest().value->members.at(2).status == MemberStatus::kLeft; }));
}

TEST_CASE("a joining server is ready once it votes, and tells a probe without a token", "[server]") {
  SecureCluster test;
  test.world.run_for(15s);  // a leader that has just started promotes at once
  const auto joiner = test.start(test.options(Mode::kServer, SecureCluster::kRoot), "s3");
  const auto probe = [&] {
    return test.await(joiner->request({.path = "/v1/status/ready"}, {.token = "none"}));
  };
  CHECK(probe().status == 503);
  test.world.run_for(6s);
  CHECK_THAT(test.status_of(joiner->ready()).message(), Catch::Contains("vote"));
  CHECK_THAT(probe().body, Catch::Contains("vote"));
  CHECK(test.status_of(joiner->ready({.timeout = 30s})).ok());
  CHECK(probe().status == 200);
  CHECK_THAT(test.administer({.path = "/v1/operator/raft/configuration"}),
             !Catch::Contains(R"("Voter":false)"));
}

TEST_CASE("an isolated server's lock is not taken while it is alive", "[server]") {
  const auto [count, expect] = GENERATE(table<int, int>({{3, 3}, {5, 5}, {5, 3}, {4, 3}}));
  const Duration ttl = GENERATE(15s, 2min);
  const std::uint64_t seed = GENERATE(1U, 2U);
  CAPTURE(count, expect, ttl.count(), seed);
  Simulation world(seed);
  std::vector<std::unique_ptr<Agent>> servers;
  for (int i = 0; i < count; ++i) {
    auto started =
        world.start({.mode = Mode::kServer, .data_dir = "/d", .join = {"s0"}, .bootstrap_expect = expect},
                    "s" + std::to_string(i));
    REQUIRE(started.ok());
    servers.push_back(*std::move(started));
  }
  for (const auto& server : servers) REQUIRE(world.wait(server->ready({.timeout = 50s})).ok());
  const auto first_session = world.wait(servers[0]->open_session({.ttl = ttl}));
  const auto second_session = world.wait(servers[1]->open_session());
  REQUIRE((first_session.ok() && second_session.ok()));
  Lock first_lock(*first_session, "job");
  Lock second_lock(*second_session, "job");
  const auto first = world.wait(first_lock.acquire());
  REQUIRE(first.ok());
  world.run_for(5s + 700ms * static_cast<int>(seed));
  for (int i = 1; i < count; ++i) world.cut("s0", "s" + std::to_string(i));
  REQUIRE(world.wait(second_lock.acquire(), 3 * ttl).ok());
  CHECK_FALSE(first->alive());

  // A spare server is still removed, and then deregistered.
  world.run_for(30s);
  const auto node = world.wait(servers[1]->request({.path = "/v1/catalog/node/s0"}));
  REQUIRE(node.ok());
  CHECK(node->body.starts_with("null") == (count > expect));
}

TEST_CASE("a server does not lend the program's token to callers without one", "[server]") {
  SecureCluster test;
  const auto anonymous = test.start(test.options(Mode::kRemote, ""));
  CHECK(test.status_of(anonymous->kv().put("key", "value")).code() == Code::kPermissionDenied);
  CHECK(test.status_of(anonymous->registry().add({.name = "web"})).code() == Code::kPermissionDenied);
  CHECK(test.await(anonymous->request({.path = "/v1/agent/connect/ca/leaf/web"})).status == 403);
}

TEST_CASE("a client is told why it cannot join", "[server]") {
  SecureCluster test;
  AgentOptions options = test.options(Mode::kClient, SecureCluster::kRoot);
  std::string cause;
  SECTION("gossip key") {
    options.gossip_key = "AAAAAAAAAAAAAAAAAAAAAA==";
    cause = "key";
  }
  SECTION("datacenter") {
    options.datacenter = "dc2";
    cause = "datacenter";
  }
  SECTION("auto_encrypt, which these servers do not offer") {
    options.tls = {.ca_pem = options.tls.ca_pem};
    options.auto_encrypt = true;
    cause = "auto_encrypt: ";
  }
  SECTION("token") {
    options.token = "unknown";
    cause = "ACL not found";
  }
  const auto client = test.start(options);
  CHECK_THAT(test.status_of(client->ready({.timeout = 10s})).message(), Catch::Contains(cause));
}

TEST_CASE("a server's watches are stale while it has no leader", "[server]") {
  SecureCluster test;
  auto watch = test.servers[0]->kv().watch("app/");
  CHECK(test.await(watch.first()).meta.live);
  for (const char* other : {"s1", "s2"}) test.world.cut("s0", other);
  CHECK(test.world.run_until([&] { return !watch.latest().meta.live; }, 30s));
  CHECK_FALSE(test.status_of(test.servers[0]->ready()).ok());
  for (const char* other : {"s1", "s2"}) test.world.mend("s0", other);
  CHECK(test.world.run_until([&] { return watch.latest().meta.live; }, 2min));
}

}  // namespace
}  // namespace discovery::testing
