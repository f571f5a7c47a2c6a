// The memory that an idle Raft connection holds.

#include <chrono>
#include <cstddef>
#include <string>
#include <variant>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/messages.h"
#include "lib/cluster/raft/tcp_transport.h"
#include "lib/foundation/sim/sim_env.h"
#include "tests/support/count_allocations.h"

#ifdef DISCOVERY_COUNT_ALLOCATIONS

namespace discovery::raft {
namespace {

TEST_CASE("A connection frees the buffers of large requests and replies", "[raft][wire]") {
  env::Simulation world(1);
  env::SimEnv& sender = world.add_env("caller");
  env::SimEnv& receiver = world.add_env("callee");
  TcpTransport caller(sender, {.address = sender.address() + ":8300"});
  TcpTransport callee(receiver, {.address = receiver.address() + ":8300"});
  REQUIRE(callee.listen({receiver.address(), 8300}).ok());
  callee.start("callee", [&](const Message& request) {
    const std::string command = std::get<CommandRequest>(request.body).command.str();
    callee.send(
        {}, {"callee", "caller", 1, request.ticket, CommandReply{CommandReply::Outcome::kApplied, command}});
  });
  std::size_t echoed = 0;
  caller.start("caller",
               [&](const Message& reply) { echoed = std::get<CommandReply>(reply.body).text.size(); });
  const auto echo = [&](std::size_t bytes) {
    caller.send({Server::kVoter, "callee", receiver.address() + ":8300"},
                {"caller", "callee", 1, {}, CommandRequest{std::string(bytes, 'x')}});
    REQUIRE(world.run_until([&] { return echoed == bytes; }, std::chrono::seconds(5)));
    world.run_for(std::chrono::seconds(1));
  };

  echo(10);
  const std::ptrdiff_t before = count.bytes;
  SECTION("at once, if they are very large") { echo(std::size_t{8} << 20); }
  SECTION("after the next small message") {
    echo(std::size_t{1} << 20);
    echo(10);
  }
  CHECK(count.bytes - before < 512 << 10);
}

}  // namespace
}  // namespace discovery::raft

#endif
