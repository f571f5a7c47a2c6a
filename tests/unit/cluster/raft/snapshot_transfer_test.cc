#include "lib/cluster/raft/snapshot_transfer.h"

#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"
#include "tests/support/chunked_blob.h"

namespace discovery::raft {
namespace {

struct TransferBench final : Transport {
  TransferBench() { REQUIRE(machine.files().make_directory("/raft").ok()); }
  void start(std::string, Receive) override {}
  void send(const Server&, Message message) override { sent.push_back(std::move(message)); }
  /// What the core gets to see of a piece of a state of four bytes.
  std::string give(std::uint64_t term, std::uint64_t offset, const char* bytes) {
    const SnapshotRequest request{{{1, 9}}, std::make_shared<const std::string>(bytes), {{offset, 4}}};
    const auto whole = receive({"a", "b", term, {}, request});
    return whole ? *std::get<SnapshotRequest>(whole->body).content().read_all() : "";
  }
  std::optional<Message> receive(Message message) {
    transfer.receive(std::move(message), 2);
    world.run_for(std::chrono::seconds(1));
    return std::exchange(delivered, std::nullopt);
  }
  void offer(const base::Blob& state) {
    transfer.send({Server::kVoter, "b", "b"},
                  {"a", "b", 2, {}, SnapshotRequest{.stored = std::make_shared<const base::Blob>(state)}});
  }
  std::optional<Message> ask_from(std::uint64_t offset) {
    return receive({"b", "a", 2, {}, SnapshotReply{AppendReply::Outcome::kRefused, offset}});
  }
  std::optional<std::uint64_t> received() const { return std::get<SnapshotReply>(sent.back().body).received; }

  env::Simulation world{1};
  std::vector<Message> sent;
  std::optional<Message> delivered;
  Status failure;
  env::SimEnv& machine = world.add_env("one");
  SnapshotTransfer transfer{machine,
                            *this,
                            {0, "/raft", [this](Message message) { delivered = std::move(message); },
                             [this](std::string_view, const Status& why) { failure = why; }}};
};

TEST_CASE("Who knows no pieces gets a state whole", "[raft][snapshot]") {
  TransferBench bench;
  const auto state = std::make_shared<const std::string>(SnapshotTransfer::kPieceBytes + 1, 'x');
  bench.offer(*state);
  CHECK(std::get<SnapshotRequest>(bench.sent.at(0).body).state->empty());
  CHECK_FALSE(bench.receive(*lost_answer(bench.sent.at(0))));
  CHECK(bool(*std::get<SnapshotRequest>(bench.sent.at(1).body).stored->read_all() == *state));
  CHECK_FALSE(std::get<SnapshotRequest>(bench.sent.at(1).body).piece);
  CHECK(bench.receive(*lost_answer(bench.sent.at(1))));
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

TEST_CASE("A transfer resumes at any offset, and ends at a read error", "[raft][snapshot]") {
  std::string state;
  while (state.size() < 3 * SnapshotTransfer::kPieceBytes) state += std::to_string(state.size());
  TransferBench bench;
  bench.offer(base::chunked_blob(state, 70'000, /*fails=*/true));
  for (const std::size_t offset : {1'500'000U, 1'500'000U, 0U, 1U << 20}) {
    CHECK_FALSE(bench.ask_from(offset));
    CHECK(bool(*std::get<SnapshotRequest>(bench.sent.back().body).state ==
               state.substr(offset, SnapshotTransfer::kPieceBytes)));
  }
  CHECK(std::get<SnapshotReply>(bench.ask_from(3'000'000).value().body).outcome ==
        AppendReply::Outcome::kLost);
  CHECK(bench.failure.message() == "input/output error");
}

TEST_CASE("Pieces are spooled to disk, or to memory once that fails", "[raft][snapshot]") {
  TransferBench bench;
  CHECK(bench.give(2, 0, "ab").empty());
  CHECK(bench.machine.files().list("/raft")->empty());
  const bool readable = GENERATE(true, false);
  bench.machine.sim_files().set_faults({.fail_read = readable ? 0.0 : 1.0, .fail_sync = 1});
  CHECK(bench.give(2, 2, "cd") == (readable ? "abcd" : ""));
  CHECK(bench.failure.ok() == readable);
}

TEST_CASE("A complete spool moves to memory if the disk has no room for its snapshot", "[raft][snapshot]") {
  TransferBench bench;
  const std::string state(100, 'x');
  Spool spool(bench.machine.files(), "/raft/spool");
  REQUIRE(spool.append(state).ok());
  bench.machine.sim_files().set_faults({.capacity = 50});  // free space: unlinked files do not count
  REQUIRE(spool.finish().ok());
  bench.machine.sim_files().set_faults({.fail_read = 1});
  const Result<std::string> kept = spool.content().read_all();
  REQUIRE(kept.ok());
  CHECK(*kept == state);
}

}  // namespace
}  // namespace discovery::raft
