// Servers inside the program, in the simulator.

#include <chrono>
#include <string>

#include <catch2/catch.hpp>

#include <discovery/agent.h>

#include "tests/api/secure_cluster.h"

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
