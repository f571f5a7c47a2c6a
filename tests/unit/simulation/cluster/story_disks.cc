// Power loss, and damage to the Raft log and snapshots.

#include "tests/unit/simulation/cluster/story.h"

namespace discovery::node {

/// A machine's disk, which an operator can also use while the agent is down.
env::SimFiles& Story::disk(std::size_t at) {
  env::SimFiles& files = fleet_.machine(at).sim_files();
  if (!fleet_.runs(at)) files.restart();
  return files;
}

std::vector<std::string> Story::raft_files(std::size_t at, const std::string& folder,
                                           std::string_view suffix) {
  const std::string directory = raft_dir(at) + folder;
  std::vector<std::string> paths;
  if (const auto names = disk(at).list(directory); names.ok()) {
    for (const std::string& name : *names)
      if (name.ends_with(suffix)) paths.push_back(directory + "/" + name);
  }
  return paths;
}

/// The power of all servers fails in the middle of a disk operation of one of them.
void Story::lose_power(std::size_t first) {
  if (!awake(first)) return;
  env::SimFiles& files = fleet_.machine(first).sim_files();
  files.lose_power_after(draw(8));
  for (int i = 0; i < 10 && files.has_power(); ++i) {
    write(kSteady, any_key());
    fleet_.world.run_until([&] { return !files.has_power(); }, 2ms);
  }
  crash_servers();
  work_for(std::chrono::milliseconds(draw(1000)));
  heal_servers();
}

/// Writes enough for two snapshots. That also completes a log file, which keeps later writes cheap: a
/// simulated sync copies the whole file.
void Story::force_snapshots(std::size_t via) {
  const model::KvOperation rejected{
      .verb = model::Verb::kCas, .key = "bulk/absent", .value = std::string(470'000, 'x'), .index = 1};
  const Index first = must_apply(via, rejected).index;
  for (int i = 0; i < 17; ++i) must_apply(via, rejected);
  for (std::size_t at = 0; at < kServers; ++at) {
    require(name_of(at) + " takes no snapshot", 2min,
            [&] { return std::stoull(raft_stat(at, "last_snapshot_index")) >= first; });
  }
}

/// Writes a key whose name can be found in log files. Another write follows, because damage to the last one
/// cannot be told from a torn write.
std::string Story::write_marker(std::size_t via) {
  std::string marker = "marker<" + std::to_string(++moment_) + ">";
  for (const std::string& key : {marker, std::string("after-marker")}) {
    must_apply(via, write_command(key, "kept"));
    fleet_.world.run_for(300ms);
  }
  return marker;
}

void Story::check_marker(std::size_t via, const std::string& marker) {
  if (current_value(via, marker) != "kept") fail("the acknowledged write of " + marker + " is lost");
}

/// Flips a bit of the marker, or any bit before it in its file. Returns whether the log has the marker.
bool Story::damage_log(std::size_t at, const std::string& marker, bool earlier) {
  for (const std::string& path : raft_files(at, "/log", ".log")) {
    const std::size_t offset = disk(at).read(path, SIZE_MAX)->find(marker);
    if (offset == std::string::npos) continue;
    note(at, "damaging " + path);
    disk(at).rot(path, earlier ? draw(offset) : offset);
    return true;
  }
  return false;
}

/// A write reaches three servers, and one of them loses it. That one and the two that never had it must not
/// elect a leader.
void Story::damage_acknowledged_write(std::size_t at) {
  for (const std::size_t step : {1U, 2U}) crash(server_after(at, step));
  write_all(at);
  const std::string marker = write_marker(at);
  const bool has_snapshot = raft_stat(at, "last_snapshot_index") != "0";
  crash_servers();
  if (!damage_log(at, marker, draw(2) == 0)) return fail(name_of(at) + " has not stored " + marker);
  mark_incomplete(at);
  for (const std::size_t step : {0U, 1U, 2U}) heal(server_after(at, step));
  if (!has_snapshot && !disk(at).list(raft_dir(at) + "/damaged").ok())
    fail(name_of(at) + " has not set its damaged log aside");
  work_for(std::chrono::milliseconds(draw(2000)));
  if (draw(2) == 0) crash(at);
  heal(at);
  work_for(3s);
  heal(server_after(at, 3));
  check_marker(at, marker);
}

/// Damages the newest snapshot of a server, or all of them. Faults resume during the repair.
void Story::damage_snapshots(std::size_t at) {
  if (draw(3) == 0) force_snapshots(at);
  if (raft_stat(at, "last_snapshot_index") == "0") restore_snapshot(at);
  require(name_of(at) + " has no snapshot", 10s,
          [&] { return !raft_files(at, "/snapshots", ".tgz").empty(); });
  crash(at);
  const std::vector<std::string> paths = raft_files(at, "/snapshots", ".tgz");
  const bool all = draw(2) == 0;
  for (const std::string& path : paths)
    if (all || path == paths.back()) disk(at).rot(path, draw(disk(at).read(path, SIZE_MAX)->size()));
  mark_incomplete(at);
  heal(at);
}

/// Damage to entries that a snapshot covers costs nothing, even on all servers at once.
void Story::damage_below_snapshots(std::size_t via) {
  const std::string covered = write_marker(via);
  force_snapshots(via);
  const std::string later = write_marker(via);
  crash_servers();
  for (std::size_t at = 0; at < kServers; ++at) damage_log(at, covered, draw(2) == 0);
  heal_servers();
  check_marker(via, covered);
  check_marker(via, later);
}

/// Nobody can repair the only server of dc2, so an operator has to accept the loss with peers.json.
void Story::damage_sole_voter(std::size_t /*server*/) {
  const std::string intact = write_marker(kFar);
  const std::string damaged = write_marker(kFar);
  const std::string peers = peers_json({kFar});
  crash(kFar);
  if (!damage_log(kFar, damaged, false)) return fail("dc2 has not stored " + damaged);
  for (int i = 0; i < 2; ++i) {
    fleet_.world.restart(fleet_.machine(kFar));
    if (fleet_.try_start(kFar).ok()) return fail("a sole voter starts without its acknowledged writes");
    fleet_.crash(kFar);
  }
  start_with_peers(kFar, peers);
  check_marker(kFar, intact);
}

}  // namespace discovery::node
