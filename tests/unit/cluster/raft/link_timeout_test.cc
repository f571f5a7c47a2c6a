#include <chrono>
#include <optional>
#include <string>
#include <variant>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/messages.h"
#include "lib/cluster/raft/tcp_transport.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::raft {
namespace {

using namespace std::chrono_literals;

TEST_CASE("A request times out by its own deadline, whatever was answered before it", "[raft][wire]") {
  const Duration pause = GENERATE(Duration(0ms), Duration(600ms), Duration(2500ms));
  env::Simulation world(1);
  env::SimEnv& asking = world.add_env("leader");
  env::SimEnv& asked = world.add_env("follower");
  TcpTransport leader(asking, {.address = asking.address() + ":8300", .heartbeat_timeout = 1s});
  TcpTransport follower(asked, {.address = asked.address() + ":8300"});
  REQUIRE(follower.listen({asked.address(), 8300}).ok());
  bool answers = true;
  follower.start("follower", [&](const Message& request) {
    if (answers) follower.send({}, {"follower", "leader", 1, request.ticket, AppendReply{}});
  });
  std::optional<AppendReply::Outcome> outcome;
  leader.start("leader", [&](const Message& reply) { outcome = std::get<AppendReply>(reply.body).outcome; });
  const auto heartbeat = [&] {
    outcome.reset();
    leader.send({Server::kVoter, "follower", asked.address() + ":8300"},
                {"leader", "follower", 1, {}, AppendRequest{}});
    REQUIRE(world.run_until([&] { return outcome.has_value(); }, 5s));
    world.run_for(pause);
  };

  // Twice, so that the second connection is timed as well.
  for (int round = 0; round < 2; ++round) {
    answers = true;
    for (int count = 0; count < 3; ++count) {
      heartbeat();
      CHECK(outcome == AppendReply::Outcome::kAccepted);
    }
    answers = false;
    const Duration sent = asking.clock().monotonic();
    heartbeat();
    CHECK(outcome == AppendReply::Outcome::kLost);
    const Duration waited = asking.clock().monotonic() - sent - pause;
    CHECK(waited >= 1s);
    CHECK(waited < 1050ms);
    world.run_for(1s);  // the delay before a new connection
  }
}

}  // namespace
}  // namespace discovery::raft
