#include "tests/unit/simulation/cluster/story.h"

#include <iostream>

namespace discovery::node {

Story::Story(Options options)
    : options_(std::move(options)),
      random_(options_.seed),
      fleet_(options_.seed, kServers, [this](agent::Config& config) { configure(config); }) {
  for (std::size_t i = kServers; i < kFar; ++i) fleet_.add("c" + std::to_string(i));
  fleet_.add_datacenter("dc2");
  for (int i = 0; i < 2; ++i) {
    fleet_.add("d" + std::to_string(i), [](agent::Config& config) {
      config.datacenter = "dc2";
      config.lan.retry_join = {"dc2"};
    });
  }
}

void Story::configure(agent::Config& config) const {
  config.dns_config.max_stale = kDnsMaxStale;
  if (options_.agentless && config.server)
    config.agentless = {.enabled = true, .allowed_networks = {std::string(CheckTarget::kAddress) + "/32"}};
  config.acl.enabled = options_.acls;
  if (options_.acls) config.acl.tokens.initial_management = config.acl.tokens.agent = kManagementToken;
  if (options_.faults.contains("first-server") && config.node_name == "s1") config.bootstrap_expect = 1;
  if (!options_.faults.contains("timeouts")) return;
  if (config.node_name == "s1") config.raft_multiplier = 5;
  if (config.node_name == "s2") config.raft_multiplier = 1 + static_cast<int>(options_.seed % 3);
}

std::string Story::run() {
  try {
    if (!set_up()) return "no cluster begins";
    for (faults_end_ = now() + 70s; now() < faults_end_ && broken_.empty();) {
      if (draw(10) == 0) go_wrong();
      if (draw(12) == 0) heal(draw(2) == 0 ? draw(kServers) : draw(fleet_.size()));
      work_for(1ms);
    }
    check_histories();
    if (broken_.empty() && recover()) check_end();
  } catch (const Stopped&) {
    // broken_ has the cause.
  }
  return broken_;
}

void Story::stop(const std::string& why) {
  check_histories();
  fail(why);
  throw Stopped();
}

void Story::require(const std::string& otherwise, Duration limit, const std::function<bool()>& reached) {
  if (!fleet_.eventually([&] { return !broken_.empty() || reached(); }, limit) || !broken_.empty())
    stop(otherwise);
}

bool Story::set_up() {
  (void)fleet_.wait_for(fleet_.offer(kSteady, "steady"));
  if (!fleet_.eventually(
          [&] { return fleet_.find(0, "steady") == "c5 " && fleet_.cluster_defect().empty(); }))
    return false;
  const model::HistoryCommand policy{.policy = {.prefix = "history/", .max_age = 48h}};
  const bool has_history = options_.faults.contains("purge") || options_.faults.contains("clock-jump");
  if (has_history && !fleet_.eventually([&] { return attempt(policy).has_value(); })) return false;
  fleet_.config_of(0).bootstrap_expect = kServers;
  if (options_.agentless) register_agentless();
  for (const char* key : {kEra, kProbe}) must_apply(0, write_command(key, "first"));
  begin_history({{kEra, "first"}, {kProbe, "first"}});
  for (std::size_t at = 0; at < fleet_.size(); ++at) open_watches(at);
  watch_timer_ = fleet_.machine(kSteady).make_timer();
  check_watches();
  fleet_.world.run_for(1s);  // until all servers have stored it
  const auto saved = fleet_.wait_for(fleet_.agent(fleet_.await_leader()).control().save_state(home(), false));
  if (saved.ok()) backup_ = saved->archive;
  return saved.ok();
}

void Story::check_end() {
  if (!fleet_.eventually([&] { return catalog_is_true(); }, 10min))
    return fail("the catalog lacks or invents something: " + untrue_);
  for (std::size_t at = 0; at <= kSteady; ++at)
    for (const std::string& key : checked_keys()) read(at, key, "consistent");
  await_calls();
  require("a key does not expire", 1min, [&] {
    const std::optional<model::Answer> keys = ask(model::ListKeysWithValues{"expiring/"});
    return keys && std::get<model::KvEntries>(keys->value()).empty();
  });
  if (options_.agentless) check_final_agentless();
  check_final_watches();
  check_histories();
  if (!fleet_.eventually([&] { return fleet_.all_alike(); })) fail("the servers differ");
}

void Story::check_histories() {
  for (const auto& [key, history] : histories_) {
    if (const std::string violation = find_violation(history); !violation.empty())
      fail("key " + key + " is not linearizable: " + violation);
  }
  for (const auto& [lock, writes] : lock_histories_) {
    if (const std::string violation = find_lock_violation(writes); !violation.empty())
      fail(lock + ": " + violation);
  }
}

/// The liveness invariant: after the faults end, all servers vote and every agent serves.
bool Story::recover() {
  fleet_.world.set_link({});
  for (std::size_t i = 0; i < fleet_.size(); ++i) heal(i);
  std::string defect;
  if (fleet_.eventually([&] { return (defect = liveness_defect()).empty(); }, 10min)) {
    incomplete_.clear();
    moved_ = false;
    return true;
  }
  check_histories();
  fail("the cluster does not recover: " + defect);
  return false;
}

/// Raft can recover from a move before gossip does, which then declares the old address failed.
std::string Story::gossip_defect() {
  for (std::size_t at = 0; at < kServers; ++at) {
    const auto members = fleet_.wait_for(fleet_.agent(at).parts().local->members(false, {}, {}));
    if (!members.ok()) return name_of(at) + ": " + members.status().message();
    for (std::size_t peer = 0; peer < kServers; ++peer) {
      const auto is_peer = [&](const model::Member& member) {
        return member.name == name_of(peer) && member.address == fleet_.machine(peer).address() &&
               member.status == static_cast<int>(gossip::Member::Status::kAlive);
      };
      if (std::ranges::none_of(*members, is_peer))
        return name_of(at) + " does not see " + name_of(peer) + " alive at its address";
    }
  }
  return {};
}

std::string Story::liveness_defect() {
  for (std::size_t at = 0; at < fleet_.size(); ++at) {
    if (!fleet_.failure(at).empty()) heal(at);
    if (!awake(at)) return fleet_.machine(at).name() + " is paused";
  }
  if (std::string defect = fleet_.cluster_defect(); !defect.empty()) return defect;
  if (std::string defect = gossip_defect(); !defect.empty()) return defect;
  for (std::size_t at = 0; at < fleet_.size(); ++at) {
    const std::string& name = fleet_.machine(at).name();
    const std::string value = std::to_string(++moment_);
    if (const auto put = fleet_.put(at, name, value); !put.ok()) return name + ": " + put.status().message();
    if (const auto got = fleet_.get(at, name, Consistency::kConsistent); got != value)
      return name + ": " + got;
  }
  return {};
}

/// Whether both catalogs say of each service what the agents do, asked from the other datacenter.
bool Story::catalog_is_true() {
  for (const bool far : {false, true}) {
    for (const std::string name : {"web0", "web1", "web2", "steady"}) {
      std::set<std::string> nodes;
      for (std::size_t at = far ? kFar : 0; at < (far ? fleet_.size() : kFar); ++at) {
        if (!fleet_.failure(at).empty()) heal(at);
        if (fleet_.wait_for(fleet_.agent(at).parts().local->service(name, {}, {}, {})).ok())
          nodes.insert(fleet_.machine(at).name());
      }
      std::string truth;
      for (const std::string& node : nodes) truth += node + " ";
      model::Read read;
      read.call.datacenter = far ? "dc2" : "dc1";
      const std::string said = fleet_.find(far ? kSteady : kFar + 1, name, read);
      untrue_ = name + " is on " + truth + "and found on " + said;
      if (said != truth) return false;
    }
  }
  return true;
}

void Story::print_logs() {
  for (std::size_t at = 0; at < fleet_.size(); ++at)
    for (const env::SimLogLine& line : fleet_.machine(at).log_lines())
      std::cout << line.at / 1ms << ' ' << name_of(at) << ' ' << line.unit << ": " << line.message << '\n';
}

}  // namespace discovery::node
