// Requests that servers forward while leaders come and go.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/model/mesh/peering.h"
#include "tests/unit/node/fleet.h"
#include "tests/unit/node/sites.h"

namespace discovery::node {
namespace {

TEST_CASE("One caller does not overload servers whose leader keeps changing", "[node][forwarding]") {
  Fleet fleet(1);
  fleet.await_leader();
  // A round trip takes about an election timeout.
  fleet.world.set_link({.min_delay = 170ms, .max_delay = 280ms});
  std::size_t unanswered = 0;
  for (std::size_t round = 0; round < 60; ++round) {
    const Status status = fleet.wait_for(fleet.backend(round % 3).query(model::GetKey{"a"}, {})).status();
    CAPTURE(round, status.message());
    REQUIRE(status.code() != Code::kResourceExhausted);
    if (status.code() == Code::kUnavailable) ++unanswered;
  }
  CHECK(unanswered > 0);
}

TEST_CASE("A hundred callers do not overload servers whose leader keeps changing", "[node][forwarding]") {
  Fleet fleet(GENERATE(1U, 2U));
  fleet.await_leader();
  fleet.world.set_link({.min_delay = 170ms, .max_delay = 280ms});
  std::vector<Fleet::Waiting<model::Answer>> reads(100);
  std::size_t refused = 0;
  for (int step = 0; step < 1200; ++step, fleet.world.run_for(100ms)) {
    for (std::size_t caller = 0; caller < reads.size(); ++caller) {
      auto& read = reads[caller];
      if (read && !read->has_value()) continue;
      if (read && (*read)->status().code() == Code::kResourceExhausted) ++refused;
      read = Fleet::begin(fleet.backend(caller % 3).query(model::GetKey{"a"}, {}));
    }
  }
  CHECK(refused == 0);
}

TEST_CASE("A cancelled write is not repeated under the next leader", "[node][forwarding]") {
  int own_terms = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    Fleet fleet(seed);
    fleet.world.run_for(20s);
    const std::size_t leader = fleet.await_leader();
    const std::size_t follower = (leader + 1) % 3;
    REQUIRE(fleet.put(follower, "a", "opens the connection").ok());
    fleet.world.set_link({.min_delay = 20ms, .max_delay = 20ms});
    fleet.world.run_for(2s);
    std::stop_source caller;
    const auto write = Fleet::begin(fleet.backend(follower).apply(
        model::KvOperation{.key = "a", .value = "old"}, {.stop = caller.get_token()}));
    // The leader has replicated the write, but not answered.
    fleet.world.run_for(50ms);
    fleet.world.pause(fleet.machine(leader), 10s);
    REQUIRE(fleet.world.run_until([&] { return fleet.leader_of(follower).value_or(leader) != leader; }, 5s));
    if (fleet.leader_of(follower) == follower) ++own_terms;
    REQUIRE(fleet.get(follower, "a") == "old");
    REQUIRE(fleet.put(follower, "a", "new").ok());
    caller.request_stop();
    fleet.world.run_for(20s);
    CHECK(write->value().status().code() == Code::kUnknownOutcome);
    CHECK(fleet.get(follower, "a") == "new");
  }
  CHECK(own_terms > 0);
}

TEST_CASE("A peering whose leader changes during the secret exchange has an unknown outcome",
          "[node][forwarding]") {
  Sites sites(3, false, 1, /*federated=*/false);
  model::PeeringChange change;
  change.verb = model::PeeringVerb::kGenerateToken;
  change.peering.name = "other";
  const auto token =
      sites.apply(sites.hub, model::PeeringCommand{std::make_shared<model::PeeringChange>(change)});
  REQUIRE(token.ok());
  change.verb = model::PeeringVerb::kEstablish;
  change.token = token->id.str();
  const bool answers_during_transfer = GENERATE(false, true);
  sites.world.pause(sites.machine(sites.hub), answers_during_transfer ? 1050ms : 10s);
  const std::size_t leader = sites.leader_of(0).value();
  const std::size_t asked = (leader + GENERATE(0U, 1U)) % 3;
  const auto established = Fleet::begin(
      sites.backend(asked).apply(model::PeeringCommand{std::make_shared<model::PeeringChange>(change)}, {}));
  sites.world.run_for(1s);
  if (answers_during_transfer) {
    for (const std::size_t follower : {(leader + 1) % 3, (leader + 2) % 3})
      sites.world.pause(sites.machine(follower), 200ms);
  }
  REQUIRE(sites.wait_for(sites.agent(leader).control().transfer_leadership({}, {})).ok());
  REQUIRE(sites.eventually([&] { return established->has_value(); }));
  const Status status = established->value().status();
  CAPTURE(answers_during_transfer, asked, leader, status.message());
  CHECK(status.code() == Code::kUnknownOutcome);
  CHECK_THAT(std::string(status.message()),
             Catch::Contains(answers_during_transfer ? "generate a new token" : "leadership was lost"));
  CHECK_THAT(std::string(status.message()), !Catch::Contains("nothing was changed"));
}

TEST_CASE("A cut-off server fails reads for want of a leader", "[node][forwarding]") {
  Fleet fleet(1, 3, [](agent::Config& config) { config.rpc_hold_timeout = 1s; });
  const std::size_t follower = (fleet.await_leader() + 1) % 3;
  fleet.world.run_for(5s);
  fleet.isolate(follower);
  const Status status = fleet.wait_for(fleet.backend(follower).query(model::GetKey{"a"}, {})).status();
  CHECK(status.code() == Code::kUnavailable);
  CHECK(status.message() == "No cluster leader");
}

}  // namespace
}  // namespace discovery::node
