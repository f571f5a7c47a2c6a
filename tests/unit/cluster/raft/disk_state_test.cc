#include <random>

#include <catch2/catch.hpp>

#include "lib/foundation/base/snapshot_tar.h"
#include "lib/foundation/base/tar.h"
#include "tests/support/environment.h"
#include "tests/unit/cluster/raft/disk_world.h"

namespace discovery::raft {
namespace {

using namespace std::chrono_literals;

bool has_only_checkpoints(env::Files& files) {
  const auto names = files.list("/raft/snapshots");
  return std::ranges::all_of(*names, [&](const std::string& name) {
    return read_archive(*files.read("/raft/snapshots/" + name, SIZE_MAX), false)
        ->meta.stored_index.has_value();
  });
}

TEST_CASE("a state on disk continues from its index, without a snapshot", "[raft][disk]") {
  DiskWorld world(GENERATE(1U, 3U));
  world.write(0, 45);
  CHECK(world.servers[0]->journal->snapshots == 0);
  CHECK(world.servers[0]->node.core().log().base().index > 10);
  REQUIRE(world.servers[0]->journal->persist().ok());
  world.crash(0);
  REQUIRE(world.start(0).ok());
  world.simulation.run_for(3s);
  world.write(0, 1);
  world.check();
  CHECK(world.servers[0]->journal->applies == 1);
  CHECK(world.servers[0]->journal->installs == 0);
}

TEST_CASE("a state on disk is copied only for a follower that was away for long", "[raft][disk]") {
  DiskWorld world(3);
  const bool is_brief = GENERATE(true, false);
  if (is_brief) world.options.timeout = 1min;
  for (std::size_t i = 0; i < 3; ++i) world.crash(i);
  for (std::size_t i = 0; i < 2; ++i) REQUIRE(world.start(i).ok());
  for (int i = 0; i < 8; ++i) {
    world.write(0, 10);
    world.servers[world.leader()]->node.request_snapshot(nullptr, [](const Result<Index>&) {});
  }
  REQUIRE(world.start(2).ok());
  world.write(0, 5);
  world.check();
  CHECK(world.servers[2]->journal->installs == (is_brief ? 0 : 1));
  for (env::SimEnv* env : world.envs) CHECK(has_only_checkpoints(env->files()));
}

TEST_CASE("a state that does not match its log is refused, and nothing is discarded", "[raft][disk]") {
  DiskWorld world(3);
  world.write(0, 45);
  world.crash(0);
  env::Files& files = world.envs[0]->files();
  REQUIRE(files.rename(DiskJournal::kPath, "/elsewhere").ok());
  CHECK_THAT(world.start(0).message(), Catch::Contains("the state machine is at index 0"));
  REQUIRE(files.rename("/elsewhere", DiskJournal::kPath).ok());
  world.options.directory = "/other";
  CHECK(world.start(0).code() == Code::kFailedPrecondition);
  world.options.directory = "/raft";
  REQUIRE(world.start(0).ok());
  world.check();
  CHECK(world.servers[0]->journal->installs == 0);
}

TEST_CASE("a state on disk never gets ahead of its server's log", "[raft][disk]") {
  DiskWorld world(3);
  world.write(0, 1);
  const std::size_t leader = world.leader(), slow = (leader + 1) % 3;
  world.envs[slow]->sim_files().set_faults({.longest_stall = 1h});
  world.write(leader, 5);
  const DiskServer& server = *world.servers[slow];
  REQUIRE(server.node.core().commit() > server.node.core().installed());
  CHECK(server.offered <= server.node.core().installed());
}

TEST_CASE("a follower whose state machine is stuck has a bounded backlog", "[raft][disk]") {
  DiskWorld world(3);
  world.write(0, 1);
  const std::size_t leader = world.leader();
  const DiskServer& stuck = *world.servers[(leader + 1) % 3];
  stuck.journal->is_full = true;
  world.write(leader, 100);
  CHECK(stuck.node.core().log().bytes_behind(stuck.node.applied()) <
        2 * world.options.core.max_unapplied_bytes);
  stuck.journal->is_full = false;
  world.check();
}

TEST_CASE("a new member that speaks another protocol blocks no later change", "[raft][disk]") {
  DiskWorld world(1);
  env::SimEnv& stranger = world.simulation.add_env("ssh");
  const auto listener = stranger.listen({"0.0.0.0", 22}, {});
  const std::string_view greeting = "SSH-2.0\r\n";
  std::vector<std::unique_ptr<env::Stream>> streams;
  (*listener)->start([&](std::unique_ptr<env::Stream> stream) {
    streams.emplace_back(std::move(stream))->write(std::span(&greeting, 1), [](const Status&) {});
  });
  std::vector<Status> results;
  for (const Change::Kind kind : {Change::Kind::kAddNonVoter, Change::Kind::kRemove})
    world.servers[0]->membership->change({kind, "x", stranger.address() + ":22"}, 5s,
                                         [&](const Status& status) { results.push_back(status); });
  world.simulation.run_for(10s);
  CHECK(results == std::vector<Status>(2));
}

TEST_CASE("a state on disk outlives its log", "[raft][disk]") {
  DiskWorld world(GENERATE(1U, 3U));
  world.write(0, GENERATE(5, 45));
  REQUIRE(world.servers[0]->journal->persist().ok());
  world.servers[0].reset();
  env::Files& files = world.envs[0]->files();
  const auto names = files.list("/raft/log");
  for (const std::string& name : *names) REQUIRE(files.remove("/raft/log/" + name).ok());
  if (world.servers.size() == 1) {
    REQUIRE(world.start(0).code() == Code::kDataLoss);
    REQUIRE(files.replace("/raft/recover-alone", "").ok());
  }
  for (int life = 0; life < 2; ++life) {
    world.crash(0);
    REQUIRE(world.start(0) == Status());
  }
  world.simulation.run_for(3s);
  world.write(0, 3);
  world.check();
  CHECK(world.servers[0]->journal->applies == 3);
}

TEST_CASE("an adopted state reaches servers that have the first members", "[raft][disk]") {
  DiskWorld world(3);
  world.crash(0);
  env::Files& files = world.envs[0]->files();
  REQUIRE(files.replace(DiskJournal::kPath, "1\nadopted").ok());
  CHECK_THAT(world.start(0).message(), Catch::Contains("not from the log"));
  world.crash(2);
  world.servers.pop_back();
  world.options.directory = "/new";
  world.options.recover = {world.options.bootstrap[0]};
  REQUIRE(world.start(0) == Status());
  world.servers[0]->node.change({Change::Kind::kAddVoter, "1", world.options.bootstrap[1].address},
                                [](const Status&) {});
  world.write(0, 1);
  world.check();
  CHECK(world.servers[1]->journal->text == "adopted<1>");
}

TEST_CASE("a server that is installing a snapshot is neither promoted nor chosen to lead", "[raft][disk]") {
  DiskWorld world(3, GENERATE(range(1U, 6U)));
  world.write(1, 1);
  world.crash(0);
  world.simulation.run_for(3s);
  world.write(1, 60);
  Node& leader = world.servers[world.leader()]->node;
  const bool is_new = GENERATE(true, false);
  if (is_new) {
    leader.change({Change::Kind::kRemove, "0"}, [](const Status&) {});
    leader.change({Change::Kind::kAddVoter, "0", world.options.bootstrap[0].address}, [](const Status&) {});
  }
  REQUIRE(world.start(0).ok());
  world.servers[0]->holds_restore = true;
  world.simulation.run_for(5s);
  CHECK(leader.core().configuration().votes("0") == !is_new);
  if (!is_new) leader.transfer({}, [](const Status&) {});
  world.simulation.run_for(1s);
  world.write(1, 1);
  world.servers[0]->holds_restore = false;
  world.servers[0]->node.resume_applying();
  world.check();
  CHECK(leader.core().configuration().votes("0"));
}

TEST_CASE("a state machine continues once its disk has space", "[raft][disk]") {
  DiskWorld world(1);
  world.servers[0]->journal->is_full = true;
  const std::string command = world.propose(0);
  Status persisted;
  world.servers[0]->node.request_snapshot(nullptr,
                                          [&](const Result<Index>& index) { persisted = index.status(); });
  world.simulation.run_for(2s);
  CHECK(persisted.code() == Code::kResourceExhausted);
  CHECK(world.outcomes.empty());
  world.servers[0]->journal->is_full = false;
  world.check();
  CHECK(world.outcomes.at(command) == Code::kOk);
}

TEST_CASE("a leader whose state machine has no space transfers leadership", "[raft][disk]") {
  DiskWorld world(3);
  world.write(0, 1);
  const std::size_t full = world.leader();
  world.servers[full]->journal->is_full = true;
  world.propose(full);
  world.simulation.run_for(10s);
  CHECK(world.leader() != full);
  world.write(full, 1);
}

TEST_CASE("proposals wait for room in the backlog", "[raft][disk]") {
  DiskWorld world(3);
  world.write(0, 1);
  for (std::size_t i = 0; i < 300; ++i) world.propose(i % 3);
  std::uint64_t largest = 0;
  REQUIRE(world.simulation.run_until(
      [&] {
        for (const auto& server : world.servers)
          if (server->node.leads())
            largest = std::max(largest, server->node.core().log().bytes_behind(server->node.applied()));
        return world.outcomes.size() == 301;
      },
      20s));
  CHECK(largest <= 600 + Log::kEntryOverhead);
  CHECK(std::ranges::all_of(world.outcomes, [](const auto& each) { return each.second == Code::kOk; }));
  world.check();
}

TEST_CASE("servers that restart with more entries than their backlog limit commit again", "[raft][disk]") {
  DiskWorld world(3);
  world.options.snapshot_bytes = 1 << 20;
  for (int life = 0; life < 2; ++life) {
    for (std::size_t i = 0; i < 3; ++i) {
      world.crash(i);
      (void)world.envs[i]->files().remove(DiskJournal::kPath);
      REQUIRE(world.start(i).ok());
    }
    world.write(0, 30);
  }
  world.check();
}

TEST_CASE("a checkpoint is no backup", "[raft][disk]") {
  SnapshotMeta meta;
  meta.stored_index = 7;
  const std::string archive = *make_archive(meta, {}, [](const StateSink&) { return true; });
  CHECK(read_archive(archive, false)->meta.stored_index == 7U);
  CHECK(open_archive(archive).status().message() == "unsupported snapshot version 2");
}

TEST_CASE("a tar header holds sizes beyond 8 GiB", "[raft][disk]") {
  const std::uint64_t size = GENERATE((1ULL << 33) - 1, 1ULL << 33, (5ULL << 40) + 0x81);
  const std::string header = base::tar_header("state.bin", size, 0);
  CHECK(base::SnapshotTar(0, false, size).add(header).ok());
  CHECK(base::SnapshotTar(0, false, size - 1).add(header).code() == Code::kResourceExhausted);
}

/// Returns the number of snapshots that were installed.
int run_power_losses(std::uint64_t seed) {
  std::mt19937_64 random(seed);
  DiskWorld world(seed % 5 == 0 ? 1 : 3, seed);
  const std::size_t size = world.servers.size();
  world.write(0, 1);
  int installs = 0;
  const auto crash = [&](std::size_t at) {
    if (world.servers[at]) installs += world.servers[at]->journal->installs;
    world.crash(at);
  };
  const auto start = [&](std::size_t at) {
    const Status started = world.start(at);
    if (world.envs[at]->sim_files().has_power()) REQUIRE(started == Status());
  };
  for (int step = 0; step < 400; ++step) {
    const std::size_t at = random() % size;
    env::SimEnv& env = *world.envs[at];
    const std::uint64_t action = random() % 100;
    if (!world.servers[at]) {
      if (action < 2) env.sim_files().lose_power_after(random() % 150);
      if (action < 5) start(at);
    } else if (action < 2) {
      env.sim_files().lose_power_after(random() % 40);
    } else if (action < 3) {
      crash(at);
    } else if (action < 6) {
      env.sim_files().set_faults({.longest_stall = random() % 2 == 0 ? 0ms : 60ms});
    } else if (action < 8 && size > 1) {
      world.simulation.block(env, *world.envs[(at + 1) % size]);
    } else if (action < 16) {
      world.simulation.unblock(env, *world.envs[(at + 1) % size]);
    } else if (action < 18) {
      world.servers[at]->node.request_snapshot(nullptr, [](const Result<Index>&) {});
    } else {
      for (std::uint64_t i = 0; i <= action % 3; ++i) world.propose(at);
    }
    world.simulation.run_for(std::chrono::milliseconds(random() % 2 == 0 ? random() % 4 : random() % 300));
    for (std::size_t i = 0; i < size; ++i) {
      if (!world.envs[i]->sim_files().has_power()) crash(i);
      if (world.servers[i] && !world.servers[i]->node.broken().ok())
        FAIL(world.servers[i]->node.broken().message());
    }
  }
  for (std::size_t i = 0; i < size; ++i) {
    crash(i);
    world.simulation.unblock(*world.envs[i], *world.envs[(i + 1) % size]);
    start(i);
  }
  world.simulation.run_for(5s);
  world.write(0, 1);
  world.check();
  return installs;
}

TEST_CASE("power losses apply no command twice and skip none", "[raft][disk][seeds][long]") {
  const std::uint64_t seeds = from_environment("DISCOVERY_SEEDS", 20);
  int installs = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    installs += run_power_losses(seed);
  }
  CHECK(installs > static_cast<int>(seeds / 4));
}

}  // namespace
}  // namespace discovery::raft
