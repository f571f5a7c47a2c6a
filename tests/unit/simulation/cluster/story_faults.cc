// The faults and operator actions of a story.

#include <algorithm>
#include <iterator>

#include "lib/model/kv/key_version.h"
#include "tests/unit/simulation/cluster/story.h"

namespace discovery::node {
namespace {

/// More than a log file has preallocated.
model::KvOperation large_put() { return {.key = "bulk/large", .value = std::string(300'000, 'x')}; }

}  // namespace

std::span<const Story::Fault> Story::all_faults() {
  using N = std::size_t;
  static constexpr Fault kFaults[] = {
      {"crash", [](Story& s, N at, N) { s.crash(at); }},
      {"isolate", [](Story& s, N at, N) { s.fleet_.isolate(at); }},
      {"partition", [](Story& s, N at, N server) { s.fleet_.part(at, server); }},
      {"one-way",
       [](Story& s, N at, N server) {
         s.fleet_.world.block_one_way(s.fleet_.machine(at), s.fleet_.machine(server));
       }},
      {"pause", [](Story& s, N at,
                   N) { s.fleet_.world.pause(s.fleet_.machine(at), std::chrono::seconds(1 + s.draw(30))); }},
      {"loss",
       [](Story& s, N, N) {
         s.fleet_.world.set_link({.max_delay = 20ms, .loss = 0.03, .duplicate = 0.03, .reorder = 0.1});
       }},
      {"reset",
       [](Story& s, N at, N server) {
         s.fleet_.world.reset_streams(s.fleet_.machine(at), s.fleet_.machine(server));
       }},
      {"disk",
       [](Story& s, N at, N) {
         const env::FileFaults disks[] = {{.capacity = 0}, {.fail_sync = 0.1}, {.longest_stall = 5s}};
         s.fleet_.machine(at).sim_files().set_faults(disks[s.draw(std::size(disks))]);
       }},
      {"clock",
       [](Story& s, N at, N) {
         s.fleet_.machine(at).set_wall_skew(s.wall_offset_ + std::chrono::minutes(s.draw(120)) - 1h);
         s.fleet_.machine(at).set_clock_drift(static_cast<double>(s.draw(1000)) - 500);
       }},
      {"transfer",
       [](Story& s, N at, N) {
         s.fleet_.agent(at).control().transfer_leadership({}, {}).then([](const auto&) {});
       }},
      {"pause-leader", [](Story& s, N, N server) { s.pause_leader(server); }},
      {"move", [](Story& s, N at, N) { s.move(at); }},
      {"move-all", [](Story& s, N, N) { s.move_all_servers(); }, 2},
      {"wipe", [](Story& s, N, N server) { s.maintain(&Story::wipe, server); }, 2},
      {"restore", [](Story& s, N, N server) { s.maintain(&Story::restore_snapshot, server); }, 2},
      {"interrupted-restore", [](Story& s, N, N server) { s.interrupt_restore(server); }, 4},
      {"deposed-leader", [](Story& s, N, N server) { s.depose_leader(server, s.draw(3) > 0); }, 3},
      {"timeouts", [](Story& s, N, N server) { s.depose_slow_leader(server); }, 2},
      {"full-disk", [](Story& s, N, N server) { s.maintain(&Story::fill_leaders_disk, server); }, 1},
      {"slow-apply", [](Story& s, N, N server) { s.slow_down(server); }, 3},
      {"clock-jump", [](Story& s, N, N server) { s.maintain(&Story::jump_clock, server); }, 1},
      {"purge", [](Story& s, N, N) { s.purge_and_roll_back(); }},
      {"rolling-restart", [](Story& s, N, N server) { s.maintain(&Story::restart_in_turn, server); }, 1},
      {"session-end", [](Story& s, N, N server) { s.end_holders_session(server); }},
      {"power-loss", [](Story& s, N, N server) { s.lose_power(server); }, 2},
      {"bare-majority", [](Story& s, N, N server) { s.leave_bare_majority(server); }, 2},
      {"expiry", [](Story& s, N, N server) { s.expire_keys(server); }, 2},
      {"long-outage", nullptr, 1, &Story::cut_off_for_long},
      {"same-index-restore", nullptr, 1, &Story::restore_same_indexes},
      {"lock-race", nullptr, 1, &Story::race_for_lock},
      {"lock-restart", nullptr, 1, &Story::restart_in_lock_delay},
      {"damaged-log", nullptr, 1, &Story::damage_acknowledged_write},
      {"damaged-snapshot", nullptr, 1, &Story::damage_snapshots},
      {"damaged-prefix", nullptr, 1, &Story::damage_below_snapshots},
      {"damaged-sole-voter", nullptr, 1, &Story::damage_sole_voter},
      {"missed-membership", nullptr, 1, &Story::miss_membership_changes},
      {"first-server", nullptr, 1, &Story::replace_first_server},
      {"foreign", nullptr, 1, &Story::join_with_foreign_directory},
      {"foreign-in-place", nullptr, 1, &Story::replace_with_foreign_server},
      {"rebuild", nullptr, 1, &Story::rebuild},
      {"peers-json", nullptr, 1, &Story::recover_with_peers},
  };
  return kFaults;
}

std::vector<std::string> Story::fault_names() {
  std::vector<std::string> names;
  for (const Fault& fault : all_faults()) names.emplace_back(fault.name);
  return names;
}

std::string_view Story::first_scenario(std::uint64_t seed) {
  std::vector<std::string_view> names;
  for (const Fault& fault : all_faults())
    if (fault.scenario != nullptr) names.push_back(fault.name);
  return names[seed % names.size()];
}

const Story::Fault& Story::draw_fault() {
  const Fault& drawn = all_faults()[draw(all_faults().size())];
  const std::string_view first = first_scenario(options_.seed);
  if (drawn.scenario == nullptr || scenarios_ > 0 || !options_.faults.contains(first)) return drawn;
  return *std::ranges::find(all_faults(), first, &Fault::name);
}

void Story::go_wrong() {
  const Fault& fault = draw_fault();
  const std::size_t at = draw(3) > 0 ? draw(kServers) : draw(fleet_.size());
  const std::size_t server = draw(kServers);
  if (!options_.faults.contains(fault.name) || at == kSteady || at == server || !awake(at)) return;
  if (injected_[fault.name] >= fault.most || (fault.scenario != nullptr && scenarios_ == kScenarios)) return;
  // The last scenario meets a cluster that has been through other faults.
  if (fault.scenario != nullptr && scenarios_ + 1 == kScenarios && faults_end_ - now() > 35s) return;
  ++injected_[fault.name];
  note(at, std::string(fault.name) + ", with " + name_of(server));
  if (fault.scenario == nullptr) return fault.inject(*this, at, server);
  ++scenarios_;
  const Duration began = now();
  maintain(fault.scenario, server);
  check_histories();
  faults_end_ += now() - began;  // scenarios take no time from the random faults
}

// --- machines ---------------------------------------------------------------------------------------------

void Story::crash(std::size_t at) {
  if (!fleet_.runs(at)) return;
  ++lives_[at];
  pending_ -= std::exchange(pending_at_[at], 0);
  observers_.erase(at);
  fleet_.crash(at);
  note(at, "down");
}

void Story::start(std::size_t at) {
  note(at, "starting");
  fleet_.world.restart(fleet_.machine(at));
  if (const Status started = fleet_.try_start(at); !started.ok())
    stop(name_of(at) + " does not start: " + started.message());
  if (outsider_ != at) open_watches(at);
}

void Story::heal(std::size_t at) {
  fleet_.isolate(at, false);
  fleet_.machine(at).sim_files().set_faults({});
  fleet_.machine(at).set_computation_delay({});
  if (fleet_.runs(at) && !fleet_.failure(at).empty()) crash(at);  // as its supervisor would
  if (!fleet_.runs(at)) start(at);
}

void Story::crash_servers() {
  for (std::size_t at = 0; at < kServers; ++at) crash(at);
}

void Story::heal_servers() {
  for (std::size_t at = 0; at < kServers; ++at) heal(at);
}

void Story::mark_incomplete(std::size_t at) {
  wiped_ = true;
  incomplete_.insert(at);
}

void Story::erase_server(std::size_t at) {
  crash(at);
  fleet_.wipe(at);
  mark_incomplete(at);
}

void Story::move(std::size_t at) {
  crash(at);
  ++moves_;
  moved_ = true;
  fleet_.move(at, "10.1." + std::to_string(moves_ / 250) + "." + std::to_string(moves_ % 250 + 1));
}

/// All servers stop; they come back at new addresses, or at each other's.
void Story::move_all_servers() {
  const bool rotate = draw(2) == 0;
  std::string previous = fleet_.machine(kServers - 1).address();
  for (std::size_t at = 0; at < kServers; ++at) {
    const std::string own = fleet_.machine(at).address();
    move(at);
    if (rotate) fleet_.move(at, std::exchange(previous, own));
  }
  heal_servers();
}

/// Runs an action that starts from a healthy cluster: one that must succeed, or that loses a disk, which Raft
/// does not tolerate on top of other faults. Faults resume while the servers catch up.
void Story::maintain(void (Story::*action)(std::size_t), std::size_t at) {
  if (recover()) (this->*action)(at);
}

void Story::wipe(std::size_t at) {
  if (draw(2) == 0) move(at);
  erase_server(at);
  fleet_.world.run_for(2s);
  heal(at);
}

/// Snapshots and heavy entries take long on this server's workers.
void Story::slow_down(std::size_t at) {
  fleet_.machine(at).set_computation_delay(std::chrono::milliseconds(100 + draw(3000)));
  const model::KvOperation delete_all{.verb = model::Verb::kDeleteTree, .key = "bulk/", .value = ""};
  for (const model::KvOperation& operation : {large_put(), delete_all}) {
    await(kSteady, fleet_.backend(kSteady).apply(operation, {}), [](const auto&) {});
    work_for(300ms);
  }
}

/// Stops each server with SIGTERM, and goes on once it is ready again. `slowest` stays down for long.
void Story::restart_in_turn(std::size_t slowest) {
  for (std::size_t at = 0; at < kServers; ++at) {
    const auto stopped = std::make_shared<bool>(false);
    observers_.erase(at);
    fleet_.agent(at).shutdown(1s, [stopped] { *stopped = true; });
    if (!fleet_.world.run_until([&] { return *stopped; }, 10s)) return fail(name_of(at) + " does not stop");
    crash(at);
    work_for(at == slowest ? 20s : 500ms);
    const auto cluster =
        fleet_.wait_for(fleet_.agent((at + 1) % kServers).control().cluster({}, Consistency::kStale));
    if (!cluster.ok() || cluster->voters.size() != kServers)
      return fail(name_of(at) + " lost its vote in a rolling restart");
    heal(at);
    if (!fleet_.eventually([&] { return fleet_.agent(at).readiness().ok(); }, 2min))
      return fail(name_of(at) + " is not ready after a restart: " + fleet_.agent(at).readiness().message());
  }
}

// --- leaders ----------------------------------------------------------------------------------------------

std::optional<std::size_t> Story::awake_leader(std::size_t via) {
  const auto leader = awake(via) ? fleet_.leader_of(via) : std::nullopt;
  return leader && awake(*leader) ? leader : std::nullopt;
}

/// Pauses the leader while queries that other servers have forwarded are blocked there.
void Story::pause_leader(std::size_t via) {
  const auto leader = awake_leader(via);
  if (!leader) return;
  for (std::size_t key = 0; key < kKeys; ++key) read(via, std::to_string(key), "consistent", true);
  fleet_.world.run_for(50ms);
  fleet_.world.pause(fleet_.machine(*leader), std::chrono::seconds(1 + draw(15)));
  // Without further requests, it learns of closed connections and expired queries at the same instant.
  if (draw(2) == 0) fleet_.world.run_for(3s);
}

/// Pauses or isolates the leader until its successor has acknowledged a write, and then reads from it.
void Story::depose_leader(std::size_t via, bool paused) {
  const auto leader = awake_leader(via);
  if (!leader) return;
  const std::size_t follower = via != *leader ? via : (via + 1) % kServers;
  const std::string key = any_key();
  if (!paused) fleet_.isolate(*leader);
  const std::int64_t began = moment_;
  for (int step = 0; step < 160 && acknowledged_ <= began; ++step) {
    if (paused) fleet_.world.pause(fleet_.machine(*leader), 60ms);
    if (step % 4 == 0) on_machine(follower, [this, follower, key] { write(follower, key); });
    fleet_.world.run_for(50ms);
  }
  on_machine(*leader, [this, at = *leader, key] {
    for (const std::string_view mode : {"default", "consistent"})
      if (options_.reads.contains(mode)) read(at, key, mode);
    back_up(at, false);
  });
  fleet_.world.run_for(100ms);
}

/// The first server has the longest election timeout, so its followers replace it before it gives up.
void Story::depose_slow_leader(std::size_t via) {
  if (!awake(0) || !awake(via)) return;
  fleet_.agent(via).control().transfer_leadership(fleet_.agent(0).facts().node_id, {}).then([](const auto&) {
  });
  work_for(1s);
  depose_leader(via, /*paused=*/false);
}

void Story::fill_leaders_disk(std::size_t via) {
  const auto leader = awake_leader(via);
  if (!leader) return;
  const std::size_t follower = (*leader + 1) % kServers;
  const std::string id = fleet_.agent(*leader).facts().node_id;
  fleet_.machine(*leader).sim_files().set_faults({.capacity = 0});
  await(*leader, fleet_.backend(*leader).apply(large_put(), {}), [](const auto&) {});
  const auto is_replaced = [&] {
    work_for(250ms);
    return fleet_.leader_of(follower).value_or(*leader) != *leader;
  };
  if (!fleet_.eventually(is_replaced, 20s)) return fail("a leader with a full disk keeps leading");
  const auto is_unhealthy = [&] {
    const auto cluster = fleet_.wait_for(fleet_.agent(follower).control().cluster({}, Consistency::kStale));
    return cluster.ok() && std::all_of(cluster->servers.begin(), cluster->servers.end(),
                                       [&](const auto& each) { return each.healthy == (each.id != id); });
  };
  if (!fleet_.eventually(is_unhealthy, 20s)) fail("the server with the full disk is not the unhealthy one");
  write_all(follower);
  read_during_fault();
}

/// A server, often the leader, hangs or is cut off from the servers, from the other agents or from both.
void Story::cut_off_for_long(std::size_t via) {
  const std::size_t victim = draw(2) == 0 ? awake_leader(via).value_or(via) : via;
  constexpr std::string_view kKinds[] = {"paused", "isolated", "cut off from servers",
                                         "cut off from clients"};
  const std::size_t kind = draw(std::size(kKinds));
  note(victim, std::string(kKinds[kind]));
  if (kind == 0) fleet_.world.pause(fleet_.machine(victim), kWatchLag + 5s);
  for (std::size_t at = 0; at < fleet_.size(); ++at)
    if (at != victim && (kind == 1 || kind == (at < kServers ? 2U : 3U))) fleet_.part(victim, at);
  const std::size_t healthy = server_after(victim, 1);
  write_all(healthy);
  if (draw(2) == 0) (void)fleet_.wait_for(restore(healthy));
  read_during_fault();
  heal(victim);
}

/// Keeps the current faults until each watch, stale read and DNS lookup has to show or admit the latest
/// writes.
void Story::read_during_fault() {
  const Duration overdue_at = now() + kUnreportedAge + kDnsMaxStale + 500ms;
  await_watches();
  if (now() < overdue_at) fleet_.world.run_for(overdue_at - now());
  for (std::size_t at = 0; at < kFar; ++at) {
    on_machine(at, [this, at] {
      if (options_.reads.contains("stale")) read(at, any_key(), "stale");
      look_up(at);
    });
  }
  fleet_.world.run_for(100ms);
}

// --- restores ---------------------------------------------------------------------------------------------

void Story::restore_snapshot(std::size_t at) {
  const auto saved = fleet_.wait_for(fleet_.agent(fleet_.await_leader()).control().save_state(home(), false));
  if (saved.ok() && !saved->more && draw(2) == 0) backup_ = saved->archive;
  for (int i = 0; i < 20; ++i) work(draw(fleet_.size()));
  const auto restored = fleet_.wait_for(restore(at));
  if (!restored.ok()) fail("a restore failed: " + restored.status().message());
  await_watches();
}

/// Backups of two clusters can have different values at the same index.
void Story::restore_same_indexes(std::size_t at) {
  for (const bool same_indexes : {false, true}) {
    const auto restored = fleet_.wait_for(restore(at, same_indexes));
    if (!restored.ok()) return fail("a restore failed: " + restored.status().message());
    await_watches();
  }
}

void Story::interrupt_restore(std::size_t via) {
  const auto leader = awake_leader(via);
  if (!leader) return;
  const std::size_t how = draw(6);
  if (how == 0) fleet_.isolate(*leader);
  restore(draw(3) == 0 ? via : *leader).then([](const auto&) {});
  fleet_.world.run_for(std::chrono::microseconds(draw(draw(2) == 0 ? 10'000 : 50'000)));
  if (how == 1) fleet_.isolate(*leader);
  if (how == 2) fleet_.world.pause(fleet_.machine(*leader), std::chrono::seconds(1 + draw(5)));
  for (std::size_t at = 0; at < kServers; ++at)
    if (how == 5 || how == (at == *leader ? 3U : 4U)) crash(at);
  work_for(std::chrono::milliseconds(draw(4000)));
  for (std::size_t at = 0; at < kServers; ++at)
    if (at != *leader || draw(2) == 0) heal(at);
}

// --- key history ------------------------------------------------------------------------------------------

/// The leader's wall clock is off by more than the policy's MaxAge for a few seconds.
void Story::jump_clock(std::size_t via) {
  const auto leader = awake_leader(via);
  const std::string key = "history/clock" + std::to_string(++moment_);
  const auto put = [&](const char* value) { return attempt(model::KvOperation{.key = key, .value = value}); };
  const auto era = value_of(kEra);
  if (!leader || !era || !put("first") || !put("second")) return;
  fleet_.machine(*leader).set_wall_skew(draw(3) == 0 ? -72h : 72h);
  (void)put("third");
  work_for(4s);
  fleet_.machine(*leader).set_wall_skew(wall_offset_);
  work_for(2s);
  const std::optional<model::Answer> answer = ask(model::ListKeyVersions{key});
  if (!answer || value_of(kEra) != era) return;
  const auto& versions = std::get<model::KeyVersions>(answer->value());
  if (std::none_of(versions.begin(), versions.end(),
                   [](const model::KeyVersion& each) { return each.entry->value() == "first"; }))
    fail("a jump of the leader's clock destroyed key history");
}

/// Lets a key expire under the current faults and one more. check_end() finds keys that have not expired.
void Story::expire_keys(std::size_t via) {
  const std::string key = "expiring/" + std::to_string(++moment_);
  const auto era = value_of(kEra);
  const Duration earliest = now() + 3s - 10ms;  // allows for the drift of clocks
  if (!era || !attempt(model::KvOperation{.key = key, .value = "v", .expiry = {3s}})) return;
  work_for(1s);
  if (draw(2) == 0) crash_leader_except(via);
  while (now() < earliest) {
    if (value_of(key) == "" && now() < earliest && value_of(kEra) == era) return fail(key + " expired early");
    work_for(100ms);
  }
}

/// Replaces a secret, perhaps purges it, and rolls its prefix back to when it was current.
void Story::purge_and_roll_back() {
  const std::string prefix = "history/" + std::to_string(++moment_) + "/";
  const std::string secret = prefix + "secret";
  const std::string port = prefix + "port";
  const bool purges = draw(3) > 0;
  const auto put = [&](const std::string& key, const char* value) {
    return attempt(model::KvOperation{.key = key, .value = value});
  };
  const auto era = value_of(kEra);
  const auto good = era && put(secret, "leaked") ? put(port, "1") : std::nullopt;
  if (!good || !attempt(model::KvOperation{.verb = model::Verb::kDelete, .key = secret, .value = ""})) return;
  if (purges && !attempt(model::HistoryCommand{model::HistoryVerb::kPurgeKey, {.prefix = secret}})) return;
  if (!put(secret, "replacement") || !put(port, "2")) return;
  const KvRollback rollback{.key = prefix, .prefix = true, .to = good->index, .partial = draw(2) == 0};
  Status refusal;
  const bool done = attempt(model::RollbackCommand{rollback}, &refusal).has_value();
  if (!done && refusal.code() != Code::kInvalidArgument) return;
  const auto secret_now = value_of(secret);
  const auto port_now = value_of(port);
  if (!secret_now || !port_now || value_of(kEra) != era) return;
  if (*secret_now != (done && !purges ? "leaked" : "replacement") || *port_now != (done ? "1" : "2"))
    fail(std::string(done ? "a rollback" : "a refused rollback") + (purges ? " after a purge" : "") +
         " left secret=\"" + *secret_now + "\" and port=\"" + *port_now + "\"");
}

}  // namespace discovery::node
