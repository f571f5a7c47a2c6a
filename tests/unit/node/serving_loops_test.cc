#include <catch2/catch.hpp>

#include "lib/cluster/server/requests/admission.h"
#include "lib/net/http1/client.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

/// Three servers with ACLs, and HTTP clients on their machines.
struct ServingFleet : Fleet {
  static constexpr const char* kManagement = "11111111-1111-1111-1111-111111111111";

  explicit ServingFleet(int loops = 4, double write_rate = -1)
      : Fleet(1, 3, [loops, write_rate](agent::Config& config) {
          config.limits.request_limits.mode = write_rate < 0 ? "disabled" : "enforcing";
          config.limits.request_limits.write_rate = write_rate;
          config.event_loops = loops;
          config.limits.http_max_conns_per_client = 1000;
          config.acl.enabled = true;
          config.acl.tokens.initial_management = kManagement;
        }) {
    world.run_for(5s);
    REQUIRE(put(leader, "a", "old").ok());
    world.run_for(1s);
  }

  Async<http1::ClientResponse> request(std::size_t at, const std::string& method, const std::string& path,
                                       const std::string& body = {}) {
    http1::ClientRequest message;
    message.method = method;
    message.target = "/v1/" + path;
    message.host = "agent";
    message.body = body;
    return Async<http1::ClientResponse>::pending([this, at, message](auto done) {
      http1::ClientLimits limits;
      limits.timeout = 1min;
      fetches.push_back(
          http1::fetch(machine(at), {machine(at).address(), 8500}, message, limits, std::move(done)));
    });
  }
  /// Repeats the read, so that a cache would answer it.
  http1::ClientResponse read(std::size_t at, const std::string& path) {
    const int first = wait_for(request(at, "GET", path))->status;
    world.run_for(10ms);
    http1::ClientResponse second = *wait_for(request(at, "GET", path));
    CHECK(second.status == first);
    return second;
  }

  const std::size_t leader = await_leader(), follower = (leader + 1) % 3;
  std::vector<std::unique_ptr<http1::Fetch>> fetches;
};

TEST_CASE_METHOD(ServingFleet, "a deposed leader's loops serve only stale reads", "[loops]") {
  CHECK(read(leader, "kv/a?raw").body == "old");
  isolate(leader);
  REQUIRE(eventually([&] { return put(follower, "a", "new").ok(); }));
  CHECK(read(leader, "kv/a?raw").status == 500);
  const http1::ClientResponse stale = read(leader, "kv/a?raw&stale");
  CHECK(stale.body == "old");
  CHECK(stale.header("X-Consul-KnownLeader") == "false");
}

TEST_CASE_METHOD(ServingFleet, "a leader's loops confirm a quorum for each consistent read", "[loops]") {
  for (const char* value : {"1", "2", "3", "4", "5"}) {
    begin(request(leader, "GET", "kv/a?raw&consistent"));
    REQUIRE(put(follower, "a", value).ok());
    CHECK(read(leader, "kv/a?raw&consistent").body == value);
  }
  isolate(leader);
  const auto answer = begin(request(leader, "GET", "kv/a?raw&consistent"));
  CHECK(read(leader, "kv/a?raw").body == "5");  // the lease still holds
  REQUIRE(eventually([&] { return answer->has_value(); }));
  CHECK((**answer)->status == 500);
}

TEST_CASE_METHOD(ServingFleet, "a read cache stops answering when the lease expires", "[loops]") {
  CHECK(read(leader, "kv/a?raw").body == "old");
  isolate(leader);
  world.run_for(460ms);  // beyond the lease, and before the election timeout
  REQUIRE(leader_of(leader) == leader);
  for (int loop = 0; loop < 4; ++loop) {
    const auto answer = begin(request(leader, "GET", "kv/a?raw"));
    world.run_for(5ms);
    CHECK_FALSE(answer->has_value());
  }
}

TEST_CASE_METHOD(ServingFleet, "a cached stale read reports the time since the leader's contact", "[loops]") {
  CHECK(read(follower, "kv/?keys&stale").status == 200);
  isolate(follower);
  world.run_for(300ms);
  CHECK(std::stoi(std::string(read(follower, "kv/?keys&stale").header("X-Consul-LastContact"))) >= 300);
}

TEST_CASE_METHOD(ServingFleet, "a cached token expires, and acl learn sees its reads", "[loops]") {
  const std::string secret = "22222222-2222-2222-2222-222222222222",
                    root = std::string("token=") + kManagement;
  const Duration created = world.now();
  REQUIRE(wait_for(request(leader, "PUT", "acl/token?" + root,
                           R"({"ExpirationTTL": "1m", "SecretID": ")" + secret + "\"}"))
              ->status == 200);
  const std::string path = "kv/a?stale&token=" + secret;
  CHECK(read(follower, path).status == 200);

  const auto uses = begin(agent(follower).control().learn(5s, {.token = kManagement}));
  world.run_for(1s);
  CHECK(read(follower, path).status == 200);
  world.run_for(10s);
  REQUIRE(uses->value().ok());
  CHECK(std::any_of((**uses)->begin(), (**uses)->end(), [](const acl::Use& use) { return use.name == "a"; }));

  isolate(follower);  // so that it does not learn that the leader deletes the token
  world.run_for(created + 1min + 50ms - world.now());
  CHECK(read(follower, path).status == 403);
}

TEST_CASE("a server that falls behind sheds writes, and recovers", "[loops]") {
  ServingFleet fleet(GENERATE(1, 4));
  const std::size_t leader = fleet.leader;
  const std::string created =
      fleet.wait_for(fleet.request(leader, "PUT", "session/create", R"({"TTL": "10s"})"))->body;
  const auto status_of = [&](std::size_t at, const char* method, const std::string& path) {
    return fleet.wait_for(fleet.request(at, method, path))->status;
  };
  // Heartbeats still pass, but a burst of large entries takes seconds.
  fleet.world.set_link({.min_delay = 20ms, .max_delay = 20ms});
  std::vector<Fleet::Waiting<http1::ClientResponse>> burst;
  while (burst.size() < 2 * server::Gate::kMaxLate)
    burst.push_back(Fleet::begin(fleet.request(leader, "PUT", "kv/b", std::string(8000, 'x'))));
  fleet.world.run_for(600ms);

  CHECK(status_of(leader, "PUT", "kv/c") == 503);
  CHECK(status_of(leader, "PUT", "txn") == 503);
  CHECK(status_of(leader, "PUT", "session/renew/" + created.substr(7, 36)) == 200);
  CHECK(status_of(leader, "GET", "kv/a") == 200);
  CHECK(status_of(fleet.follower, "PUT", "kv/c") == 503);
  CHECK(fleet.put(leader, "embedded", "waits").ok());

  fleet.world.run_for(10s);
  for (const auto& write : burst) REQUIRE(write->value()->status == 200);
  CHECK(status_of(leader, "GET", "kv/c") == 404);
  CHECK(status_of(leader, "PUT", "kv/c") == 200);
  CHECK(fleet.await_leader() == leader);
}

TEST_CASE("a shed write uses none of the rate limit, on any loop", "[loops]") {
  ServingFleet fleet(GENERATE(1, 4), /*write_rate=*/120);  // a burst of 600 without a token
  const std::size_t leader = fleet.leader;
  fleet.world.set_link({.min_delay = 20ms, .max_delay = 20ms});
  std::vector<Fleet::Waiting<http1::ClientResponse>> writes;
  while (writes.size() < 2 * server::Gate::kMaxLate)
    writes.push_back(Fleet::begin(fleet.request(leader, "PUT", "kv/b", std::string(8000, 'x'))));
  fleet.world.run_for(600ms);

  // Deletions have no body, so they reach the request chain.
  writes.clear();
  while (writes.size() < 300) writes.push_back(Fleet::begin(fleet.request(leader, "DELETE", "kv/c")));
  fleet.world.run_for(100ms);
  for (const auto& write : writes) REQUIRE_THAT(write->value()->body, Catch::Contains("overloaded"));
  CHECK(fleet.put(leader, "embedded", "has a token left").ok());
}

TEST_CASE("reads that wait for a leader are shed, but not stale ones", "[loops]") {
  ServingFleet fleet(GENERATE(1, 4));
  fleet.isolate(fleet.follower);
  for (std::size_t i = 0; i < server::Gate::kMaxLate; ++i)
    Fleet::begin(fleet.request(fleet.follower, "GET", "kv/a"));
  fleet.world.run_for(2s);
  CHECK(fleet.read(fleet.follower, "kv/a").status == 429);
  CHECK(fleet.read(fleet.follower, "kv/a?stale").status == 200);
}

}  // namespace
}  // namespace discovery::node
