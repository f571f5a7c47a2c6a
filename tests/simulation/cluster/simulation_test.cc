// Two datacenters of whole agents in a world that goes wrong: five servers and sixteen client agents in one,
// a server and four in the other. Each seed has faults of its own. tools/simulate runs it for long.
//     CLUSTER_SEED=17 [CLUSTER_SEEDS=1000] [CLUSTER_FAULTS=mask] build/release/tests/test_cluster_simulation
// CLUSTER_LOGS=1 prints the logs of all agents, each line after its time in milliseconds.
// CLUSTER_SHRINK=0 reports a failure without looking for fewer faults that cause it.

#include <cstdlib>
#include <iostream>
#include <limits>
#include <map>
#include <random>
#include <set>

#include <catch2/catch.hpp>

#include "tests/node/fleet.h"

namespace discovery::node {
namespace {

/// A write or a read of one key, between two moments. No value is written twice.
struct Operation {
  static constexpr std::int64_t kOpen = std::numeric_limits<std::int64_t>::max();
  bool writes = false;
  std::string value{};
  std::int64_t began = 0, ended = kOpen;
};

/// Gibbons and Korach, "Testing Shared Memories" (1997): a value holds the register from the first end to the
/// last beginning of its operations. No two may at a time, and none may have to come and go meanwhile.
bool is_linearizable(const std::vector<Operation>& history) {
  struct Zone {
    std::int64_t written, first_end, last_begin;
    bool holds() const { return first_end < last_begin; }
  };
  std::map<std::string, Zone> zones = {{"", {-1, -1, -1}}};
  for (const Operation& each : history)
    if (each.writes) zones[each.value] = {each.began, each.ended, each.began};
  for (const Operation& each : history) {
    const auto zone = zones.find(each.value);
    if (zone == zones.end() || each.ended < zone->second.written) return false;
    zone->second.first_end = std::min(zone->second.first_end, each.ended);
    zone->second.last_begin = std::max(zone->second.last_begin, each.began);
  }
  for (const auto& [value, a] : zones)
    for (const auto& [other, b] : zones)
      if (value != other && a.holds() && a.first_end < b.last_begin && b.first_end < a.last_begin)
        return false;
  return true;
}

class Story {
 public:
  static constexpr unsigned kFaultKinds = 15;

  /// `kinds` has a bit for each kind that may happen.
  Story(std::uint64_t seed, std::uint64_t kinds, Consistency reads = Consistency::kConsistent)
      : random_(seed), faults_(kinds), reads_(reads), fleet_(seed, kServers) {
    for (std::size_t i = kServers; i < kFar; ++i) fleet_.add("c" + std::to_string(i));
    fleet_.add_datacenter("dc2");
    for (int i = 0; i < 4; ++i) {
      fleet_.add("d" + std::to_string(i), [](agent::Config& config) {
        config.datacenter = "dc2";
        config.lan.retry_join = {"dc2"};
      });
    }
  }
  ~Story() { over_ = true; }

  /// What went wrong; empty: nothing.
  std::string run() {
    (void)fleet_.wait_for(fleet_.offer(kSteady, "steady"));
    if (!fleet_.eventually([&] { return fleet_.find(0, "steady") == "c5 "; })) return "no cluster begins";
    for (const Duration end = fleet_.world.now() + 2min; fleet_.world.now() < end + maintenance_time_;) {
      if (!broken_.empty()) return broken_;
      if (draw(40) == 0) go_wrong();
      if (draw(20) == 0) heal(draw(2) == 0 ? draw(kServers) : draw(fleet_.size()));
      work(draw(fleet_.size()));
      fleet_.world.run_for(std::chrono::milliseconds(draw(2) * draw(200)));
    }
    if (!recover()) return broken_;
    if (!fleet_.eventually([&] { return catalog_is_true(); }, 10min))
      return "the catalog lacks or invents something: " + untrue_;
    for (std::size_t key = 0; key < kKeys; ++key) read(kSteady, key_name(key));
    if (!fleet_.eventually([&] { return pending_ == 0; }, 2min)) return "somebody is never answered";
    if (!fleet_.eventually([&] { return fleet_.all_alike(); })) return "the servers differ";
    for (const auto& [key, history] : histories_)
      if (!is_linearizable(history)) return "the history of key " + key + " is not linearizable";
    check_fences();
    return broken_;
  }

  void print_logs() {
    for (std::size_t at = 0; at < fleet_.size(); ++at)
      for (const env::SimLogLine& line : fleet_.machine(at).log_lines())
        std::cout << line.at / 1ms << ' ' << fleet_.machine(at).name() << ' ' << line.unit << ": "
                  << line.message << '\n';
  }

  const env::Simulation& world() const { return fleet_.world; }
  std::size_t answered = 0, faults = 0;
  std::size_t locks() const { return former_holders_ + holders_.size(); }

 private:
  static constexpr std::size_t kServers = 5, kKeys = 3;
  static constexpr std::size_t kSteady = kServers;    ///< a client agent that nothing happens to
  static constexpr std::size_t kFar = kServers + 16;  ///< the server of dc2

  std::size_t draw(std::size_t bound) { return random_() % bound; }
  bool awake(std::size_t at) { return fleet_.runs(at) && !fleet_.machine(at).paused(); }
  static Call home() { return {.datacenter = "dc1"}; }

  /// A restore takes keys back in time, so each restore starts a new generation of them.
  std::string key_name(std::size_t key) const { return std::to_string(generation_ * kKeys + key); }

  void check_fences() {
    const auto by_fence = [](const auto& a, const auto& b) { return a.second < b.second; };
    if (!std::is_sorted(guarded_.begin(), guarded_.end(), by_fence))
      broken_ = "a former holder of the lock has written";
  }

  /// The liveness invariant: after the faults end, all servers vote and every agent serves.
  bool recover() {
    fleet_.world.set_link({});
    for (std::size_t i = 0; i < fleet_.size(); ++i) heal(i);
    std::string defect;
    if (fleet_.eventually([&] { return (defect = liveness_defect()).empty(); }, 10min)) return true;
    broken_ = "the cluster does not recover: " + defect;
    return false;
  }

  std::string liveness_defect() {
    for (std::size_t at = 0; at < fleet_.size(); ++at) {
      if (!fleet_.failure(at).empty()) heal(at);
      if (!awake(at)) return fleet_.machine(at).name() + " is paused";
    }
    if (std::string defect = fleet_.cluster_defect(); !defect.empty()) return defect;
    for (std::size_t at = 0; at < fleet_.size(); ++at) {
      const std::string& name = fleet_.machine(at).name();
      const std::string value = std::to_string(++moment_);
      if (const auto put = fleet_.put(at, name, value); !put.ok())
        return name + ": " + put.status().message();
      if (const auto got = fleet_.get(at, name, Consistency::kConsistent); got != value)
        return name + ": " + got;
    }
    return {};
  }

  void move(std::size_t at) {
    crash(at);
    ++moves_;
    fleet_.move(at, "10.1." + std::to_string(moves_ / 250) + "." + std::to_string(moves_ % 250 + 1));
  }

  /// All servers stop; they come back at new addresses, or at each other's.
  void move_all_servers() {
    const bool rotate = draw(2) == 0;
    std::string previous = fleet_.machine(kServers - 1).address();
    for (std::size_t at = 0; at < kServers; ++at) {
      const std::string own = fleet_.machine(at).address();
      move(at);
      if (rotate) fleet_.move(at, std::exchange(previous, own));
    }
    for (std::size_t at = 0; at < kServers; ++at) heal(at);
  }

  /// Raft tolerates no lost disk on top of other faults, so operators' actions start from a healthy cluster.
  /// Faults resume while the servers catch up.
  void maintain(void (Story::*action)(std::size_t), std::size_t at) {
    const Duration began = fleet_.world.now();
    if (recover()) (this->*action)(at);
    maintenance_time_ += fleet_.world.now() - began;
  }

  void wipe(std::size_t at) {
    draw(2) == 0 ? move(at) : crash(at);
    fleet_.wipe(at);
    fleet_.world.run_for(2s);
    heal(at);
  }

  void restore_snapshot(std::size_t at) {
    const auto saved = fleet_.wait_for(fleet_.agent(at).control().save_state({}, false));
    if (!saved.ok()) return;
    const bool written = fleet_.put(at, "after-snapshot", std::to_string(generation_)).ok();
    for (int i = 0; i < 20; ++i) work(draw(fleet_.size()));
    check_fences();
    guarded_.clear();
    former_holders_ += std::exchange(holders_, {}).size();
    const std::string lost = std::to_string(generation_++);
    const auto restored = fleet_.wait_for(fleet_.agent(at).control().restore_state({saved->archive}, {}));
    if (!restored.ok()) {
      broken_ = "a restore failed: " + restored.status().message();
    } else if (written && fleet_.get(at, "after-snapshot", Consistency::kConsistent) == lost) {
      broken_ = "a write outlived the restore of an older snapshot";
    }
  }

  /// Pauses the leader while queries that other servers have forwarded are blocked there.
  void pause_leader(std::size_t via) {
    const auto leader = awake(via) ? fleet_.leader_of(via) : std::nullopt;
    if (!leader) return;
    for (std::size_t key = 0; key < kKeys; ++key) read(via, key_name(key), true);
    fleet_.world.run_for(50ms);
    fleet_.world.pause(fleet_.machine(*leader), std::chrono::seconds(1 + draw(15)));
    // Without further requests, it learns of closed connections and expired queries at the same instant.
    if (draw(2) == 0) fleet_.world.run_for(3s);
  }

  void go_wrong() {
    const std::size_t kind = draw(kFaultKinds);
    const std::size_t at = draw(3) > 0 ? draw(kServers) : draw(fleet_.size());
    const std::size_t other = draw(kServers);
    if ((faults_ >> kind & 1U) == 0 || at == kSteady || at == other || !awake(at)) return;
    ++faults;
    env::SimEnv& machine = fleet_.machine(at);
    switch (kind) {
      case 0:
        return crash(at);
      case 1:
        return fleet_.isolate(at);
      case 2:
        return fleet_.part(at, other);
      case 3:
        return fleet_.world.block_one_way(machine, fleet_.machine(other));
      case 4:
        return fleet_.world.pause(machine, std::chrono::seconds(1 + draw(30)));
      case 5:
        return fleet_.world.set_link({.max_delay = 20ms, .loss = 0.03, .duplicate = 0.03, .reorder = 0.1});
      case 6:
        return fleet_.world.reset_streams(machine, fleet_.machine(other));
      case 7: {
        const env::FileFaults disks[] = {{.capacity = 0}, {.fail_sync = 0.1}, {.longest_stall = 5s}};
        return machine.sim_files().set_faults(disks[draw(std::size(disks))]);
      }
      case 8:
        machine.set_wall_skew(std::chrono::minutes(draw(120)) - 1h);
        return machine.set_clock_drift(static_cast<double>(draw(1000)) - 500);
      case 9:
        return fleet_.agent(at).control().transfer_leadership({}, {}).then([](const auto&) {});
      case 10:
        return pause_leader(other);
      case 11:
        return move(at);
      case 12:
        return move_all_servers();
      case 13:
        return maintain(&Story::wipe, other);
      default:
        return maintain(&Story::restore_snapshot, other);
    }
  }

  void crash(std::size_t at) {
    ++lives_[at];
    pending_ -= std::exchange(pending_at_[at], 0);
    fleet_.crash(at);
  }

  void heal(std::size_t at) {
    fleet_.isolate(at, false);
    fleet_.machine(at).sim_files().set_faults({});
    if (fleet_.runs(at) && !fleet_.failure(at).empty()) crash(at);  // as its supervisor would
    if (!fleet_.runs(at)) fleet_.restart(at);
  }

  /// What a program on a machine hears, unless that has fallen.
  template <class T, class Then>
  void await(std::size_t at, Async<T> operation, Then then) {
    ++pending_;
    ++pending_at_[at];
    operation.then([this, at, life = lives_[at], generation = generation_, then](const Result<T>& result) {
      if (over_ || life != lives_[at]) return;
      --pending_;
      --pending_at_[at];
      answered += result.ok() ? 1 : 0;
      if (generation == generation_) then(result);
    });
  }

  void work(std::size_t at) {
    if (!awake(at)) return;
    const std::size_t what = draw(20);
    const std::size_t key = draw(kKeys);
    const std::string name = std::to_string(key);
    if (what < 7) return write(at, key_name(key));
    if (what < 15) return read(at, key_name(key), what == 14);
    if (what == 15) return await(at, fleet_.offer(at, "web" + name), [](const auto&) {});
    if (what == 16)
      return await(at, fleet_.agent(at).parts().local->deregister_service("web" + name, {}),
                   [](const auto&) {});
    if (at >= kFar) return;
    if (what > 17) return contend(at);
    model::ListServiceHealth steady;
    steady.service = "steady";
    await(at, fleet_.backend(at).query(steady, {}), [this](const Result<model::Answer>& answer) {
      if (answer.ok() && model::value_rows(answer->value()) != 1) broken_ = "a living service is missing";
    });
  }

  void write(std::size_t at, const std::string& key) {
    const std::string value = std::to_string(++moment_);
    histories_[key].push_back({true, value, moment_});
    await(at, fleet_.backend(at).apply(model::KvOperation{.key = key, .value = value}, home()),
          [this, key, value](const Result<model::Outcome>& outcome) {
            std::vector<Operation>& history = histories_[key];
            const auto own = std::find_if(history.begin(), history.end(),
                                          [&](const Operation& each) { return each.value == value; });
            if (outcome.ok()) own->ended = ++moment_;
            // Any other failure promises that nobody will ever read it.
            if (!outcome.ok() && outcome.status().code() != Code::kUnknownOutcome) history.erase(own);
          });
  }

  void read(std::size_t at, const std::string& key, bool blocking = false) {
    model::Read how;
    if (blocking) {
      how.min_index = Index{1} << 40;  // only the timeout ends it
      how.wait = std::chrono::milliseconds(50 + draw(10'000));
    }
    how.consistency = reads_;
    how.call = home();
    await(at, fleet_.backend(at).query(model::GetKey{key}, how),
          [this, key, began = ++moment_](const Result<model::Answer>& answer) {
            if (!answer.ok()) return;
            const auto& entries = std::get<model::KvEntries>(answer->value());
            histories_[key].push_back(
                {false, entries.empty() ? "" : std::string(entries[0]->value()), began, ++moment_});
          });
  }

  /// Takes the lock by a session that nobody renews; and one who has ever had it writes as if he still did.
  void contend(std::size_t at) {
    using model::Verb;
    const auto with_lock = [key = "lock" + std::to_string(generation_)](Verb verb,
                                                                        const std::string& session) {
      return model::TxnCommand{{model::KvOperation{.verb = verb, .key = key, .value = "", .session = session},
                                model::KvOperation{.key = "guarded", .value = session}}};
    };
    if (!holders_.empty()) {
      const auto holder = std::next(holders_.begin(), static_cast<std::ptrdiff_t>(draw(holders_.size())));
      await(at, fleet_.backend(at).apply(with_lock(Verb::kCheckSession, holder->second), {}),
            [this, fence = holder->first](const Result<model::Outcome>& outcome) {
              if (outcome.ok() && outcome->result) guarded_[outcome->index] = fence;
            });
    }
    model::SessionCommand create;
    create.session.node = fleet_.machine(at).name();
    create.session.ttl = "10s";
    create.session.lock_delay = 1s;
    await(at, fleet_.backend(at).apply(create, {}),
          [this, at, with_lock](const Result<model::Outcome>& made) {
            if (!made.ok()) return;
            await(at, fleet_.backend(at).apply(with_lock(Verb::kLock, made->id.str()), {}),
                  [this, session = made->id.str()](const Result<model::Outcome>& outcome) {
                    if (!outcome.ok() || !outcome->result) return;
                    const auto& rows = std::get<model::TxnResults>(outcome->details->value()).rows;
                    const Index fence = guarded_[outcome->index] =
                        std::get<model::TxnKey>(rows.at(0)).entry->lock_index();
                    if (!holders_.emplace(fence, session).second)
                      broken_ = "two hold the lock with one fence";
                  });
          });
  }

  /// Whether both catalogs say of each service what the agents do, asked from the other datacenter.
  bool catalog_is_true() {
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

  std::mt19937_64 random_;
  const std::uint64_t faults_;
  const Consistency reads_;
  bool over_ = false;
  std::int64_t moment_ = 0;
  std::size_t pending_ = 0, generation_ = 0, moves_ = 0, former_holders_ = 0;
  Duration maintenance_time_{};
  std::map<std::size_t, std::size_t> lives_, pending_at_;
  std::map<std::string, std::vector<Operation>> histories_;
  std::map<Index, std::string> holders_;  ///< sessions by their fences
  std::map<Index, Index> guarded_;        ///< fences by the index of their writes
  std::string broken_, untrue_;
  Fleet fleet_;
};

std::uint64_t setting(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

/// Leaves out kinds of faults as long as the story still ends badly.
std::uint64_t shrink(std::uint64_t seed, std::uint64_t faults) {
  if (setting("CLUSTER_SHRINK", 1) == 0) return faults;
  for (std::uint64_t kind = 1; kind <= faults; kind *= 2)
    if ((faults & kind) != 0 && !Story(seed, faults - kind).run().empty()) faults -= kind;
  return faults;
}

TEST_CASE("Whatever goes wrong, a cluster keeps its promises and recovers", "[cluster][simulation]") {
#ifdef DISCOVERY_SANITIZED
  constexpr std::uint64_t kSeeds = 1;
#else
  constexpr std::uint64_t kSeeds = 12;
#endif
  const std::uint64_t first = setting("CLUSTER_SEED", 1);
  const std::uint64_t seeds = setting("CLUSTER_SEEDS", std::getenv("CLUSTER_SEED") != nullptr ? 1 : kSeeds);
  std::chrono::duration<double, std::ratio<3600>> hours{};
  std::size_t answered = 0, faults = 0, locks = 0;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    CAPTURE(seed);
    const std::uint64_t kinds =
        setting("CLUSTER_FAULTS", std::mt19937_64(seed)() % (1U << Story::kFaultKinds));
    Story story(seed, kinds);
    if (const std::string failure = story.run(); !failure.empty())
      FAIL_CHECK(failure << "\nCLUSTER_SEED=" << seed << " CLUSTER_FAULTS=" << shrink(seed, kinds)
                         << " build/release/tests/test_cluster_simulation");
    if (setting("CLUSTER_LOGS", 0) != 0) story.print_logs();
    if (seed % 50 == 2) {
      Story again(seed, kinds);
      again.run();
      CHECK(again.world().trace() == story.world().trace());
    }
    hours += story.world().now();
    answered += story.answered;
    faults += story.faults;
    locks += story.locks();
  }
  std::cout << seeds << " seeds, " << hours.count() << " cluster-hours, " << faults << " faults, " << answered
            << " calls answered, " << locks << " holders of the lock\n";
  CHECK(locks >= seeds);
}

TEST_CASE("Histories that no register could have are found out", "[cluster][simulation]") {
  CHECK(is_linearizable({{true, "a", 1, 4}, {true, "b", 2, 3}, {false, "a", 5, 6}}));
  CHECK_FALSE(is_linearizable({{true, "a", 1, 2}, {true, "b", 3, 4}, {false, "a", 5, 6}}));
  CHECK_FALSE(is_linearizable({{true, "a", 1}, {false, "a", 2, 3}, {false, "", 4, 5}}));
  CHECK_FALSE(is_linearizable({{false, "a", 1, 2}, {true, "a", 3, 4}}));
  CHECK_THAT(Story(1, 2, Consistency::kStale).run(), Catch::Contains("not linearizable"));
}

}  // namespace
}  // namespace discovery::node
