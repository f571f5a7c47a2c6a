// The memory that an idle Raft connection holds.

#include <chrono>
#include <cstddef>
#include <string>
#include <utility>
#include <variant>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/messages.h"
#include "lib/cluster/raft/tcp_transport.h"
#include "lib/foundation/sim/sim_env.h"
#include "tests/support/count_allocations.h"

#ifdef DISCOVERY_COUNT_ALLOCATIONS

namespace discovery::raft {
namespace {

TEST_CASE("A connection frees the buffer of a large request", "[raft][wire]") {
  env::Simulation world(1);
  env::SimEnv& sender = world.add_env("leader");
  env::SimEnv& receiver = world.add_env("follower");
  TcpTransport leader(sender, {.address = sender.address() + ":8300"});
  TcpTransport follower(receiver, {.address = receiver.address() + ":8300"});
  REQUIRE(follower.listen({receiver.address(), 8300}).ok());
  follower.start("follower", [&](const Message& request) {
    follower.send({}, {"follower", "leader", 1, request.ticket, AppendReply{}});
  });
  int accepted = 0;
  leader.start("leader", [&](const Message& reply) {
    if (std::get<AppendReply>(reply.body).outcome == AppendReply::Outcome::kAccepted) ++accepted;
  });
  const auto append = [&](std::size_t bytes) {
    AppendRequest request{.previous = {1, 1},
                          .entries = {{2, 1, EntryType::kCommand, std::string(bytes, 'x')}}};
    leader.send({Server::kVoter, "follower", receiver.address() + ":8300"},
                {"leader", "follower", 1, {}, std::move(request)});
    REQUIRE(world.run_until([&, before = accepted] { return accepted > before; }, std::chrono::seconds(5)));
  };

  append(10);
  const std::ptrdiff_t before = count.bytes;
  append(std::size_t{4} << 20);
  append(10);
  CHECK(count.bytes - before < 512 << 10);
}

}  // namespace
}  // namespace discovery::raft

#endif
