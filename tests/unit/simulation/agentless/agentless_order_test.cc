// Writes that wait at a slow server while their callers stay, give up or write again.

#include <list>
#include <random>
#include <stop_token>

#include <catch2/catch.hpp>

#include "lib/model/catalog/agentless.h"
#include "tests/unit/node/agentless_fleet.h"

namespace discovery::node {
namespace {

struct OrderFleet : AgentlessFleet {
  using AgentlessFleet::AgentlessFleet;

  /// Stands for a request in the socket of a paused server, whose caller may have disconnected.
  Waiting<std::string>& queue(std::size_t at, const std::string& path, bool is_abandoned) {
    Waiting<std::string>& reply = replies.emplace_back();
    timers.push_back(machine(at).make_timer());
    timers.back()->start(1ms, [this, &reply, at, path, is_abandoned] {
      std::stop_source connection;
      reply = begin(send(at, "PUT", path, {}, connection.get_token()));
      if (is_abandoned) machine(at).post([connection]() mutable { connection.request_stop(); });
    });
    return reply;
  }

  std::list<Waiting<std::string>> replies;
  std::vector<std::unique_ptr<env::Timer>> timers;
};

const std::string kLongTtl = R"("TTL": "10m", "Status": "passing")";

TEST_CASE("a server that resumes from a pause drops the writes of callers that have left",
          "[node][agentless]") {
  OrderFleet fleet;
  REQUIRE(fleet.enrol("a", kLongTtl) == "200 ");
  const std::size_t paused = GENERATE(false, true) ? fleet.leader : fleet.follower, other = (paused + 1) % 3;
  const Duration pause = GENERATE(as<Duration>(), 300ms, 2600ms, 20s);
  for (const char* path : {"agent/check/pass/service:a", "agent/service/deregister/a"})
    fleet.queue(paused, path, true);
  fleet.world.pause(fleet.machine(paused), pause);
  fleet.world.run_for(pause / 2);
  REQUIRE(fleet.write(other, "agent/check/fail/service:a") == "200 ");
  fleet.world.run_for(pause + 5s);
  CHECK(fleet.health(other) == "c");
}

TEST_CASE("a write whose caller has waited through a pause succeeds", "[node][agentless]") {
  OrderFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  REQUIRE(fleet.enrol("a", kLongTtl) == "200 ");
  const std::size_t paused = GENERATE(false, true) ? fleet.leader : fleet.follower;
  const auto& reply = fleet.queue(fleet.follower, "agent/check/warn/service:a", false);
  fleet.world.pause(fleet.machine(paused), GENERATE(as<Duration>(), 3300ms, 20s));
  REQUIRE(fleet.eventually([&] { return reply && reply->has_value(); }, 25s));
  CHECK(***reply == "200 ");
  CHECK(fleet.health() == "w");
}

TEST_CASE("the queued heartbeat of a dead instance does not renew its TTL", "[node][agentless]") {
  OrderFleet fleet;
  REQUIRE(fleet.enrol("a", R"("TTL": "20s", "Status": "passing")") == "200 ");
  fleet.queue(fleet.follower, "agent/check/pass/service:a", true);
  fleet.world.pause(fleet.machine(fleet.follower), 18s);
  fleet.world.run_for(31s);  // the TTL, and its grace for a missing server
  CHECK(fleet.health() == "c");
}

TEST_CASE("no abandoned write overtakes the next one, wherever it is delayed", "[node][agentless]") {
  OrderFleet fleet([](agent::Config& config) {
    config.raft_multiplier = 10;
    config.rpc_hold_timeout = 20s;  // the longest pause deposes a leader, and an election can take 10 s
  });
  std::mt19937 random(GENERATE(1U, 2U, 3U));
  for (int round = 0; round < 60; ++round) {
    REQUIRE(fleet.enrol("a", kLongTtl) == "200 ");
    const std::size_t first = random() % 3, second = (first + 1 + random() % 2) % 3;
    const bool deregisters = random() % 2 == 0;
    std::stop_source connection;
    Fleet::begin(fleet.send(first, "PUT",
                            deregisters ? "agent/service/deregister/a" : "agent/check/fail/service:a", {},
                            connection.get_token()));
    // Each step of the write is hit in some round.
    fleet.world.run_for(std::chrono::microseconds(random() % 6000));
    const Duration delay = std::chrono::milliseconds(10 << (random() % 10));
    if (first != fleet.leader && random() % 2 == 0) {
      fleet.part(first, fleet.leader);
    } else {
      fleet.world.pause(fleet.machine(first), delay);
    }
    connection.request_stop();
    const std::size_t follower = std::exchange(fleet.follower, second);
    REQUIRE((deregisters ? fleet.enrol("a", kLongTtl) : fleet.write(second, "agent/check/pass/service:a")) ==
            "200 ");
    fleet.follower = follower;
    fleet.world.run_for(delay);
    if (first != fleet.leader) fleet.join(first, fleet.leader);
    fleet.world.run_for(8s);
    CAPTURE(round);
    REQUIRE(fleet.health() == "p");
    fleet.leader = fleet.await_leader();
  }
}

TEST_CASE("a flood of heartbeats or refused registrations holds up no other write", "[node][agentless]") {
  OrderFleet fleet;
  REQUIRE(fleet.enrol("a", kLongTtl) == "200 ");
  const bool floods_heartbeats = GENERATE(false, true);
  const auto reply = Fleet::begin(
      fleet.send(fleet.follower, "PUT",
                 floods_heartbeats ? "agent/service/deregister/a" : "agent/check/warn/service:a"));
  for (int number = 0; number < 2000 && !reply->has_value(); ++number, fleet.world.run_for(1ms)) {
    Fleet::begin(floods_heartbeats ? fleet.send(fleet.leader, "PUT", "agent/check/pass/service:a")
                                   : fleet.send(fleet.leader, "PUT", "agent/service/register",
                                                R"({"Name": "other", "ID": "a", "Address": "10.1.0.2"})"));
    if (number % 5 == 0) fleet.world.pause(fleet.machine(fleet.follower), 4ms);  // it seems far away
  }
  CHECK(*reply->value() == "200 ");
}

TEST_CASE("a registration with another instance's check ID renews no TTL", "[node][agentless]") {
  OrderFleet fleet;
  REQUIRE(fleet.enrol("a", kPassingTtl) == "200 ");
  REQUIRE(fleet.enrol("b", kLongTtl) == "200 ");
  for (int second = 0; second < 11; ++second, fleet.world.run_for(1s)) {
    REQUIRE_THAT(
        fleet.write(0, "agent/service/register",
                    R"({"Name": "web", "ID": "a", "Address": "10.1.0.1", "Checks": [)"
                    R"({"CheckID": "service:a", "TTL": "9s"}, {"CheckID": "service:b", "TTL": "9s"}]})"),
        StartsWith("409"));
  }
  CHECK(fleet.health() == "cp");
}

TEST_CASE("a ticket needs no token, because a follower may have an outdated one", "[node][agentless]") {
  OrderFleet fleet([](agent::Config& config) { config.acl = {.enabled = true, .default_policy = "deny"}; });
  const model::AgentlessCommand request{std::make_shared<const model::AgentlessChange>(
      model::AgentlessChange{model::AgentlessChange::Verb::kTicket})};
  const std::string token = GENERATE("", "outdated");
  const Status status =
      fleet.wait_for(fleet.backend(fleet.follower).apply(request, {.token = token})).status();
  CHECK(status.message().empty());
}

TEST_CASE("concurrent writes to one instance all succeed", "[node][agentless]") {
  OrderFleet fleet;
  REQUIRE(fleet.enrol("a", kLongTtl) == "200 ");
  for (std::size_t number = 0; number < 90; ++number, fleet.world.run_for(300us)) {
    const std::string verb = number % 2 == 0 ? "pass" : "warn";
    fleet.replies.push_back(
        Fleet::begin(fleet.send(number % 3, "PUT", "agent/check/" + verb + "/service:a")));
  }
  fleet.world.run_for(1s);
  for (const auto& reply : fleet.replies) CHECK(*reply->value() == "200 ");
}

}  // namespace
}  // namespace discovery::node
