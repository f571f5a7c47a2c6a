// A large state in one request, as Consul's servers send and expect it.

#include <catch2/catch.hpp>

#include "lib/cluster/raft/snapshot_transfer.h"
#include "lib/cluster/raft/tcp_transport.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::raft {
namespace {

struct StreamingPair {
  static constexpr std::uint64_t kTerm = 2;

  StreamingPair() {
    REQUIRE(follower.files().make_directory("/raft").ok());
    REQUIRE(receiver.listen({follower.address(), 8300}).ok());
    sender.start("a", [this](const Message& message) { reply = std::get<SnapshotReply>(message.body); });
    receiver.start("b", [this](Message message) {
      CHECK(std::get<SnapshotRequest>(message.body).state->size() <= SnapshotTransfer::kPieceBytes);
      transfer.receive(std::move(message), kTerm);
    });
  }

  AppendReply::Outcome send(const base::Blob& state, std::uint64_t term = kTerm) {
    const Server to{Server::kVoter, "b", follower.address() + ":8300"};
    reply.reset();
    sender.send(to, {"a",
                     "b",
                     term,
                     {},
                     SnapshotRequest{.mark = {{1, 9}, {{to}}, 1},
                                     .stored = std::make_shared<const base::Blob>(state)}});
    REQUIRE(world.run_until([&] { return reply.has_value(); }, std::chrono::seconds(30)));
    CHECK_FALSE(reply->received);
    world.run_for(std::chrono::seconds(1));
    return reply->outcome;
  }

  void install(const Message& message) {
    installed = *std::get<SnapshotRequest>(message.body).content().read_all();
    receiver.send({}, {"b", "a", kTerm, message.ticket, SnapshotReply{}});
  }

  env::Simulation world{1};
  env::SimEnv& leader = world.add_env("a");
  env::SimEnv& follower = world.add_env("b");
  TcpTransport sender{leader, {.address = leader.address() + ":8300"}};
  TcpTransport receiver{follower, {.address = follower.address() + ":8300"}};
  SnapshotTransfer transfer{follower,
                            receiver,
                            {0, "/raft", [this](const Message& message) { install(message); },
                             [](std::string_view, const Status& why) { FAIL(why.message()); }}};
  std::optional<SnapshotReply> reply;
  std::string installed;
};

TEST_CASE("A state in one request is read and stored in pieces", "[raft][snapshot]") {
  StreamingPair pair;
  const std::size_t size = 3 * SnapshotTransfer::kPieceBytes + GENERATE(0U, 1U);
  std::string state;
  while (state.size() < size) state += std::to_string(state.size());
  state.resize(size);

  SECTION("after one from a deposed leader") { CHECK(pair.send(state, 1) == AppendReply::Outcome::kRefused); }
  SECTION("after a different one at the same index that broke off") {
    const std::string other(SnapshotTransfer::kPieceBytes, 'x');
    const auto failing = [&other, pieces = 0]() mutable -> Result<std::string_view> {
      if (++pieces > 2) return Status(Code::kUnavailable, "read error");
      return std::string_view(other);
    };
    CHECK(pair.send({size, [&] { return base::ByteWindow(failing); }}) == AppendReply::Outcome::kLost);
  }
  CHECK(pair.installed.empty());
  CHECK(pair.send(state) == AppendReply::Outcome::kAccepted);
  CHECK(bool(pair.installed == state));
}

}  // namespace
}  // namespace discovery::raft
