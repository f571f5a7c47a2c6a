// Which servers form the cluster: bare majorities, replaced servers, and servers of other clusters.

#include "tests/unit/simulation/cluster/story.h"

namespace discovery::node {

bool Story::lists_as_voter(std::size_t at, std::size_t server) {
  const std::string entry = "Suffrage:Voter ID:" + fleet_.agent(server).facts().node_id;
  return raft_stat(at, "latest_configuration").find(entry) != std::string::npos;
}

void Story::crash_leader_except(std::size_t via) {
  if (const auto leader = awake_leader(via); leader && *leader != via) crash(*leader);
}

// --- majorities -------------------------------------------------------------------------------------------

/// Whatever has happened so far, three voters that have their data and reach each other commit a write.
void Story::leave_bare_majority(std::size_t first) {
  const std::vector<std::size_t> majority = {first, server_after(first, 1), server_after(first, 2)};
  for (const std::size_t at : majority)
    if (incomplete_.contains(at) || fleet_.machine(at).paused()) return;
  fleet_.world.set_link({});
  for (const std::size_t at : majority) heal(at);
  for (const std::size_t step : {3U, 4U})
    draw(2) == 0 ? crash(server_after(first, step)) : fleet_.isolate(server_after(first, step));
  // Servers learn new addresses from gossip, which first has to see the old ones fail.
  require("a connected majority elects no leader", moved_ ? 3min : 30s, [&] {
    for (const std::size_t at : majority) {
      if (!fleet_.failure(at).empty()) {
        crash(at);
        start(at);
      }
      // While a replacement and its predecessor both vote, three are no majority.
      if (std::stoull(raft_stat(at, "num_peers")) >= kServers) return true;
    }
    return attempt(write_command("majority", ""), nullptr, first).has_value();
  });
}

/// Two servers are replaced while a third is down. Then only those three run.
void Story::miss_membership_changes(std::size_t absent) {
  const std::size_t witness = server_after(absent, 3);
  crash(absent);
  for (const std::size_t step : {1U, 2U}) {
    const std::size_t at = server_after(absent, step);
    erase_server(at);
    heal(at);
    require(name_of(at) + " is not promoted", 3min, [&] { return lists_as_voter(at, at); });
    write_marker(witness);
  }
  for (const std::size_t step : {3U, 4U}) crash(server_after(absent, step));
  heal(absent);
  require("a majority elects no leader after one of them missed membership changes", 30s, [&] {
    return attempt(write_command("majority", ""), nullptr, server_after(absent, 1)).has_value();
  });
}

// --- cluster identity -------------------------------------------------------------------------------------

/// The replacement has bootstrap_expect = 1, as the server that founded the cluster had.
void Story::replace_first_server(std::size_t /*server*/) {
  erase_server(0);
  fleet_.config_of(0).bootstrap_expect = 1;
  fleet_.isolate(0, draw(2) == 0);
  start(0);
  fleet_.config_of(0).bootstrap_expect = kServers;
  work_for(1s);
  heal(0);
  work_for(2s);
  require("the replaced first server does not join", 3min,
          [&] { return lists_as_voter(1, 0) && lists_as_voter(0, 1); });
  for (const std::string& key : checked_keys()) read(0, key, "consistent");
}

/// Runs a single server with an empty directory, whose term and log may be ahead of the cluster's.
void Story::found_other_cluster(std::size_t at) {
  agent::Config& config = fleet_.config_of(at);
  config.data_dir = "/foreign" + std::to_string(++moment_);
  const agent::Config joining = config;
  config.bootstrap_expect = 1;
  config.lan.retry_join.clear();
  fleet_.isolate(at);
  for (std::size_t terms = 1 + draw(2) * draw(12); terms > 0; --terms) {
    start(at);
    for (std::size_t rounds = 1 + draw(10); rounds > 0; --rounds)
      for (const std::string& key : checked_keys()) must_apply(at, write_command(key, "foreign"));
    crash(at);
  }
  config = joining;
}

/// Starts `outsider_`, which joins the gossip pool. The cluster must neither add it nor stop, also during an
/// election. Any of its values that a caller gets is a violation of that key's history.
void Story::run_beside_outsider() {
  const std::size_t outsider = *outsider_;
  heal(outsider);
  work_for(3s);
  if (draw(2) == 0) crash_leader_except(server_after(outsider, 1));
  if (!fleet_.runs(outsider)) stop("a server of another cluster leads");
  work_for(4s);
  const std::string& id = fleet_.agent(outsider).facts().node_id;
  for (std::size_t at = 0; at < kServers; ++at) {
    if (!fleet_.runs(at)) continue;
    if (!fleet_.failure(at).empty())
      stop(name_of(at) + " stops when two clusters meet: " + fleet_.failure(at));
    if (at != outsider && raft_stat(at, "latest_configuration").find(id) != std::string::npos)
      stop(name_of(at) + " has a server of another cluster in its Raft configuration");
  }
  check_histories();
  write_all(server_after(outsider, 1));
}

/// A host that ran a single server tries to join with that directory, and then stops.
void Story::run_foreign_server(std::size_t at) {
  outsider_ = at;
  found_other_cluster(at);
  run_beside_outsider();
  for (const std::string& key : checked_keys())
    if (current_value(at, key) != "foreign") fail("the server of another cluster has lost its key " + key);
  crash(at);
  outsider_.reset();
}

/// The foreign server has a name and an address of its own. It borrows the machine of a server that is down.
void Story::join_with_foreign_directory(std::size_t at) {
  const agent::Config own = fleet_.config_of(at);
  move(at);
  fleet_.config_of(at).node_name = "stranger";
  run_foreign_server(at);
  fleet_.config_of(at) = own;
  fleet_.move(at, own.bind_addr);
  recover();
}

/// The foreign server takes the name and address of a member. It can join once its Raft data is removed.
void Story::replace_with_foreign_server(std::size_t at) {
  crash(at);
  if (draw(2) == 0) work_for(10s);
  run_foreign_server(at);
  for (const char* folder : {"", "/log", "/snapshots"})
    for (const std::string& path : raft_files(at, folder, "")) REQUIRE(disk(at).remove(path).ok());
  mark_incomplete(at);
  recover();
}

}  // namespace discovery::node
