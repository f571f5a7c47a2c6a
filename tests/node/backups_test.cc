#include "lib/node/backups.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/snapshot.h"
#include "tests/node/fleet.h"

namespace discovery::node {
namespace {

constexpr std::size_t kRetainedBackups = 30;

/// A directory, and a state that changes before each backup unless it is `idle`.
struct BackupSite {
  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("one");
  metrics::Registry registry{machine.clock(), {}};
  std::string archive =
      *raft::make_archive({}, {}, [](const raft::StateSink& sink) { return sink("state"); });
  Index index = 1;
  bool idle = false, known_leader = true;
  Status confirmation;
  agent::Config config;

  std::unique_ptr<Backups> start(const std::string& name) {
    const auto save = [this](bool stale) -> Async<model::SavedState> {
      if (!stale && !confirmation.ok()) return confirmation;
      return model::SavedState{archive, idle ? index : ++index, nullptr, known_leader};
    };
    config.snapshot_dir = "/b";
    config.datacenter = "dc1";
    config.node_name = name;
    auto backups = std::make_unique<Backups>(machine, registry, config, save);
    REQUIRE(backups->load_epoch().ok());
    REQUIRE(backups->start().ok());
    return backups;
  }
  std::vector<std::string> names() { return *machine.files().list("/b"); }
  std::size_t count(std::string_view ending) {
    return static_cast<std::size_t>(
        std::ranges::count_if(names(), [&](const std::string& name) { return name.ends_with(ending); }));
  }
  double last_success() { return registry.series(metrics::Kind::kGauge, "snapshot.last_success")->level; }
  double failures() { return registry.series(metrics::Kind::kCounter, "snapshot.failures")->total.sum; }
};

TEST_CASE("servers that share a directory rotate their own backups and those without a name",
          "[node][backups]") {
  BackupSite site;
  const auto first = site.start("a"), second = site.start("1-a");
  for (const char* name :
       {"discovery-dc1-1600000000.snap", "discovery-dc1-east-1600000000.snap", "notes.snap"})
    REQUIRE(site.machine.files().replace(std::string("/b/") + name, "old").ok());
  site.world.run_for(28h + 10min);
  CHECK(site.count("dc1-1600000000.snap") == 1);
  site.world.run_for(5h);
  CHECK(site.count("dc1-1600000000.snap") == 0);
  CHECK(site.count("-1-a.snap") == kRetainedBackups);
  CHECK(site.names().size() == 2 * kRetainedBackups + 2);
}

TEST_CASE("backups with a future date are rotated out first, and count as no success", "[node][backups]") {
  BackupSite site;
  const auto backups = site.start("a");
  for (std::size_t i = 0; i < kRetainedBackups; ++i)
    REQUIRE(site.machine.files()
                .replace("/b/discovery-dc1-" + std::to_string(9'000'000'000 + i) + ".snap", "")
                .ok());
  site.world.run_for(2h + 1min);
  CHECK(site.count("-a.snap") == 3);
  CHECK(site.names().size() == kRetainedBackups);
  REQUIRE(site.machine.files().replace("/b/discovery-dc1-9000000000-b.snap", "").ok());
  site.confirmation = {Code::kUnavailable, "no state"};
  const auto other = site.start("b");
  site.world.run_for(1s);
  CHECK(site.last_success() == 0);
}

TEST_CASE("an incomplete archive replaces no backup and is no success", "[node][backups]") {
  BackupSite site;
  auto backups = site.start("a");
  CHECK(site.last_success() == 0);
  site.world.run_for(30h + 10min);
  const std::vector<std::string> good = site.names();
  const double succeeded = site.last_success();
  CHECK(succeeded > 1.7e9);
  site.archive.pop_back();
  site.world.run_for(3h);
  CHECK(site.names() == good);
  CHECK(site.last_success() == succeeded);
  CHECK(site.failures() > 0);
  site.registry.set(site.registry.series(metrics::Kind::kGauge, "snapshot.last_success"), 0);
  backups = site.start("a");
  site.world.run_for(1s);
  CHECK(site.last_success() == Approx(succeeded).epsilon(0).margin(1));
}

TEST_CASE("an unchanged state is saved again only if its backup is no longer intact", "[node][backups]") {
  BackupSite site;
  site.idle = true;
  const auto backups = site.start("a");
  site.world.run_for(61min);
  const double first = site.last_success();
  site.world.run_for(2h);
  REQUIRE(site.names().size() == 1);
  CHECK(site.last_success() > first);
  REQUIRE(site.machine.files().replace("/b/" + site.names().front(), "damaged").ok());
  site.world.run_for(1h);
  CHECK(site.names().size() == 2);
}

TEST_CASE("a follower that cannot confirm its state saves it only while it knows a leader",
          "[node][backups]") {
  BackupSite site;
  site.confirmation = {Code::kNotLeader, "node is not the leader"};
  site.known_leader = false;
  const auto backups = site.start("a");
  site.world.run_for(1h);
  CHECK(site.names().empty());
  CHECK(site.failures() == 12);
  site.known_leader = true;
  site.world.run_for(Backups::kLeaderPoll + 1s);
  CHECK(site.names().size() == 1);
}

TEST_CASE("restarts neither delay nor hasten backups", "[node][backups]") {
  BackupSite site;
  site.config.snapshot_interval = 10min;
  site.config.snapshot_retain = 0;
  for (int life = 0; life < 135; ++life) {
    const auto backups = site.start("a");
    site.world.run_for(3min);
  }
  CHECK(site.names().size() == 41);
}

TEST_CASE("a backup is overdue after two intervals, or if the first one fails", "[node][backups]") {
  BackupSite site;
  site.confirmation = {Code::kUnavailable, "out of order"};
  const auto backups = site.start("a");
  CHECK(backups->health().ok());
  site.world.run_for(1s);
  CHECK_THAT(backups->health().message(),
             Catch::EndsWith("last success: none known; last error: out of order"));
  site.confirmation = {};
  site.world.run_for(1min);
  CHECK(backups->health().ok());
  site.confirmation = {Code::kUnavailable, "broken again"};
  site.world.run_for(115min);
  CHECK(backups->health().ok());
  site.world.run_for(10min);
  CHECK_THAT(backups->health().message(),
             Catch::Contains("last success: 20") && Catch::EndsWith("broken again"));
}

TEST_CASE("a server that has lost its state keeps the earlier backups", "[node][backups]") {
  BackupSite site;
  site.config.snapshot_retain = 3;
  auto backups = site.start("a");
  site.world.run_for(4h);
  site.world.run_for(GENERATE(as<Duration>(), 200ms, 10min));  // also in the second of the last backup
  const std::vector<std::string> lost = site.names();
  backups.reset();
  site.config.server = true;
  SECTION("without a data directory") {}
  SECTION("if it first starts without backups") {
    env::Files& disk = site.machine.files();
    site.config.data_dir = "/data";
    site.config.snapshot_dir.clear();
    REQUIRE(disk.make_directory("/data/raft").ok());
    REQUIRE(Backups(site.machine, site.registry, site.config, nullptr).load_epoch().ok());
    REQUIRE(disk.replace("/data/raft/log", "entries").ok());
  }
  backups = site.start("a");
  site.world.run_for(2s);
  CHECK(site.names().size() == 4);
  site.world.run_for(10h);
  CHECK(site.names().size() == 6);
  CHECK_THAT(site.names(), Catch::Contains(lost));
}

TEST_CASE("a lower retention applies even if no new backup succeeds", "[node][backups]") {
  BackupSite site;
  auto backups = site.start("a");
  site.world.run_for(7h + 10min);
  const std::string newest = std::ranges::max(site.names());
  site.config.snapshot_retain = 1;
  site.confirmation = {Code::kUnavailable, "no space"};
  backups = site.start("a");
  site.world.run_for(2h);
  CHECK(site.names() == std::vector{newest});
}

TEST_CASE("every server takes scheduled backups under default deny", "[node][backups]") {
  Fleet fleet(4, 3, [](agent::Config& config) {
    config.snapshot_dir = "/backups";
    config.acl.enabled = true;
    config.acl.default_policy = "deny";
  });
  fleet.await_leader();
  fleet.world.run_for(1min);
  for (std::size_t at = 0; at < 3; ++at) {
    env::Files& disk = fleet.machine(at).files();
    const std::vector<std::string> names = *disk.list("/backups");
    REQUIRE(names.size() == 1);
    CHECK(raft::read_archive(*disk.read("/backups/" + names.front(), std::string::npos)).ok());
  }
}

}  // namespace
}  // namespace discovery::node
