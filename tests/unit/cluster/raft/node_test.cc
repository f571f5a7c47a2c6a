// Servers with their disks and connections, in a simulated world.

#include "lib/cluster/raft/node.h"

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/messages.h"
#include "lib/cluster/raft/tcp_transport.h"
#include "lib/cluster/raft/wire.h"
#include "lib/foundation/sim/sim_env.h"
#include "tests/unit/cluster/raft/node_world.h"

namespace discovery::raft {
namespace {

using namespace std::chrono_literals;

TEST_CASE("A server that is alone leads at once, and keeps what it has confirmed", "[raft][node]") {
  World world(1);
  CHECK(world.places[0].words->leads);
  world.write("one");
  world.write("two");
  CHECK(world.places[0].node->reads_at_once());
  CHECK(world.barrier(0).ok());
  world.crash(0);
  REQUIRE(world.start(0).ok());
  CHECK(world.places[0].words->leads);
  CHECK(world.places[0].words->text == "one two ");
}

struct Noting final : SnapshotStore {
  Status open() override { return {}; }
  Result<std::optional<StoredSnapshot>> load(std::vector<std::string>&) override {
    return std::optional<StoredSnapshot>();
  }
  Result<Index> save(SnapshotMeta, std::chrono::system_clock::time_point, const WriteState&,
                     std::size_t) override {
    hurried.push_back(haste);
    return Index{0};
  }
  Result<std::vector<Index>> list() override { return std::vector<Index>(); }
  Status set_aside(Index, env::Files&, const std::string&) override { return {}; }
  void hurry(bool wanted) noexcept override { haste = wanted; }

  bool haste = false;
  std::vector<bool> hurried;
};

TEST_CASE("Snapshots hurry after a burst of writes, but not long after", "[raft][node]") {
  World world(1, /*seed=*/1, /*snapshot_bytes=*/10'000);
  const auto store = std::make_shared<Noting>();
  world.stop(0);
  world.places[0].snapshots = store;
  REQUIRE(world.start(0).ok());
  world.propose(world.await_leader(), std::string(15'000, 'x'));
  const bool soon = GENERATE(true, false);
  world.simulation.run_for(soon ? 5s : 120s);
  world.propose(0, std::string(10'500, 'x'));
  world.simulation.run_for(5s);
  CHECK(store->hurried == std::vector<bool>{true, soon});
}

TEST_CASE("A snapshot that began early hurries once writes overtake it", "[raft][node]") {
  World world(1, /*seed=*/1, /*snapshot_bytes=*/10'000);
  const auto store = std::make_shared<Noting>();
  world.stop(0);
  world.places[0].snapshots = store;
  REQUIRE(world.start(0).ok());
  world.write(std::string(39'900, 'x'));  // almost as much log as may be retained
  world.simulation.run_for(120s);
  // These are applied in several turns, the first of which starts the snapshot.
  const bool many = GENERATE(true, false);
  for (int i = 0; i < (many ? 9'000 : 2'000); ++i) world.propose(0, "x");
  world.simulation.run_for(5s);
  CHECK(store->hurried.at(1) == many);
}

TEST_CASE("Three servers agree, and go on without one", "[raft][node]") {
  World world(3, GENERATE(1U, 2U, 3U));
  world.write("one");
  CHECK(world.agreed("one "));
  const std::size_t first = world.await_leader();
  for (std::size_t i = 0; i < 3; ++i) CHECK(world.barrier(i).ok());
  const std::size_t follower = (first + 1) % 3;
  const Ending refused = world.propose(follower, "x");
  REQUIRE(refused->has_value());
  CHECK((*refused)->code() == Code::kNotLeader);

  world.crash(first);
  const Duration gone = world.simulation.now();
  world.write("two");
  CHECK(world.simulation.now() - gone < 3s);
  REQUIRE(world.start(first).ok());
  CHECK(world.agreed("one two "));
  CHECK(world.leader() != first);
}

TEST_CASE("Who was away for long gets a snapshot, and who is new as well", "[raft][node]") {
  World world(3, 4, 2 << 20);  // the log goes in files of eight megabytes
  const std::size_t away = (world.await_leader() + 1) % 3;
  world.stop(away);
  std::string text;
  for (int i = 0; i < 30; ++i) {
    const std::string word = std::to_string(i) + std::string(1 << 20, 'a');
    world.write(word);
    text += shown(word);
  }
  world.simulation.run_for(1s);
  REQUIRE(world.start(away).ok());
  CHECK(world.agreed(text));
  CHECK(world.places[away].words->restored > 0);

  const std::size_t fourth = world.add();
  std::optional<Status> added;
  world.places[world.await_leader()].node->change(
      {Change::Kind::kAddVoter, World::id(fourth), World::address(fourth)},
      [&](Status status) { added = std::move(status); });
  REQUIRE(world.simulation.run_until([&] { return added.has_value(); }, 10s));
  CHECK(added->ok());
  CHECK(world.agreed(text));
  const Core& core = world.places[fourth].node->core();
  CHECK(world.simulation.run_until([&] { return core.configuration().voters() == 4; }, 1s));
  CHECK(world.barrier(fourth).ok());
}

TEST_CASE("Leadership is handed over without a pause that anybody would notice", "[raft][node]") {
  World world(3, 5);
  world.write("one");
  const std::size_t first = world.await_leader();
  const std::size_t next = (first + 1) % 3;
  std::optional<Status> done;
  world.places[first].node->transfer(World::id(next), [&](Status status) { done = std::move(status); });
  CHECK(world.simulation.run_until([&] { return world.places[next].words->leads; }, 100ms));
  REQUIRE(done.has_value());
  CHECK(done->ok());
  CHECK_FALSE(world.places[first].words->leads);
  world.write("two");
  CHECK(world.agreed("one two "));
}

TEST_CASE("A leader that is cut off serves nobody, and its last word is lost for good or not at all",
          "[raft][node]") {
  World world(3, 6);
  world.write("one");
  const std::size_t first = world.await_leader();
  for (std::size_t i = 0; i < 3; ++i)
    if (i != first) world.simulation.block(*world.places[first].machine, *world.places[i].machine);
  const Ending lost = world.propose(first, "lost");
  REQUIRE(world.simulation.run_until([&] { return !world.places[first].words->leads; }, 3s));
  CHECK_FALSE(world.places[first].node->reads_at_once());
  world.write("two");
  for (std::size_t i = 0; i < 3; ++i)
    if (i != first) world.simulation.unblock(*world.places[first].machine, *world.places[i].machine);
  CHECK(world.agreed("one two "));
  REQUIRE(world.simulation.run_until([&] { return lost->has_value(); }, 10s));
  CHECK_FALSE((*lost)->ok());
}

TEST_CASE("Reads wait for the next leader, and who has led before learns what became of each change",
          "[raft][node]") {
  World world(3, 7);
  world.write("one");
  const std::size_t first = world.await_leader();
  const auto cut = [&](bool off) {
    for (std::size_t i = 0; i < 3; ++i) {
      if (i == first) continue;
      const env::SimEnv &a = *world.places[first].machine, &b = *world.places[i].machine;
      off ? world.simulation.block(a, b) : world.simulation.unblock(a, b);
    }
  };
  cut(true);
  std::vector<Ending> lost;
  for (int i = 0; i < 3; ++i) lost.push_back(world.propose(first, "lost"));
  CHECK(world.barrier((first + 1) % 3).ok());
  world.write("two");
  cut(false);
  // The same places in the log have others' entries by now, and soon its own again.
  CHECK(world.agreed("one two "));
  std::optional<Status> done;
  world.places[world.await_leader()].node->transfer(World::id(first),
                                                    [&](Status status) { done = std::move(status); });
  REQUIRE(world.simulation.run_until([&] { return world.places[first].words->leads; }, 5s));
  const Ending three = world.propose(first, "three");
  REQUIRE(world.simulation.run_until([&] { return three->has_value(); }, 5s));
  CHECK((*three)->ok());
  for (const Ending& each : lost) {
    REQUIRE(world.simulation.run_until([&] { return each->has_value(); }, 5s));
    CHECK_FALSE((*each)->ok());
  }
  CHECK(world.agreed("one two three "));
}

TEST_CASE("Continuous reads survive the loss of any follower", "[raft][node]") {
  const std::size_t servers = GENERATE(3U, 5U);
  World world(servers, 9);
  world.write("one");
  const std::size_t leader = world.await_leader();
  const env::SimEnv& machine = *world.places[leader].machine;
  for (std::size_t step = 1; step < servers; ++step) {
    const env::SimEnv& follower = *world.places[(leader + step) % servers].machine;
    for (int read = 0; read < 20; ++read) REQUIRE(world.barrier(leader).ok());
    world.simulation.block(machine, follower);
    const Duration began = world.simulation.now();
    for (int read = 0; read < 20; ++read) REQUIRE(world.barrier(leader).ok());
    CHECK(world.simulation.now() - began < 200ms);  // one heartbeat interval, once
    world.simulation.unblock(machine, follower);
    world.simulation.run_for(2s);
  }
  CHECK(world.leader() == leader);
}

TEST_CASE("A command for which there is no memory comes again, and once", "[raft][node]") {
  World world(1);
  for (const char* word : {"one", "large", "two"}) world.write(word);
  CHECK(world.places[0].words->text == "one large two ");
  CHECK(world.places[0].words->refusals < 0);
}

TEST_CASE("Whoever opens the port and is no server does no harm", "[raft][node]") {
  World world(3, 8);
  env::SimEnv& stranger = world.simulation.add_env("stranger");
  std::vector<std::unique_ptr<env::Stream>> streams;
  const std::string snapshot = encode_request(
      {"x", "y", 1, {}, SnapshotRequest{SnapshotMark{{1, 1}, {{{Server::kVoter, "x", "x:1"}}}, 1}, {}}},
      "x:1", std::uint64_t{7} << 30);
  for (std::size_t i = 0; i < 2 * TcpTransport::kMostSessions; ++i) {
    stranger.connect({"10.0.0.1", 8300}, 1s, [&, i](Result<std::unique_ptr<env::Stream>> stream) {
      REQUIRE(stream.ok());
      streams.push_back(*std::move(stream));
      static const std::string kJunk[] = {"\1\377\377\377\377", "GET / HTTP/1.1\r\n\r\n", "\1",
                                          "\1" + snapshot};
      const std::string_view piece = kJunk[i % 4];
      streams.back()->write(std::span(&piece, 1), [](const Status&) {});
    });
  }
  world.simulation.run_for(1s);
  REQUIRE(streams.size() == 2 * TcpTransport::kMostSessions);
  for (int i = 0; i < 20; ++i) world.write("word");
  std::string text;
  for (int i = 0; i < 20; ++i) text += "word ";
  CHECK(world.agreed(text));
}

TEST_CASE("A disk that fails ends a server's part; a full one does not", "[raft][node]") {
  World world(1);
  world.write("one");
  env::SimFiles& disk = world.places[0].machine->sim_files();
  SECTION("full") {
    disk.set_faults({.capacity = 0});
    const Ending refused = world.propose(0, std::string(2 << 20, 'x'));
    REQUIRE(world.simulation.run_until([&] { return refused->has_value(); }, 5s));
    CHECK((*refused)->code() == Code::kUnavailable);
    CHECK(world.barrier(0).ok());
    disk.set_faults({});
    world.simulation.run_for(1s);
    world.write("two");
    CHECK(world.places[0].words->text == "one two ");
  }
  SECTION("broken") {
    disk.set_faults({.fail_sync = 1});
    const Ending unknown = world.propose(0, "x");
    REQUIRE(world.simulation.run_until([&] { return unknown->has_value(); }, 5s));
    CHECK((*unknown)->code() == Code::kUnknownOutcome);
    CHECK_FALSE(world.places[0].fatal.ok());
    CHECK_FALSE(world.places[0].words->leads);
    CHECK(world.barrier(0).code() == Code::kUnavailable);
  }
  SECTION("and so does a command that cannot be read") {
    const Ending unknown = world.propose(0, "unreadable");
    REQUIRE(world.simulation.run_until([&] { return unknown->has_value(); }, 5s));
    CHECK_FALSE(world.places[0].fatal.ok());
  }
}

TEST_CASE("A leader with a full disk hands over, and logs the cause once", "[raft][node]") {
  World world(3);
  world.write("one");
  const std::size_t full = world.await_leader();
  env::SimEnv& machine = *world.places[full].machine;
  machine.sim_files().set_faults({.capacity = 0});
  world.propose(full, std::string(2 << 20, 'x'));
  world.simulation.run_for(1s);
  REQUIRE(world.await_leader() != full);
  world.write("two");
  world.simulation.run_for(10s);
  CHECK(std::ranges::count_if(machine.log_lines(), [](const env::SimLogLine& line) {
          return line.message.starts_with("writes are refused");
        }) == 1);
  machine.sim_files().set_faults({});
  CHECK(world.agreed("one " + shown(std::string(20, 'x')) + "two "));
}

TEST_CASE("A proposal with the longest timeout waits for a slow disk", "[raft][node]") {
  World world(1);
  world.write("one");
  world.places[0].machine->sim_files().set_faults({.longest_stall = 1min});
  const auto ending = std::make_shared<std::optional<Status>>();
  world.places[0].node->propose("two", Duration::max(), std::make_unique<Told>(ending));
  world.simulation.run_for(5min);
  CHECK(*ending == Status());
}

TEST_CASE("A leader whose disk stalls hands over, and logs the cause", "[raft][node]") {
  World world(3);
  world.write("one");
  const std::size_t stalled = world.await_leader();
  env::SimEnv& machine = *world.places[stalled].machine;
  machine.sim_files().set_faults({.longest_stall = 1h});
  world.propose(stalled, "two");
  world.simulation.run_for(5s);
  CHECK(world.await_leader() != stalled);
  CHECK(std::ranges::count_if(machine.log_lines(), [](const env::SimLogLine& line) {
          return line.message.find("the disk has stalled") != std::string::npos;
        }) == 1);
}

TEST_CASE("Servers whose votes outlast the transport's timeout replace their leader", "[raft][node]") {
  const std::size_t servers = GENERATE(3U, 5U);
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(servers, seed);
    World world(servers, seed);
    world.write("one");
    REQUIRE(world.agreed("one "));
    for (Place& place : world.places) place.machine->sim_files().set_faults({.longest_stall = 4s});
    world.crash(world.await_leader());
    CHECK(world.simulation.run_until([&] { return world.leader().has_value(); }, 1min));
  }
}

TEST_CASE("A restore takes effect everywhere or nowhere, whenever the power fails", "[raft][node][restore]") {
  const std::size_t servers = GENERATE(1U, 3U);
  const bool at_leader = GENERATE(true, false);
  std::set<std::string> outcomes;
  for (std::uint64_t steps = 0; steps < 45; ++steps) {
    CAPTURE(servers, at_leader, steps);
    World world(servers, steps + 1);
    world.write("old");
    const std::size_t leader = world.await_leader(), victim = at_leader ? leader : (leader + 1) % servers;
    world.places[victim].machine->sim_files().lose_power_after(steps);
    const Ending ending = world.replace(leader, "backup ", 1000);
    world.simulation.run_for(100ms);
    const bool confirmed = ending->has_value() && (*ending)->ok();
    const bool served =
        std::ranges::any_of(world.places, [](const Place& each) { return each.words->text == "backup "; });
    for (std::size_t at = 0; at < servers; ++at) world.crash(at);
    for (std::size_t at = 0; at < servers; ++at) REQUIRE(world.start(at).ok());
    world.write("new");
    const std::string text = world.places[world.await_leader()].words->text;
    REQUIRE((text == "backup new " || (text == "old new " && !confirmed && !served)));
    REQUIRE(world.agreed(text));
    outcomes.insert(text);
    world.simulation.run_for(1s);
    for (std::size_t at = 0; at < servers; ++at)
      for (const std::string& name : world.snapshot_files(at)) REQUIRE(name.ends_with(".tgz"));
  }
  CHECK(outcomes.size() == (at_leader || servers == 1 ? 2 : 1));
}

TEST_CASE("A restore that no follower can store is abandoned", "[raft][node][restore]") {
  World world(3);
  world.write("old");
  REQUIRE(world.agreed("old "));
  const std::size_t leader = world.await_leader();
  for (const std::size_t at : {(leader + 1) % 3, (leader + 2) % 3})
    world.places[at].machine->sim_files().set_faults({.fail_write = 1, .only = ".staged"});
  const Ending ending = world.replace(leader, "backup ", 1000);
  world.simulation.run_for(1s);
  CHECK(**world.propose(leader, "refused") == restore_in_progress());
  CHECK(world.barrier(leader).ok());
  CHECK(world.agreed("old "));
  const bool restarts = GENERATE(false, true);
  if (restarts) {
    world.crash(leader);
    REQUIRE(world.start(leader).ok());
  }
  world.simulation.run_for(45s);
  CHECK((*ending)->code() == Code::kUnknownOutcome);
  world.write("new");
  CHECK(world.agreed("old new "));
}

TEST_CASE("A server that cannot stage gets a restore early only if the quorum needs it",
          "[raft][node][restore]") {
  World world(3);
  world.write("old");
  const std::size_t leader = world.await_leader(), old = (leader + 1) % 3, other = (leader + 2) % 3;
  world.places[leader].words->old_server = World::id(old);
  world.places[other].machine->sim_files().set_faults({.fail_write = 1, .only = ".staged"});
  const Ending ending = world.replace(leader, "backup ", 1000);
  world.simulation.run_for(5s);
  CHECK(world.snapshot_files(old).empty());
  world.crash(other);
  REQUIRE(world.simulation.run_until([&] { return ending->has_value(); }, 5s));
  CHECK((*ending)->ok());
  CHECK(world.agreed("backup "));
}

TEST_CASE("A damaged record of a staged snapshot is refused", "[raft][restore]") {
  const StagedRecord record{{3, 7}, {{8, 3, EntryType::kNoop}, {9, 4, EntryType::kCommand, "data", "more"}}};
  const std::string bytes = encode(record);
  CHECK(decode_staged_record(bytes)->snapshot == record.snapshot);
  CHECK(decode_staged_record(bytes)->entries == record.entries);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string damaged = bytes;
    damaged[at] ^= 1;
    CHECK(decode_staged_record(damaged).status().code() == Code::kDataLoss);
    CHECK(decode_staged_record(bytes.substr(0, at)).status().code() == Code::kDataLoss);
  }
}

TEST_CASE("Nothing that was confirmed is lost while servers fall again and again", "[raft][node]") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    World world(3, seed, 3000);
    std::string text;
    for (int i = 0; i < 40; ++i) {
      const std::string word = std::to_string(i) + std::string(i % 7 * 30, '.');
      world.write(word);
      text += shown(word);
      if (i % 5 != 4) continue;
      const std::size_t at = i % 2 == 0 ? world.await_leader() : world.simulation.now().count() % 3;
      world.crash(at);
      REQUIRE(world.start(at).ok());
    }
    CHECK(world.agreed(text));
  }
}

}  // namespace
}  // namespace discovery::raft
