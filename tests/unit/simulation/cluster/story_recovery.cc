// The recoveries of docs/operators/backup.md, which lose writes by design: a rebuild from a backup, and
// peers.json.

#include "tests/unit/simulation/cluster/story.h"

namespace discovery::node {

void Story::await_calls() {
  require("a call is never answered", 3min, [&] { return pending_ == 0; });
}

/// Stops all servers after a last change of all keys and a last fence. Nothing is recorded until
/// begin_history().
void Story::lose_cluster(std::size_t via) {
  write_all(via);
  acquire_new_lock(via, 1s);
  await_calls();
  check_histories();
  crash_servers();
  rewinding_ = true;
  fleet_.world.run_for(1s);
  // Fences rise only if the outage lasts longer than the clocks are apart.
  if (options_.faults.contains("clock")) wall_offset_ += 2h;
  for (std::size_t at = 0; at < kServers; ++at) fleet_.machine(at).set_wall_skew(wall_offset_);
}

/// From now on, a value of the previous history counts as foreign, unless it is among `values`.
void Story::begin_history(const std::map<std::string, std::string>& values) {
  histories_.clear();
  freshness_.clear();
  lock_histories_.clear();
  for (const auto& [key, value] : values) {
    histories_[key].push_back({Operation::Kind::kWrite, value, 0, 0, "the setup"});
    freshness_[key].record(histories_[key].back(), now());
  }
  history_began_ = now();
  rewinding_ = false;
}

/// Client agents and their watches keep running. Afterwards a server of the lost cluster may boot again.
void Story::rebuild(std::size_t via) {
  std::string former_directory = fleet_.config_of(via).data_dir;
  for (std::size_t rebuilds = 1 + draw(2); rebuilds > 0; --rebuilds) {
    lose_cluster(via);
    note(via, "rebuilding the cluster");
    for (std::size_t at = 0; at < kServers; ++at) erase_server(at);
    begin_history({});
    if (!recover()) return;
    if (const auto restored = fleet_.wait_for(restore(via)); !restored.ok())
      stop("a restore into a new cluster failed: " + restored.status().message());
    acquire_new_lock(via, 1s);
    await_watches();
  }
  if (draw(2) == 0) return;
  note(via, "booting with the directory of the lost cluster");
  crash(via);
  outsider_ = via;
  std::swap(fleet_.config_of(via).data_dir, former_directory);
  run_beside_outsider();
  crash(via);
  outsider_.reset();
  std::swap(fleet_.config_of(via).data_dir, former_directory);
  recover();
}

std::string Story::peers_json(const std::vector<std::size_t>& servers) {
  std::string rows;
  for (const std::size_t at : servers) {
    rows += std::string(rows.empty() ? "" : ",") + R"({"id":")" + fleet_.agent(at).facts().node_id +
            R"(","address":")" + fleet_.machine(at).address() + R"(:8300"})";
  }
  return "[" + rows + "]";
}

void Story::start_with_peers(std::size_t at, const std::string& peers) {
  REQUIRE(disk(at).replace(raft_dir(at) + "/peers.json", peers).ok());
  heal(at);
}

/// One or two servers survive, each behind the lost ones by another amount. The longer log must prevail.
void Story::recover_with_peers(std::size_t first) {
  std::vector<std::size_t> survivors = {first};
  if (draw(2) == 0) survivors.push_back(server_after(first, 1));
  const std::size_t lost = server_after(first, 2);
  const std::string peers = peers_json(survivors);
  await_calls();
  std::map<std::string, std::string> values;
  for (const std::size_t at : survivors) {
    write_all(lost);
    await_calls();
    for (const std::string& key : checked_keys()) values[key] = current_value(lost, key);
    const std::string marker = write_marker(lost);
    require(name_of(at) + " does not catch up", 30s,
            [&] { return fleet_.get(at, marker, Consistency::kStale) == "kept"; });
    crash(at);
  }
  for (std::size_t writes = draw(50); writes > 0; --writes) must_apply(lost, write_command("lost", ""));
  lose_cluster(lost);
  if (draw(2) == 0) std::swap(survivors.front(), survivors.back());
  for (const std::size_t at : survivors) {
    start_with_peers(at, peers);
    fleet_.world.run_for(std::chrono::milliseconds(draw(2000)));
  }
  for (const auto& [key, value] : values)
    if (current_value(first, key) != value) stop("peers.json has lost a survivor's value of key " + key);
  acquire_new_lock(first, 1s);
  begin_history(values);
  for (std::size_t step = survivors.size(); step < kServers; ++step) erase_server(server_after(first, step));
  if (recover()) await_watches();
}

}  // namespace discovery::node
