// Servers with damaged or full disks, and recoveries by an operator.

#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/raft/node_world.h"

namespace discovery::raft {
namespace {

using std::chrono_literals::operator""s;

constexpr const char* kFirstLogFile = "/data/raft/log/00000000000000000001.log";

void damage_word(World& world, std::size_t at, const std::string& word) {
  env::SimFiles& files = world.places[at].machine->sim_files();
  const std::size_t offset = files.read(kFirstLogFile, 1U << 30)->find(word);
  REQUIRE(offset != std::string::npos);
  files.rot(kFirstLogFile, offset);
}

/// A start that loses power after so many steps of the disk, and then an ordinary one.
void start_with_power_loss(World& world, std::size_t at, std::uint64_t steps) {
  world.places[at].machine->sim_files().lose_power_after(steps);
  (void)world.start(at);
  world.crash(at);
  REQUIRE(world.start(at) == Status());
}

TEST_CASE("A server that has lost an entry does not vote, however its repair is interrupted",
          "[raft][repair]") {
  const auto damage = GENERATE(as<std::string>(), "entry", "log file", "term");
  for (std::uint64_t steps = 0; steps < 45; ++steps) {
    CAPTURE(damage, steps);
    World world(3, steps + 1);
    world.write("one");
    REQUIRE(world.agreed("one "));
    const std::size_t leader = world.await_leader(), damaged = (leader + 1) % 3, behind = (leader + 2) % 3;
    world.stop(behind);
    world.write("precious");
    world.stop(leader);
    world.stop(damaged);
    env::SimFiles& files = world.places[damaged].machine->sim_files();
    if (damage == "entry") damage_word(world, damaged, "precious");
    if (damage == "log file") REQUIRE(files.remove(kFirstLogFile).ok());
    if (damage == "term") files.rot("/data/raft/term", 20);
    start_with_power_loss(world, damaged, steps);
    world.places[damaged].node->set_origin(Origin::kNew);
    REQUIRE(world.start(behind).ok());
    world.simulation.run_for(6s);
    REQUIRE_FALSE(world.leader());

    REQUIRE(world.start(leader).ok());
    REQUIRE(world.agreed("one precious "));
    world.simulation.run_for(1s);
    world.stop(leader);
    world.write("voted");
  }
}

TEST_CASE("Damage below a snapshot costs nothing, however the repair is interrupted", "[raft][repair]") {
  for (std::uint64_t steps = 0; steps < 45; ++steps) {
    CAPTURE(steps);
    World world(1, steps + 1, /*snapshot_bytes=*/10);
    world.write("one");
    world.propose(0, "covered");
    world.simulation.run_for(1s);
    world.write("obsolete-value");
    world.simulation.run_for(1s);
    world.write("last");
    world.stop(0);
    env::SimFiles& files = world.places[0].machine->sim_files();
    const std::string path = "/data/raft/log/" + files.list("/data/raft/log")->back();
    const std::size_t offset = files.read(path, 1U << 30)->find("obsolete");
    REQUIRE(offset != std::string::npos);
    files.rot(path, offset);
    start_with_power_loss(world, 0, steps);
    REQUIRE(world.places[0].words->text == "one covered obsolete-value last ");
  }
}

TEST_CASE("A leader sends a snapshot in place of an entry that it cannot read", "[raft][repair]") {
  World world(3, 1, /*snapshot_bytes=*/64 << 20);
  world.write("one");
  const std::size_t leader = world.await_leader(), away = (leader + 1) % 3;
  world.stop(away);
  world.write("precious");
  for (int i = 0; i < 18; ++i) world.write(std::string(1 << 20, 'x'));  // more than stays in memory
  damage_word(world, leader, "precious");
  REQUIRE(world.start(away).ok());
  CHECK(world.agreed(world.places[leader].words->text));
}

TEST_CASE("A recovery skips the indexes of the lost servers, however it is interrupted", "[raft][repair]") {
  const std::size_t survivors = GENERATE(1U, 2U);
  for (std::uint64_t steps = 0; steps < 50; steps += survivors) {
    CAPTURE(survivors, steps);
    World world(5, steps + 1, /*snapshot_bytes=*/100);
    world.write("one");
    REQUIRE(world.agreed("one "));
    std::vector<Server> members;
    for (std::size_t at = 0; at < survivors; ++at) {
      world.stop(at);
      members.push_back({Server::kVoter, World::id(at), World::address(at)});
    }
    for (int i = 0; i < 20; ++i) world.write("lost");
    const Index used = world.places[world.await_leader()].node->applied();
    for (std::size_t at = survivors; at < 5; ++at) world.stop(at);
    for (std::size_t at = 0; at < survivors; ++at) {
      world.places[at].recover = members;
      REQUIRE(world.start(at).ok());
    }
    world.places[0].machine->sim_files().lose_power_after(steps);
    world.simulation.run_for(3s);
    world.crash(0);
    REQUIRE(world.start(0) == Status());
    world.simulation.run_for(5s);
    REQUIRE(world.places[world.await_leader()].node->applied() > used);
    world.write("two");
    REQUIRE(world.agreed("one two "));
  }
}

TEST_CASE("A damaged server takes part in no recovery with others", "[raft][repair]") {
  World world(3);
  world.write("precious");
  REQUIRE(world.agreed("precious "));
  world.simulation.run_for(1s);
  world.places[0].recover = world.places[0].node->core().configuration().servers;
  for (std::size_t at = 0; at < 3; ++at) world.stop(at);
  damage_word(world, 0, "precious");
  CHECK_THAT(world.start(0).message(), Catch::Contains("List only the server with the most data"));
  world.stop(0);
  world.places[1].recover = {{Server::kVoter, World::id(1), World::address(1)}};
  REQUIRE(world.start(1).ok());
  CHECK(world.agreed("precious "));
}

TEST_CASE("A server that is still catching up takes part in no recovery with others", "[raft][repair]") {
  World world(3);
  for (int i = 0; i < 30; ++i) world.write(std::string(20'000, 'x'));
  const std::size_t leader = world.await_leader(), wiped = (leader + 1) % 3;
  Place& place = world.places[wiped];
  world.stop(wiped);
  place.directory = "/data/empty";
  REQUIRE(world.start(wiped).ok());
  world.write("more");
  REQUIRE(world.simulation.run_until([&] { return place.node->core().durable() > 1; }, 10s));
  REQUIRE(place.node->core().durable() < world.places[leader].node->core().commit());
  place.recover = place.node->core().configuration().servers;
  for (std::size_t at = 0; at < 3; ++at) world.crash(at);
  CHECK_THAT(world.start(wiped).message(), Catch::Contains("List only the server with the most data"));
}

TEST_CASE("A founder that was given other members gets the leader's", "[raft][repair]") {
  World world(3);
  const Configuration members = world.places[0].node->core().configuration();
  Place& odd = world.places[2];
  world.stop(2);
  odd.directory = "/data/odd";
  odd.founders = members.servers;
  SECTION("another address") { odd.founders[0].address = World::address(7); }
  SECTION("another server") { odd.founders.push_back({Server::kVoter, World::id(7), World::address(7)}); }
  world.write("one");
  REQUIRE(world.start(2).ok());
  REQUIRE(world.agreed("one "));
  CHECK(odd.node->core().configuration() == members);
  CHECK(world.has_logged(2, "bootstrapped with other members"));
  CHECK_FALSE(world.has_logged(1, "bootstrapped with other members"));

  world.simulation.run_for(1s);
  world.stop(2);
  REQUIRE(world.start(2).ok());
  CHECK(odd.node->core().configuration() == members);
}

TEST_CASE("The index after a lost history rises with each use of one backup", "[raft][repair]") {
  const std::chrono::system_clock::time_point now(1'800'000'000s);
  const Index first = index_after_lost_history(200, now);
  CHECK(index_after_lost_history(200, now + 1s) > first + 900'000);
  CHECK(index_after_lost_history(200, std::chrono::system_clock::time_point(10s)) > 1'000'000'000);
  CHECK(index_after_lost_history(first, now - 1s) > first + 1'000'000'000);
  CHECK(index_after_lost_history(200, std::chrono::system_clock::time_point::max()) < Index{1} << 53);
}

TEST_CASE("A follower with a full disk knows since when it is behind", "[raft][repair]") {
  World world(3);
  world.write("one");
  const Place& follower = world.places[(world.await_leader() + 1) % 3];
  const auto age = [&] { return follower.machine->clock().monotonic() - follower.node->core().current_at(); };
  world.simulation.run_for(10s);
  CHECK(age() < 1s);
  follower.machine->sim_files().set_faults({.capacity = 0});
  world.write(std::string(2 << 20, 'x'));
  for (int i = 0; i < 5; ++i) world.write("more");
  world.simulation.run_for(5s);
  CHECK(age() > 4s);
  follower.machine->sim_files().set_faults({});
  world.simulation.run_for(3s);
  CHECK(age() < 1s);
}

}  // namespace
}  // namespace discovery::raft
