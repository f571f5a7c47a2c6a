#include "lib/node/backup/backups.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/snapshot.h"
#include "lib/model/staleness.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

constexpr std::size_t kRetainedBackups = 30;

std::string backup_of(const std::string& cluster_id, const std::string& node_id) {
  raft::SnapshotMeta meta;
  meta.cluster_id = cluster_id;
  meta.servers = {{0, node_id, "10.0.0.1:8300"}};
  return *raft::make_archive(meta, {}, [](const raft::StateSink& sink) { return sink("state"); });
}

/// A directory, and a state that changes before each backup unless it is `idle`.
struct BackupSite {
  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("one");
  metrics::Registry registry{machine.clock(), {}};
  std::uint64_t restores = 0;
  std::optional<BackupDisk> empty_disk;
  Index index = 1;
  bool idle = false, known_leader = true, truncated = false;
  Duration last_contact{};
  Status confirmation;
  agent::Config config;

  std::unique_ptr<Backups> start(const std::string& name, const std::string& cluster_id = "",
                                 const std::string& node_id = "id") {
    const auto save = [this,
                       archive = backup_of(cluster_id, node_id)](bool stale) -> Async<model::SavedState> {
      if (!stale && !confirmation.ok()) return confirmation;
      return model::SavedState{archive.substr(0, archive.size() - (truncated ? 1 : 0)),
                               idle ? index : ++index, nullptr, known_leader, last_contact};
    };
    config.snapshot_dir = "/b";
    config.datacenter = "dc1";
    config.node_name = name;
    REQUIRE(machine.files().make_directory("/b").ok());
    const auto disk = [this] {
      std::optional<BackupDisk> left = empty_disk;
      if (left) left->free_bytes -= std::min(left->free_bytes, names().size() * backup_of("", "id").size());
      return left;
    };
    auto backups = std::make_unique<Backups>(
        machine, registry, config,
        BackupSource{node_id, [cluster_id] { return cluster_id; }, save,
                     [this]() -> Async<std::uint64_t> { return restores; }, disk, [] { return Index{0}; }});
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
    REQUIRE(site.machine.files().replace(std::string("/b/") + name, backup_of("", "id")).ok());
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
    REQUIRE(
        site.machine.files()
            .replace("/b/discovery-dc1-" + std::to_string(9'000'000'000 + i) + ".snap", backup_of("", "id"))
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
  site.truncated = true;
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

TEST_CASE("a follower that cannot confirm its state saves it only while it hears from a leader",
          "[node][backups]") {
  BackupSite site;
  site.confirmation = {Code::kNotLeader, "node is not the leader"};
  site.known_leader = GENERATE(false, true);
  if (site.known_leader) site.last_contact = model::kMaxLag + 1ms;
  const auto backups = site.start("a");
  site.world.run_for(1h);
  CHECK(site.names().empty());
  CHECK(site.failures() == 12);
  site.known_leader = true;
  site.last_contact = model::kMaxLag;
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
    REQUIRE(Backups(site.machine, site.registry, site.config, {}).load_epoch().ok());
    REQUIRE(disk.replace("/data/raft/log", "entries").ok());
  }
  backups = site.start("a");
  site.world.run_for(2s);
  CHECK(site.names().size() == 4);
  site.world.run_for(10h);
  CHECK(site.names().size() == 6);
  for (const std::string& name : lost) CHECK(std::ranges::count(site.names(), name) == 1);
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

TEST_CASE("clusters with equal names neither delete nor overwrite each other's backups", "[node][backups]") {
  const auto [first_id, second_id, second_node] = GENERATE(table<std::string, std::string, std::string>(
      {{"c1", "c2", "id"}, {"", "", "other"}, {"c1", "", "other"}}));
  BackupSite site;
  site.config.snapshot_interval = 1min;
  site.config.snapshot_retain = 2;
  auto first = site.start("a", first_id), second = site.start("a", second_id, second_node);
  site.world.run_for(210s);
  CHECK(site.names().size() == 4);
  first.reset();
  second = site.start("a", second_id, second_node);
  site.world.run_for(5min);
  std::vector<std::string> stored;
  for (const std::string& name : site.names())
    stored.push_back(*site.machine.files().read("/b/" + name, std::string::npos));
  CHECK(std::ranges::count(stored, backup_of(first_id, "id")) == 2);
  CHECK(stored.size() == 4);
  CHECK(site.failures() == 0);
}

TEST_CASE("backups expire after the cluster gets an ID, but not after it changes", "[node][backups]") {
  BackupSite site;
  site.config.snapshot_interval = 1min;
  site.config.snapshot_retain = 2;
  site.config.data_dir = "/data";
  REQUIRE(site.machine.files().make_directory("/data").ok());
  const bool damaged_index = GENERATE(false, true);
  for (const auto& [id, kept] : {std::pair("", 2U), std::pair("c1", 2U), std::pair("c2", 4U)}) {
    const auto backups = site.start("a", id);
    site.world.run_for(200s);
    CHECK(site.names().size() == kept);
    if (damaged_index) site.machine.sim_files().rot("/data/backup-index", 100);
  }
}

TEST_CASE("a backup that cannot be read stays, and expires in its turn", "[node][backups]") {
  BackupSite site;
  site.config.snapshot_interval = 1min;
  site.config.data_dir = "/data";
  REQUIRE(site.machine.files().make_directory("/data").ok());
  auto backups = site.start("a");
  site.world.run_for(150s);
  const std::string newest = std::ranges::max(site.names());
  site.machine.sim_files().set_faults({.fail_read = 1, .only = newest});
  site.config.snapshot_retain = 2;
  backups = site.start("a");
  site.world.run_for(5s);
  CHECK(site.count(newest) == 1);
  site.world.run_for(2min);
  CHECK(site.count(newest) == 0);
}

TEST_CASE("old backups give way to Raft and to new backups", "[node][backups]") {
  const std::uint64_t size = backup_of("", "id").size(), reserve = 1003 * size;
  BackupSite site;
  site.config.snapshot_interval = 1min;
  BackupDisk& disk = site.empty_disk.emplace(BackupDisk{reserve + 5 * size, 4000 * size, true});
  auto backups = site.start("a");
  site.world.run_for(10min + 10s);
  REQUIRE(site.names().size() == 5);
  CHECK(site.failures() == 0);
  const std::string oldest = std::ranges::min(site.names());
  disk.free_bytes = reserve;
  std::size_t kept = 2;
  SECTION("down to a minimum") {}
  SECTION("unless they hardly matter") {
    disk.free_bytes = 0;
    kept = 5;
  }
  SECTION("also after a shortage that they could not end") {
    disk.free_bytes = 0;
    site.world.run_for(3s);
    disk.free_bytes = reserve;
    site.world.run_for(Backups::kFirstRetry);
  }
  SECTION("unless all are to be kept") {
    site.config.snapshot_retain = 0;
    backups = site.start("a");
    kept = 5;
  }
  SECTION("except for the last good one") {
    for (const std::string& name : site.names()) {
      if (name != oldest) site.machine.sim_files().rot("/b/" + name, 100);
    }
    site.world.run_for(3s);
    CHECK(site.count(oldest) == 1);
  }
  site.world.run_for(3s);
  CHECK(site.names().size() == kept);
  site.world.run_for(3min);
  CHECK(site.names().size() == kept);
  CHECK_THAT(backups->health().message(), Catch::Contains("reserved for Raft"));
  disk.free_bytes = 2 * reserve;
  site.world.run_for(61s);
  CHECK(backups->health().ok());
}

TEST_CASE("a restored state is saved at once, and is overdue if that fails", "[node][backups]") {
  BackupSite site;
  const auto backups = site.start("a");
  site.world.run_for(5s);
  ++site.restores;
  site.world.run_for(5s);
  CHECK(site.names().size() == 2);
  site.truncated = true;
  ++site.restores;
  site.world.run_for(1min);
  CHECK_FALSE(backups->health().ok());
}

TEST_CASE("a restart loses neither the backup after a restore nor the one before it", "[node][backups]") {
  Fleet fleet(5, 1, [](agent::Config& config) {
    config.snapshot_dir = "/backups";
    config.snapshot_retain = 1;
  });
  const auto after_restart = [&] {
    fleet.crash(0);
    fleet.restart(0);
    fleet.world.run_for(10s);
    return *fleet.machine(0).files().list("/backups");
  };
  const std::vector<std::string> first = after_restart();
  CHECK(after_restart() == first);
  model::AgentControl& control = fleet.agent(0).control();
  REQUIRE(fleet.wait_for(control.restore_state({fleet.wait_for(control.save_state({}, false))->archive}, {}))
              .ok());
  const std::vector<std::string> both = after_restart();
  CHECK(both.size() == 2);
  CHECK(after_restart() == both);
  fleet.world.run_for(61min);
  CHECK(after_restart().size() == 1);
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
