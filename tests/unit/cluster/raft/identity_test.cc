// Servers of different clusters keep apart, and those of one cluster find together.

#include <optional>
#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/raft/node_world.h"

namespace discovery::raft {
namespace {

using std::chrono_literals::operator""s;

ClusterId cluster_of(const World& world, std::size_t at) {
  return world.places[at].node->core().cluster_id();
}

void change_members(World& world, Change::Kind kind, std::size_t at) {
  std::optional<Status> changed;
  world.places[world.await_leader()].node->change({kind, World::id(at), World::address(at)},
                                                  [&](Status status) { changed = std::move(status); });
  REQUIRE(world.simulation.run_until([&] { return changed.has_value(); }, 10s));
  REQUIRE(*changed == Status());
}

/// Sends a request to the first server as Consul would, without a cluster ID.
void send_without_id(World& world, const std::string& from, AppendRequest request) {
  TcpTransport transport(*world.places[1].machine, {.address = World::address(1)});
  transport.start(from, [](const Message&) {});
  transport.send({Server::kVoter, World::id(0), World::address(0)},
                 {from, World::id(0), 50, {}, std::move(request)});
  world.simulation.run_for(std::chrono::milliseconds(100));
}

TEST_CASE("A cluster keeps its ID through a restore and restarts", "[raft][identity]") {
  World world(3);
  world.write("one");
  const ClusterId id = cluster_of(world, world.await_leader());
  REQUIRE(id != 0);
  world.replace(world.await_leader(), "backup ", 1000);
  REQUIRE(world.agreed("backup "));
  for (std::size_t at = 0; at < 3; ++at) {
    world.crash(at);
    REQUIRE(world.start(at).ok());
    CHECK(cluster_of(world, at) == id);
  }
}

TEST_CASE("Survivors share a new ID, and a server outside the recovery keeps its log", "[raft][identity]") {
  World world(3);
  world.write("one");
  REQUIRE(world.agreed("one "));
  world.simulation.run_for(1s);
  const ClusterId former = cluster_of(world, 0);
  std::vector<Server> members = world.places[0].node->core().configuration().servers;
  world.stop(0);
  world.write("late");
  const auto recover = [&](std::size_t at) {
    world.stop(at);
    world.places[at].recover = members;
    REQUIRE(world.start(at).ok());
  };
  world.stop(2);
  members.pop_back();
  recover(0);
  world.simulation.run_for(20s);
  REQUIRE_FALSE(world.leader());
  CHECK(world.has_logged(0, "survivors need the same peers.json"));

  world.stop(0);
  world.places[0].recover = members;
  world.places[0].machine->sim_files().lose_power_after(GENERATE(range(0U, 30U)));
  (void)world.start(0);
  world.crash(0);
  recover(0);
  std::swap(members.front(), members.back());
  recover(1);
  world.write("two");
  CHECK(world.agreed("one late two "));
  CHECK(cluster_of(world, 0) != former);

  recover(0);  // the same list once more, on one server
  world.simulation.run_for(10s);
  CHECK_FALSE(world.leader());
}

TEST_CASE("The survivor with the most entries leads, also against a majority", "[raft][identity]") {
  World world(7, GENERATE(range(1U, 4U)));
  world.write("one");
  REQUIRE(world.agreed("one "));
  world.simulation.run_for(1s);
  std::vector<Server> members = world.places[0].node->core().configuration().servers;
  const std::size_t best = GENERATE(2U, 3U);
  members.resize(2 * best - 1);  // of five, the last one stays down
  const Duration pause = GENERATE(10s, 60s);
  for (std::size_t at = 0; at < best; ++at) world.stop(at);
  world.write("late");
  for (std::size_t at = best; at < 7; ++at) world.stop(at);
  for (std::size_t at = 0; at <= best; ++at) {
    world.places[at].recover = members;
    REQUIRE(world.start(at).ok());
    world.simulation.run_for(pause);
  }
  world.write("two");
  CHECK(world.agreed("one late two "));
}

TEST_CASE("Survivors that wait for a lost server go on with a shorter list", "[raft][identity]") {
  World world(5, GENERATE(1U, 2U));
  world.write("one");
  REQUIRE(world.agreed("one "));
  world.simulation.run_for(1s);
  std::vector<Server> members = world.places[0].node->core().configuration().servers;
  for (std::size_t at = 2; at < 5; ++at) world.stop(at);
  const auto recover_with = [&](std::size_t listed) {
    members.resize(listed);
    for (std::size_t at = 0; at < 2; ++at) world.stop(at);
    for (std::size_t at = 0; at < 2; ++at) {
      world.places[at].recover = members;
      REQUIRE(world.start(at).ok());
    }
  };
  world.places[2].recover = std::vector(members.begin(), members.begin() + 3);
  world.places[2].recover.back().suffrage = Server::kNonVoter;
  CHECK_THAT(world.start(2).message(), Catch::Contains("only copy of committed entries"));
  world.stop(2);
  recover_with(3);
  world.simulation.run_for(60s);
  CHECK_THAT(std::string(world.places[0].node->obstacle()), Catch::Contains("peers.json without it"));
  recover_with(2);
  world.write("two");
  CHECK(world.agreed("one two "));
  CHECK(world.places[0].node->obstacle().empty());
}

TEST_CASE("A late survivor with a later term does not undo a recovery", "[raft][identity]") {
  World world(3, GENERATE(range(1U, 6U)));
  world.write("one");
  REQUIRE(world.agreed("one "));
  world.simulation.run_for(1s);
  const std::vector<Server> members = world.places[0].node->core().configuration().servers;
  for (std::size_t at = 0; at < 3; ++at) world.stop(at);
  // A leader whose first entry reaches nobody.
  for (std::size_t at = 1; at < 3; ++at) REQUIRE(world.start(at).ok());
  const auto leads = [&](std::size_t at) { return world.places[at].node->core().role() == Role::kLeader; };
  REQUIRE(world.simulation.run_until([&] { return leads(1) || leads(2); }, 60s));
  const std::size_t late = leads(1) ? 1 : 2;
  REQUIRE(world.places[late].node->core().log().last().term >
          world.places[3 - late].node->core().log().last().term);
  world.stop(3 - late);
  world.simulation.run_for(1s);
  world.stop(late);
  for (const std::size_t at : {std::size_t{0}, 3 - late, late}) {
    if (at == late) {
      world.simulation.run_for(15s);  // the others wait for it this long
      world.write("two");
    }
    world.places[at].recover = members;
    REQUIRE(world.start(at).ok());
  }
  world.simulation.run_for(10s);
  world.write("three");
  CHECK(world.agreed("one two three "));
}

TEST_CASE("A server of a former cluster with the same members is refused", "[raft][identity]") {
  World world(3, GENERATE(1U, 2U, 3U));
  world.write("former");
  REQUIRE(world.agreed("former "));
  const ClusterId former = cluster_of(world, 2);
  const Position last = world.places[2].node->core().last();
  const bool keeps_running = GENERATE(true, false);
  world.stop(2);
  for (const std::size_t at : {0, 1}) {
    world.stop(at);
    world.places[at].directory = "/data/new";
    REQUIRE(world.start(at).ok());
  }
  if (keeps_running) REQUIRE(world.start(2).ok());
  world.write("new");
  world.write("later");
  if (!keeps_running) REQUIRE(world.start(2).ok());
  world.simulation.run_for(40s);
  const std::size_t leader = world.await_leader();
  CHECK(world.places[leader].words->text == "new later ");
  CHECK(world.places[2].node->core().last() == last);
  CHECK_FALSE(world.barrier(2).ok());
  CHECK(world.has_logged(leader, format_cluster_id(former)));
  CHECK(world.has_logged(2, format_cluster_id(cluster_of(world, leader))));

  world.stop(1 - leader);  // the stranger completes no quorum
  world.simulation.run_for(30s);
  CHECK_FALSE(world.leader());

  REQUIRE(world.start(1 - leader).ok());
  world.stop(2);
  world.places[2].directory = "/data/new";
  REQUIRE(world.start(2).ok());
  CHECK(world.agreed("new later "));
}

TEST_CASE("A leader without an ID proposes none while a member that may have one is away",
          "[raft][identity]") {
  World world(3);
  world.write("one");
  world.replace(world.await_leader(), "backup ", 1000);  // the entry with the ID leaves the log
  REQUIRE(world.agreed("backup "));
  world.simulation.run_for(1s);
  const ClusterId earlier = cluster_of(world, 2);
  const bool one_remembers = GENERATE(true, false);
  for (std::size_t at = 0; at < 3; ++at) {
    world.stop(at);
    if (at < 2 || !one_remembers)
      REQUIRE(world.places[at].machine->files().remove("/data/raft/cluster-id").ok());
  }
  for (const std::size_t at : {0, 1}) REQUIRE(world.start(at).ok());
  world.write("two");
  world.simulation.run_for(10s);
  CHECK(cluster_of(world, world.await_leader()) == 0);
  REQUIRE(world.start(2).ok());
  world.simulation.run_for(5s);
  CHECK(cluster_of(world, 2) != 0);
  CHECK((cluster_of(world, 2) == earlier) == one_remembers);
  for (const std::size_t at : {0, 1}) CHECK(cluster_of(world, at) == cluster_of(world, 2));
}

TEST_CASE("A leader without an ID cannot replace committed entries", "[raft][identity]") {
  World world(3);
  world.write("one");
  REQUIRE(world.agreed("one "));
  const Position last = world.places[0].node->core().last();
  const AppendRequest other{
      {last.term, last.index - 1}, last.index, {{last.index, 50, EntryType::kCommand, "x"}}};
  send_without_id(world, "stranger", other);
  CHECK(world.places[0].node->core().term() == last.term);
  CHECK(world.places[0].fatal.ok());

  for (const std::size_t at : {1, 2}) world.stop(at);
  world.simulation.run_for(60s);
  send_without_id(world, "stranger", other);
  CHECK(world.places[0].node->core().term() == last.term);
  for (int restarts = 0; restarts < 2; ++restarts) {
    send_without_id(world, World::id(1), other);
    CHECK_THAT(std::exchange(world.places[0].fatal, {}).message(), Catch::Contains("contradicts"));
    world.stop(0);
    REQUIRE(world.start(0).ok());
    REQUIRE(world.places[0].node->core().last() == last);
  }
  if (GENERATE(false, true)) {  // the message's second remedy
    world.stop(0);
    world.places[0].directory = "/data/new";
    REQUIRE(world.start(0).ok());
  }
  for (const std::size_t at : {1, 2}) REQUIRE(world.start(at).ok());
  CHECK(world.agreed("one "));
}

TEST_CASE("A log without an ID is not taken for that of a cluster founded with one", "[raft][identity]") {
  World world(3);
  world.write("ours");
  world.write("later");
  const std::size_t stranger = (world.await_leader() + 1) % 3;
  Place& place = world.places[stranger];
  const std::vector<Entry> former = {
      {1, 1, EntryType::kConfiguration, encode(place.node->core().configuration())},
      {2, 2, EntryType::kNoop},
      {3, 2, EntryType::kCommand, "theirs"}};
  world.stop(stranger);
  place.directory = "/former";
  env::Files& files = place.machine->files();
  REQUIRE(files.make_directory("/former/log").ok());
  REQUIRE(save_hard_state(files, "/former/term", {2}).ok());
  REQUIRE(file_log_backend()->open(files, "/former/log", 0)->store->append(former).ok());
  REQUIRE(world.start(stranger).ok());
  world.simulation.run_for(10s);
  CHECK(place.words->text.empty());
  CHECK(world.has_logged(stranger, "a cluster without an ID"));
}

TEST_CASE("A server votes for a member that was added while it was away, given the cluster ID",
          "[raft][identity]") {
  World world(3);
  world.write("one");
  world.replace(world.await_leader(), "backup ", 1000);  // the entry with the ID leaves the log
  REQUIRE(world.agreed("backup "));
  world.simulation.run_for(1s);
  const bool has_id = GENERATE(true, false);
  for (std::size_t at = 0; at < 3; ++at) {
    world.stop(at);
    if (!has_id) REQUIRE(world.places[at].machine->files().remove("/data/raft/cluster-id").ok());
  }
  for (const std::size_t at : {0, 1}) REQUIRE(world.start(at).ok());
  const std::size_t leader = world.await_leader(), away = 2, leaving = 1 - leader;
  change_members(world, Change::Kind::kAddVoter, world.add());
  change_members(world, Change::Kind::kRemove, leaving);
  REQUIRE((cluster_of(world, leader) != 0) == has_id);
  world.stop(leaving);
  world.stop(leader);
  REQUIRE(world.start(away).ok());
  if (!has_id) {
    world.simulation.run_for(30s);
    REQUIRE_FALSE(world.leader());
    const std::size_t added = 3;
    for (const std::size_t at : {away, added}) {
      world.stop(at);
      world.places[at].recover = {{Server::kVoter, World::id(away), World::address(away)},
                                  {Server::kVoter, World::id(added), World::address(added)}};
      REQUIRE(world.start(at).ok());
    }
  }
  world.write("two");
  CHECK(world.agreed("backup two "));
}

}  // namespace
}  // namespace discovery::raft
