// RaftNode's slow state machines, snapshots, backups, leader priorities and recovery.

#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>
#include <random>
#include <string>
#include <thread>

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/simulated_raft.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;

TEST_CASE_METHOD(SimulatedRaft, "a backup replaces the state of all servers", "[raft_node]") {
  options.apply_on_worker = GENERATE(false, true);
  form();
  REQUIRE(code_of(nodes[leader]->propose("kept")) == Code::kOk);
  REQUIRE(code_of(nodes[follower]->backup("/backup")) == Code::kOk);
  REQUIRE(code_of(nodes[leader]->propose("undone")) == Code::kOk);
  CHECK(code_of(nodes[follower]->restore("/backup")) == Code::kNotLeader);
  CHECK(code_of(nodes[leader]->restore("/backup")) == Code::kNotFound);
  REQUIRE(code_of(nodes[leader]->transfer_leadership(member(follower).id)) == Code::kOk);
  run(1s);
  world.crash(std::move(nodes[leader]));
  REQUIRE(code_of(nodes[follower]->restore("/backup")) == Code::kOk);
  REQUIRE(launch(leader).ok());
  run(5s);
  for (const auto& state : states) CHECK(state.second->counts == std::map<std::string, int>{{"kept", 1}});
}

TEST_CASE_METHOD(SimulatedRaft, "only a stale backup works without a majority", "[raft_node]") {
  form();
  for (const int i : {2, 3}) world.crash(std::move(nodes[i]));
  CHECK(code_of(nodes[1]->backup("/backup")) == Code::kUnavailable);
  CHECK(code_of(nodes[1]->backup("/backup", Consistency::kStale)) == Code::kOk);
  CHECK(code_of(nodes[1]->backup("/no/backup", Consistency::kStale)) == Code::kNotFound);
  CHECK(code_of(nodes[1]->snapshot()) == Code::kOk);
}

/// After a restore, a new member needs a snapshot.
void discard_log(SimulatedRaft& cluster) {
  RaftNode& leader = *cluster.nodes[cluster.leader];
  REQUIRE(cluster.code_of(leader.backup("/backup")) == Code::kOk);
  REQUIRE(cluster.code_of(leader.restore("/backup")) == Code::kOk);
}

TEST_CASE_METHOD(SimulatedRaft, "a snapshot that is damaged in transit is sent again", "[raft_node]") {
  queued = true;
  form();
  const std::size_t commands = GENERATE(1U, 30U);
  for (std::size_t i = 0; i < commands; ++i) submit(leader, std::string(100'000 + i, 'x'));
  run(2s);
  discard_log(*this);
  run(2s);
  int damaged = 0;
  drops = [&](std::string& bytes) {
    const bool is_snapshot =
        is_request(bytes, raft::Rpc::kSnapshotPiece) || is_request(bytes, raft::Rpc::kInstallSnapshot);
    if (is_snapshot && bytes.size() > 50'000 && ++damaged <= 2) bytes[50'000] = 'y';
    return false;
  };
  REQUIRE(launch(4).ok());
  REQUIRE(code_of(nodes[leader]->set_member(member(4))) == Code::kOk);
  run(1s);
  CHECK(logged(4, "damaged in transit"));
  CHECK((states[4]->counts == states[leader]->counts));
}

TEST_CASE_METHOD(SimulatedRaft, "a transfer does not resume with another snapshot of the same index",
                 "[raft_node]") {
  options.snapshot_rate = 1 << 20;
  form();
  for (std::size_t i = 0; i < 60; ++i) submit(leader, std::string(100'000 + i, 'x'));
  run(3s);
  discard_log(*this);
  REQUIRE(code_of(nodes[leader]->set_member({"4", member(4).address, false})) == Code::kOk);
  REQUIRE(code_of(nodes[leader]->snapshot()) == Code::kOk);
  REQUIRE(launch(4).ok());
  run(3s);
  world.cut(member(leader).id, "4");
  run(2min);
  REQUIRE(states[4]->counts.empty());
  states[leader]->counts.begin()->second = 7;  // changes the first piece
  REQUIRE(code_of(nodes[leader]->snapshot()) == Code::kOk);
  world.mend(member(leader).id, "4");
  run(30s);
  CHECK((states[4]->counts == states[leader]->counts));
}

TEST_CASE_METHOD(SimulatedRaft, "the running server with the highest priority leads", "[raft_node]") {
  form();
  for (const int i : {2, 3}) {
    options.leader_priority = static_cast<std::uint32_t>(i);
    restart(i);
  }
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 100; ++i, run(100ms)) submit(1, std::to_string(100 * round + i));
    REQUIRE(view(1).leader == "3");
    const std::uint64_t term = view(1).term;
    run(1min);
    CHECK(view(1).term == term);
    world.crash(std::move(nodes[3]));
    run(20s);
    CHECK(view(1).leader == "2");
    REQUIRE(launch(3).ok());
  }
  check_applied_at_most_once();
}

TEST_CASE_METHOD(SimulatedRaft, "a repeated set_member() promotes no server that is down", "[raft_node]") {
  form();
  for (int i = 0; i < 2; ++i)
    CHECK(code_of(nodes[leader]->set_member(member(4), {.timeout = 3s})) == Code::kUnknownOutcome);
  CHECK(!view(leader).members.at(3).votes);
  REQUIRE(launch(4).ok());
  CHECK(code_of(nodes[leader]->set_member(member(4))) == Code::kOk);
  CHECK(view(leader).members.at(3).votes);
}

TEST_CASE_METHOD(SimulatedRaft, "a later set_member() replaces one that has timed out", "[raft_node]") {
  form();
  const bool votes = GENERATE(true, false);
  CHECK(code_of(nodes[leader]->set_member({"4", member(votes ? 9 : 4).address}, {.timeout = 3s})) ==
        Code::kUnknownOutcome);
  auto later =
      nodes[leader]->set_member({"4", member(4).address, votes}, {.timeout = Duration::max()}).future();
  run(1s);
  REQUIRE(launch(4).ok());
  for (int i = 0; i < 1000; ++i, run(5ms)) REQUIRE(view(leader).members.at(3).address == member(4).address);
  REQUIRE(later.wait_for(0s) == std::future_status::ready);
  CHECK(later.get().ok());
  CHECK(view(leader).members.at(3).votes == votes);
}

TEST_CASE_METHOD(SimulatedRaft, "of overlapping changes of a member, the later one holds", "[raft_node]") {
  form();
  for (const int i : {4, 5}) REQUIRE(launch(i).ok());
  world.cut(member(leader).id, "5");  // an address that stays silent
  const RaftMember first{"4", member(GENERATE(4, 5)).address, GENERATE(true, false)};
  const RaftMember second{"4", member(4).address, GENERATE(true, false)};
  const int gap_ms = GENERATE(0, 1, 100, 3000);
  CAPTURE(first.address, first.votes, second.votes, gap_ms);
  const auto earlier = nodes[leader]->set_member(first).future();
  run(gap_ms * 1ms);
  CHECK(code_of(nodes[leader]->set_member(second, {.timeout = 3s})) == Code::kOk);
  run(15s);
  CHECK(earlier.wait_for(0s) == std::future_status::ready);
  CHECK(view(leader).members.at(3).address == second.address);
  CHECK(view(leader).members.at(3).votes == second.votes);
}

TEST_CASE_METHOD(SimulatedRaft, "the last of many changes of a member holds, also across transfers",
                 "[raft_node]") {
  form();
  for (const int i : {4, 5}) REQUIRE(launch(i).ok());
  std::mt19937 generator(1);  // NOLINT(bugprone-random-generator-seed): repeatable
  for (int round = 0; round < 100; ++round) {
    CAPTURE(round);
    RaftNode& caller = *nodes[1 + round % 3];
    std::vector<std::future<Result<Unit>>> pending;
    if (generator() % 2 == 0)
      pending.push_back(
          nodes[std::stoi(view(1).leader)]->transfer_leadership(member(1 + round % 2).id).future());
    for (int i = 0; i < 5; ++i, run(generator() % 3 * 1ms)) {
      RaftMember some = member(generator() % 2 == 0 ? 4 : 5);
      some.votes = generator() % 2 == 0;
      pending.push_back(
          (generator() % 3 == 0 ? caller.remove_member(some.id) : caller.set_member(some)).future());
    }
    const RaftMember last{"4", member(4).address, generator() % 2 == 0};
    if (code_of(caller.set_member(last)) != Code::kOk) REQUIRE(code_of(caller.set_member(last)) == Code::kOk);
    run(3s);
    REQUIRE(std::ranges::any_of(view(1).members, [&](const RaftMember& each) {
      return each.id == last.id && each.votes == last.votes;
    }));
  }
}

TEST_CASE_METHOD(SimulatedRaft, "a member that is removed and added at once has to catch up", "[raft_node]") {
  form();
  RaftNode& caller = *nodes[GENERATE(true, false) ? leader : follower];
  const std::string id = member(6 - leader - follower).id;
  const auto other = caller.set_member({"4", member(4).address, false}).future();
  auto removed = caller.remove_member(id).future();
  CHECK(code_of(caller.set_member({id, member(9).address}, {.timeout = 5s})) == Code::kUnknownOutcome);
  REQUIRE(removed.wait_for(0s) == std::future_status::ready);
  CHECK(removed.get().ok());
  CHECK(view(leader).members.back().id == id);
  CHECK(!view(leader).members.back().votes);
}

TEST_CASE_METHOD(SimulatedRaft, "a lost promotion is not resent after a removal", "[raft_node]") {
  queued = true;
  form();
  REQUIRE(launch(4).ok());
  REQUIRE(code_of(nodes[follower]->set_member({"4", member(4).address, false})) == Code::kOk);
  int copies = 0;
  drops = [&](std::string& bytes) {
    return is_request(bytes, raft::Rpc::kRouted) && bytes.find(member(4).address) != std::string::npos &&
           bytes.find(member(follower).address) != std::string::npos && ++copies == 1;
  };
  const auto promotion = nodes[follower]->set_member(member(4)).future();
  run(50ms);
  REQUIRE(copies == 1);
  CHECK(code_of(nodes[follower]->remove_member("4")) == Code::kOk);
  run(15s);
  CHECK(copies == 1);
  CHECK(view(leader).members.size() == 3);
}

TEST_CASE_METHOD(SimulatedRaft, "a delayed promotion does not undo a removal", "[raft_node]") {
  queued = true;
  form();
  REQUIRE(launch(4).ok());
  REQUIRE(code_of(nodes[follower]->set_member({"4", member(4).address, false})) == Code::kOk);
  // While this older request is pending, the leader admits every later sequence number.
  const auto older = nodes[follower]->set_member(member(9)).future();
  run(15s);
  std::string delayed;
  drops = [&](std::string& bytes) {
    const bool is_promotion = is_request(bytes, raft::Rpc::kRouted) &&
                              bytes.find(member(4).address) != std::string::npos &&
                              bytes.find(member(follower).address) != std::string::npos;
    if (is_promotion) delayed = bytes;
    return is_promotion;
  };
  const auto promotion = nodes[follower]->set_member(member(4)).future();
  run(50ms);
  REQUIRE(!delayed.empty());
  drops = [](const std::string&) { return false; };
  REQUIRE(code_of(nodes[follower]->remove_member("4")) == Code::kOk);
  REQUIRE(older.wait_for(0s) == std::future_status::timeout);
  receivers[member(leader).address](delayed);
  run(15s);
  const RaftView after = view(leader);
  for (const RaftMember& each : after.members) CHECK(each.id != "4");
}

TEST_CASE_METHOD(SimulatedRaft, "a refused set_member() replaces no promotion", "[raft_node]") {
  form();
  RaftNode& caller = *nodes[GENERATE(true, false) ? leader : follower];
  const int gap_ms = GENERATE(0, 3000);
  const RaftMember invalid{"4", member(leader).address, GENERATE(true, false)};
  CAPTURE(gap_ms, invalid.votes);
  auto promotion = caller.set_member(member(4), {.timeout = 2min}).future();
  run(gap_ms * 1ms);
  CHECK(code_of(caller.set_member(invalid)) == Code::kInvalidArgument);
  REQUIRE(launch(4).ok());
  run(30s);
  REQUIRE(promotion.wait_for(0s) == std::future_status::ready);
  REQUIRE(promotion.get().status() == Status());
  CHECK(view(leader).members.at(3).votes);
}

TEST_CASE_METHOD(SimulatedRaft, "a failed membership change names its cause", "[raft_node]") {
  form();
  std::string cause;
  std::future<Result<Unit>> earlier;
  SECTION("an earlier change was refused") {
    earlier = nodes[follower]->set_member({"4", member(leader).address, false}).future();
    cause = "two servers have";
  }
  SECTION("the other servers are down") {
    for (const int i : {leader, 6 - leader - follower}) world.crash(std::move(nodes[i]));
    cause = "did not reply";
  }
  const Status status = world.wait(nodes[follower]->set_member(member(4), {.timeout = 25s})).status();
  CHECK(status.code() == Code::kUnavailable);
  CHECK_THAT(status.message(), Catch::Contains(cause));
}

TEST_CASE_METHOD(SimulatedRaft, "a voter whose removal fails is not moved", "[raft_node]") {
  form();
  const std::string id = member(leader).id;
  const auto removal = nodes[follower]->remove_member(id, {.timeout = 1us}).future();
  CHECK(code_of(nodes[follower]->set_member({id, member(9).address})) == Code::kUnavailable);
}

TEST_CASE_METHOD(SimulatedRaft, "a refused set_member() takes no vote", "[raft_node]") {
  form();
  CHECK(code_of(nodes[leader]->set_member({member(follower).id, member(leader).address, false})) ==
        Code::kInvalidArgument);
  for (const RaftMember& each : view(leader).members) CHECK(each.votes);
}

TEST_CASE_METHOD(SimulatedRaft, "a new member that is down does not block the preferred leader",
                 "[raft_node]") {
  form();
  CHECK(code_of(nodes[leader]->set_member(member(4), {.timeout = 3s})) == Code::kUnknownOutcome);
  options.leader_priority = 1;
  restart(follower);
  run(20s);
  CHECK(view(leader).leader == member(follower).id);
  REQUIRE(launch(4).ok());
  CHECK(code_of(nodes[leader]->set_member(member(4))) == Code::kOk);
}

TEST_CASE_METHOD(SimulatedRaft, "equal priorities move no leader", "[raft_node]") {
  options.leader_priority = 1;
  form();
  const std::uint64_t term = view(1).term;
  run(1min);
  CHECK(view(1).term == term);
}

/// Counts commands. Each call waits while `blocked` is set.
struct GatedCounter final : StateMachine {
  void pass() {
    ++calls;
    while (blocked) std::this_thread::sleep_for(5ms);
  }
  Status apply(std::span<Command> commands) override {
    pass();
    for (Command& command : commands) command.result = std::to_string(++count);
    return {};
  }
  SnapshotWriter snapshot() override {
    pass();
    return [text = std::to_string(count)](const SnapshotSink& sink) { return sink(text); };
  }
  Status restore(std::string_view state) override {
    count = std::stoi(std::string(state));
    return {};
  }
  std::atomic<bool> blocked = false;
  std::atomic<int> calls = 0, count = 0;
};

/// Nodes with real threads and files, on a loopback network of this process.
struct ThreadedRaft {
  ThreadedRaft() = default;
  ThreadedRaft(const ThreadedRaft&) = delete;
  ThreadedRaft& operator=(const ThreadedRaft&) = delete;
  ~ThreadedRaft() {
    block(false);
    nodes.clear();
    std::filesystem::remove_all(folder);
  }
  static RaftMember member(int i) {
    const int process = ::getpid();
    return {std::to_string(i), "127." + std::to_string(process / 250 % 250 + 1) + "." +
                                   std::to_string(process % 250) + "." + std::to_string(i) + ":7100"};
  }
  RaftOptions options_of(int i) const {
    RaftOptions own = options;
    own.id = member(i).id;
    own.address = member(i).address;
    own.data_dir = folder + "/" + own.id;
    return own;
  }
  void start(int i) {
    nodes.erase(i);
    auto node = RaftNode::start(options_of(i), states[i] = std::make_shared<GatedCounter>());
    REQUIRE(node.status() == Status());
    nodes[i] = *std::move(node);
  }
  void form(int size) {
    for (int i = 1; i <= size; ++i) options.first_members.push_back(member(i));
    for (int i = 1; i <= size; ++i) start(i);
    REQUIRE(nodes[1]->propose("first").get().ok());
    for (const auto& node : nodes) REQUIRE(node.second->read_barrier().get().ok());
  }
  void block(bool blocked) const {
    for (const auto& state : states) state.second->blocked = blocked;
  }
  RaftView view(int i) {
    auto watch = nodes[i]->watch();
    return *watch.first().get()->value;
  }

  /// In memory, because a leader yields when its disk stalls.
  std::string folder =
      (::access("/dev/shm", W_OK) == 0 ? "/dev/shm" : std::filesystem::temp_directory_path()) /
      ("raft_operations-" + std::to_string(::getpid()));
  RaftOptions options{.election_timeout = 1s, .apply_on_worker = true};
  std::map<int, std::shared_ptr<GatedCounter>> states;
  std::map<int, std::unique_ptr<RaftNode>> nodes;
};

TEST_CASE_METHOD(ThreadedRaft, "a call of ten election timeouts causes no election", "[raft_node]") {
  options.backlog_bytes = 1000;
  form(3);
  const RaftView before = view(1);
  const int leader = std::stoi(before.leader), follower = leader % 3 + 1;
  block(true);
  auto snapshot = nodes[follower]->snapshot().future();
  std::vector<std::future<Result<std::string>>> results(40);
  for (std::size_t i = 0; i < results.size(); ++i)
    results[i] = nodes[i % 2 == 0 ? leader : follower]->propose(std::string(100, 'x')).future();
  CHECK(nodes[leader]->propose("late", {.timeout = 10 * options.election_timeout}).get().status().code() ==
        Code::kUnavailable);
  for (const auto& state : states) CHECK(state.second->calls == 2);
  block(false);
  CHECK(snapshot.get().ok());
  for (auto& result : results) CHECK(result.get().ok());
  CHECK(*nodes[leader]->propose("last").get() == "42");
  for (const auto& node : nodes) CHECK(view(node.first).term == before.term);
}

TEST_CASE_METHOD(ThreadedRaft, "a node waits for the running call, and releases its state machine",
                 "[raft_node][stop]") {
  form(1);
  const std::shared_ptr<GatedCounter>& state = states[1];
  block(true);
  auto result = nodes[1]->propose("x").future();
  while (state->calls < 2) std::this_thread::sleep_for(1ms);
  auto backup = nodes[1]->backup(folder + "/backup", Consistency::kStale).future();
  auto stopped = std::async(std::launch::async, [&] { nodes[1].reset(); });
  CHECK(result.get().status().code() == Code::kUnknownOutcome);
  CHECK(backup.get().status().code() == Code::kCancelled);
  CHECK(stopped.wait_for(50ms) == std::future_status::timeout);
  block(false);
  stopped.get();
  CHECK(state.use_count() == 1);
}

TEST_CASE_METHOD(ThreadedRaft, "a damaged, truncated or foreign backup leaves the state", "[raft_node]") {
  form(1);
  const std::string path = folder + "/backup";
  CHECK(nodes[1]->backup(folder).get().status().code() == Code::kInvalidArgument);
  CHECK(nodes[1]->restore(folder).get().status().code() == Code::kInvalidArgument);
  REQUIRE(nodes[1]->backup(path).get().ok());
  REQUIRE(nodes[1]->propose("x").get().ok());
  SECTION("truncated") {
    for (auto size = std::filesystem::file_size(path); size > 0; size -= size > 7 ? 7 : 1) {
      std::filesystem::resize_file(path, size - 1);
      REQUIRE(nodes[1]->restore(path).get().status().code() == Code::kInvalidArgument);
    }
  }
  SECTION("damaged") { std::fstream(path).seekp(-40, std::ios::end) << "damage"; }
  SECTION("foreign") {
    options.application = "other";
    start(1);
  }
  CHECK(nodes[1]->restore(path).get().status().code() == Code::kInvalidArgument);
  CHECK(*nodes[1]->propose("x").get() == "3");
}

TEST_CASE_METHOD(ThreadedRaft, "a recovery names its losses, and the cluster grows again", "[raft_node]") {
  form(3);
  const auto state = [] { return std::make_shared<GatedCounter>(); };
  const int best = std::stoi(view(1).leader), behind = best % 3 + 1;
  CHECK(RaftNode::recover(options_of(best), state()).status().code() == Code::kUnavailable);
  nodes.erase(behind);
  REQUIRE(nodes[best]->propose("x").get().ok());
  nodes.clear();
  CHECK(RaftNode::plan_recovery(options_of(9), state()).status().code() == Code::kInvalidArgument);
  const Result<RaftRecovery> plan = RaftNode::plan_recovery(options_of(best), state());
  REQUIRE(plan.status() == Status());
  CHECK(RaftNode::plan_recovery(options_of(behind), state())->last_index < plan->last_index);
  const auto untouched = state();
  const Result<RaftRecovery> done = RaftNode::recover(options_of(best), untouched);
  CHECK(untouched->count == 0);
  REQUIRE(done.status() == Status());
  CHECK(done->summary == plan->summary);
  CHECK(done->removed.size() == 2);

  options.first_members.clear();
  CHECK(RaftNode::recover(options_of(4), state()).status().code() == Code::kFailedPrecondition);
  CHECK(!std::filesystem::exists(options_of(4).data_dir));
  RaftOptions mistyped = options_of(behind);
  mistyped.id = "x";
  CHECK(RaftNode::recover(mistyped, state()).status().code() == Code::kFailedPrecondition);
  for (const int i : {best, behind, 4}) start(i);
  CHECK(nodes[best]->set_member(member(behind), {.timeout = 30s}).get().status().code() ==
        Code::kFailedPrecondition);
  REQUIRE(nodes[best]->set_member(member(4), {.timeout = 30s}).get().ok());
  CHECK(*nodes[4]->propose("x").get() == "3");
}

}  // namespace
}  // namespace discovery
