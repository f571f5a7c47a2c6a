#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/node/fleet.h"
#include "tests/simulation/cluster/register_history.h"

namespace discovery::node {

/// One seeded run of two datacenters under faults, and the checks of what their callers saw.
class Story {
 public:
  using Names = std::set<std::string, std::less<>>;
  struct Options {
    std::uint64_t seed = 1;
    Names faults{};  ///< of fault_names()
    Names reads{"consistent", "default", "stale", "backup"};
    bool stale_counts_as_current = false;  ///< plants a violation, to test the checks
  };
  static std::vector<std::string> fault_names();

  explicit Story(Options options);
  ~Story() { over_ = true; }
  Story(const Story&) = delete;
  Story& operator=(const Story&) = delete;

  /// What went wrong; empty: nothing.
  std::string run();
  void print_logs();

  const env::Simulation& world() const { return fleet_.world; }
  std::size_t answered() const { return answered_; }
  std::size_t faults() const { return faults_; }
  std::size_t locks() const { return holders_.size(); }

 private:
  static constexpr std::size_t kServers = 5, kKeys = 3;
  static constexpr std::size_t kSteady = kServers;    ///< a client agent that nothing happens to
  static constexpr std::size_t kFar = kServers + 16;  ///< the server of dc2
  /// Only restores change this key. Each restore writes one new value to it and to all checked keys, so it is
  /// checked as a write. Fences are compared within one era.
  static constexpr const char* kEra = "era";

  struct Fault {
    std::string_view name;
    /// `at` is any agent and `server` another, which is a server.
    void (*inject)(Story& story, std::size_t at, std::size_t server);
    std::size_t most = SIZE_MAX;  ///< per story, for faults that take long
  };
  using Fence = std::pair<std::string, Index>;  ///< the era and the lock index

  std::size_t draw(std::size_t bound) { return random_() % bound; }
  bool awake(std::size_t at) { return fleet_.runs(at) && !fleet_.machine(at).paused(); }
  const std::string& name_of(std::size_t at) { return fleet_.machine(at).name(); }
  static Call home() { return {.datacenter = "dc1"}; }
  static std::vector<std::string> checked_keys() { return {"0", "1", "2", kEra}; }
  std::string any_key() { return std::to_string(draw(kKeys)); }
  /// Keeps the first failure.
  void fail(const std::string& why) {
    if (broken_.empty()) broken_ = why;
  }

  // story.cc: the course of a story, and its checks.
  bool set_up();
  bool recover();
  std::string liveness_defect();
  bool catalog_is_true();
  void check_histories();
  void check_end();

  // story_callers.cc: what programs do.
  void work(std::size_t at);
  void work_for(Duration span);
  void on_machine(std::size_t at, UniqueFunction<void()> task);
  void write(std::size_t at, const std::string& key);
  void read(std::size_t at, const std::string& key, std::string_view mode, bool blocking = false);
  std::string_view any_read_mode();
  void back_up(std::size_t at, bool stale);
  void download(std::size_t at, model::SavedState saved, const Operation& read);
  void check_backup(const std::string& archive, Operation read);
  Async<Unit> restore(std::size_t at);
  void contend(std::size_t at);
  std::optional<model::Outcome> attempt(model::Command command, Status* failure = nullptr);
  std::optional<model::Answer> ask(model::Query query);
  std::optional<std::string> value_of(const std::string& key);

  // story_faults.cc
  static std::span<const Fault> all_faults();
  void go_wrong();
  void crash(std::size_t at);
  void heal(std::size_t at);
  void move(std::size_t at);
  void move_all_servers();
  void maintain(void (Story::*action)(std::size_t), std::size_t at);
  std::optional<std::size_t> awake_leader(std::size_t via);
  void wipe(std::size_t at);
  void pause_leader(std::size_t via);
  void depose_leader(std::size_t via, bool paused);
  void depose_slow_leader(std::size_t via);
  void restore_snapshot(std::size_t at);
  void interrupt_restore(std::size_t via);
  void fill_leaders_disk(std::size_t via);
  void slow_down(std::size_t at);
  void jump_clock(std::size_t via);
  void purge_and_roll_back();
  void restart_in_turn(std::size_t slowest);

  /// What a program on a machine hears, unless that has fallen.
  template <class T, class Then>
  void await(std::size_t at, Async<T> operation, Then then) {
    ++pending_;
    ++pending_at_[at];
    operation.then([this, at, life = lives_[at], then = std::move(then)](const Result<T>& result) mutable {
      if (over_ || life != lives_[at]) return;
      --pending_;
      --pending_at_[at];
      answered_ += result.ok() ? 1 : 0;
      then(result);
    });
  }

  const Options options_;
  std::mt19937_64 random_;
  bool over_ = false, wiped_ = false;
  std::int64_t moment_ = 0;
  std::int64_t acknowledged_ = 0;  ///< the beginning of the latest write that has succeeded
  std::size_t answered_ = 0, faults_ = 0, pending_ = 0, moves_ = 0, restores_ = 0;
  std::map<std::string_view, std::size_t> injected_;
  std::map<std::size_t, std::size_t> lives_, pending_at_;
  std::map<std::string, std::vector<Operation>> histories_;
  std::map<Fence, std::string> holders_;                   ///< sessions
  std::map<std::string, std::map<Index, Index>> guarded_;  ///< by era: fences by the index of their writes
  std::string backup_;                                     ///< what restores start from
  std::string broken_, untrue_;
  Fleet fleet_;
};

}  // namespace discovery::node
