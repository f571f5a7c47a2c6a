#include "lib/cluster/raft/snapshot_transfer.h"

#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::raft {
namespace {

struct TransferBench final : Transport {
  void start(std::string, Receive) override {}
  void send(const Server&, Message message) override { sent.push_back(std::move(message)); }
  /// What the core gets to see of a piece of a state of four bytes.
  std::string give(std::uint64_t term, std::uint64_t offset, const char* bytes) {
    const SnapshotRequest request{{{1, 9}}, std::make_shared<const std::string>(bytes), {{offset, 4}}};
    const auto whole = transfer.receive({"a", "b", term, {}, request}, 2);
    return whole ? *std::get<SnapshotRequest>(whole->body).state : "";
  }
  std::optional<std::uint64_t> received() const { return std::get<SnapshotReply>(sent.back().body).received; }

  env::Simulation world{1};
  std::vector<Message> sent;
  SnapshotTransfer transfer{world.add_env("one"), *this, 0};
};

TEST_CASE("Who knows no pieces gets a state whole", "[raft][snapshot]") {
  TransferBench bench;
  const auto state = std::make_shared<const std::string>(SnapshotTransfer::kPieceBytes + 1, 'x');
  bench.transfer.send({Server::kVoter, "b", "b"}, {"a", "b", 2, {}, SnapshotRequest{{}, state}});
  CHECK(std::get<SnapshotRequest>(bench.sent.at(0).body).state->empty());
  CHECK_FALSE(bench.transfer.receive(*lost_answer(bench.sent.at(0)), 2));
  CHECK(std::get<SnapshotRequest>(bench.sent.at(1).body).state == state);
  CHECK_FALSE(std::get<SnapshotRequest>(bench.sent.at(1).body).piece);
  CHECK(bench.transfer.receive(*lost_answer(bench.sent.at(1)), 2));
}

TEST_CASE("Pieces count in their place, once, and of one leader", "[raft][snapshot]") {
  TransferBench bench;
  CHECK(bench.give(2, 0, "ab").empty());
  CHECK(bench.give(2, 0, "ab").empty());
  CHECK(bench.give(2, 3, "d").empty());
  CHECK(bench.received() == 2U);
  CHECK(bench.give(1, 2, "xx").empty());
  CHECK_FALSE(bench.received());
  CHECK(bench.give(2, 2, "xxx").empty());
  CHECK(bench.give(2, 2, "cd") == "abcd");
  CHECK(bench.give(2, 0, "ab").empty());
  CHECK(bench.give(3, 2, "xx").empty());
  CHECK(bench.received() == 0U);
}

}  // namespace
}  // namespace discovery::raft
