// Requests that servers forward while leaders come and go.

#include <cstddef>

#include <catch2/catch.hpp>

#include "tests/unit/node/fleet.h"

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
