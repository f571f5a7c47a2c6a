#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/unit/node/fleet.h"
#include "tests/unit/simulation/cluster/check_target.h"
#include "tests/unit/simulation/cluster/dns_probe.h"
#include "tests/unit/simulation/cluster/freshness.h"
#include "tests/unit/simulation/cluster/lock_history.h"
#include "tests/unit/simulation/cluster/register_history.h"
#include "tests/unit/simulation/cluster/registers.h"

namespace discovery::node {

/// One seeded run of two datacenters under faults, and the checks of what their callers saw.
class Story {
 public:
  using Names = std::set<std::string, std::less<>>;
  struct Options {
    std::uint64_t seed = 1;
    Names faults{};  ///< of fault_names()
    Names reads{"consistent", "default", "stale", "backup", "watch", "dns"};
    bool acls = false;
    bool agentless = false;
    bool stale_counts_as_current = false;  ///< plants a violation, to test the checks
  };
  static std::vector<std::string> fault_names();
  /// The scenario that a seed runs first, if it is among its faults. Consecutive seeds cover all scenarios.
  static std::string_view first_scenario(std::uint64_t seed);

  explicit Story(Options options);
  ~Story() { over_ = true; }
  Story(const Story&) = delete;
  Story& operator=(const Story&) = delete;

  /// What went wrong; empty: nothing.
  std::string run();
  void print_logs();

  const env::Simulation& world() const { return fleet_.world; }
  std::size_t answered() const { return answered_; }
  /// How often each kind of fault was injected.
  const std::map<std::string_view, std::size_t>& faults() const { return injected_; }
  std::size_t locks() const { return locks_; }

 private:
  static constexpr std::size_t kServers = 5, kKeys = 3;
  static constexpr std::size_t kSteady = kServers;   ///< a client agent that nothing happens to
  static constexpr std::size_t kFar = kServers + 8;  ///< the server of dc2
  /// Only restores change this key. Each restore writes one new value to it and to all checked keys, so it is
  /// checked as a write. Lock histories are checked within one era.
  static constexpr const char* kEra = "era";
  static constexpr const char* kManagementToken = "5f0c3a52-7f0e-4c1b-9a56-0d3e8b1c2a47";
  /// How long a watch may show an outdated value without reporting an error.
  static constexpr Duration kWatchLag = 20s;
  /// By how much a stale result may be older than its last_contact says.
  static constexpr Duration kUnreportedAge = 6s;
  static constexpr Duration kDnsMaxStale = 2s;
  static constexpr std::size_t kScenarios = 2;  ///< per story

  struct Fault {
    std::string_view name;
    /// `at` is any agent and `server` another, which is a server.
    void (*inject)(Story& story, std::size_t at, std::size_t server);
    std::size_t most = SIZE_MAX;  ///< per story, for faults that take long
    /// Instead of `inject`: a sequence of faults around one server, which starts from a healthy cluster.
    void (Story::*scenario)(std::size_t server) = nullptr;
  };
  /// Thrown by stop().
  struct Stopped : std::exception {};
  /// A session and the lock that it wants.
  struct Claim {
    std::string key, session;
    Duration lock_delay{};
  };
  struct Watch final : model::Sink {
    void on_answer(const model::Answer& answer) override;
    void on_error(const Status& status) override;

    Story* story = nullptr;
    std::size_t at = 0;
    std::string key, what;
    bool failed = false;
    std::optional<std::string> value;
    Duration excused_at{};  ///< the last time at which it was allowed to be behind
    std::unique_ptr<model::WatchHandle> handle;
  };
  /// The lasting readers at one agent.
  struct Observer {
    explicit Observer(AgentStack& agent) : dns(agent) {}
    DnsProbe dns;
    std::deque<Watch> watches;
  };

  std::size_t draw(std::size_t bound) { return random_() % bound; }
  bool awake(std::size_t at) { return fleet_.runs(at) && !fleet_.machine(at).paused(); }
  const std::string& name_of(std::size_t at) { return fleet_.machine(at).name(); }
  Duration now() const { return fleet_.world.now(); }
  static std::string in_ms(Duration span) { return std::to_string(span / 1ms) + " ms"; }
  static std::size_t server_after(std::size_t at, std::size_t steps) { return (at + steps) % kServers; }
  Call home() const { return {.token = options_.acls ? kManagementToken : "", .datacenter = "dc1"}; }
  static std::vector<std::string> checked_keys() { return {"0", "1", "2", kProbe, kEra}; }
  std::string any_key() { return checked_keys()[draw(kKeys + 1)]; }
  std::string raft_dir(std::size_t at) { return fleet_.config_of(at).data_dir + "/raft"; }
  std::string raft_stat(std::size_t at, const char* name) {
    return fleet_.agent(at).control().stats()["raft"][name];
  }
  void note(std::size_t at, const std::string& text) {
    fleet_.machine(at).log().write(Level::kInfo, "story", text);
  }
  /// Keeps the first failure.
  void fail(const std::string& why) {
    if (broken_.empty()) broken_ = why + " (at " + in_ms(now()) + ")";
  }

  // story.cc: the course of a story, and its checks.
  void configure(agent::Config& config) const;
  bool set_up();
  /// Fails and ends the story at once. Not for callbacks, like require().
  [[noreturn]] void stop(const std::string& why);
  void require(const std::string& otherwise, Duration limit, const std::function<bool()>& reached);
  bool recover();
  std::string gossip_defect();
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
  void write_all(std::size_t at);
  void record_read(const std::string& key, const Operation& read);
  std::string_view any_read_mode();
  model::Read read_options(std::string_view mode) const;
  void back_up(std::size_t at, bool stale);
  void download(std::size_t at, model::SavedState saved, const Operation& read);
  void check_backup(const std::string& archive, Operation read);
  Async<Unit> restore(std::size_t at, bool same_indexes = false);
  std::optional<model::Outcome> attempt(model::Command command, Status* failure = nullptr,
                                        std::size_t at = kSteady);
  std::optional<model::Answer> ask(model::Query query, std::size_t at = kSteady);
  std::optional<std::string> value_of(const std::string& key, std::size_t at = kSteady);
  model::Outcome must_apply(std::size_t at, const model::Command& command);
  std::string current_value(std::size_t at, const std::string& key);

  // story_agentless.cc
  void register_agentless();
  void use_agentless(std::size_t at);
  void await_agentless(const std::string& statuses);
  void check_final_agentless();

  // story_watches.cc
  void open_watches(std::size_t at);
  std::optional<Duration> behind_since(const Watch& watch);
  void check_watches();
  void await_watches();
  void check_final_watches();
  void check_age(const std::string& key, const Operation& read, Duration began, Duration age);
  void look_up(std::size_t at);

  // story_locks.cc
  void use_lock(std::size_t at, model::Verb verb, const Claim& claim, std::function<void()> on_success = {});
  void contend(std::size_t at);
  void end_holders_session(std::size_t at);
  Claim new_claim(std::size_t at, const std::string& key, Duration lock_delay);
  void acquire(std::size_t at, const Claim& claim);
  Claim acquire_new_lock(std::size_t at, Duration lock_delay);
  void race_for_lock(std::size_t at);
  void restart_in_lock_delay(std::size_t at);

  // story_faults.cc
  static std::span<const Fault> all_faults();
  const Fault& draw_fault();
  void go_wrong();
  void crash(std::size_t at);
  void start(std::size_t at);
  void heal(std::size_t at);
  void crash_servers();
  void heal_servers();
  void mark_incomplete(std::size_t at);
  void erase_server(std::size_t at);
  void cut_off_for_long(std::size_t via);
  void read_during_fault();
  void move(std::size_t at);
  void move_all_servers();
  void maintain(void (Story::*action)(std::size_t), std::size_t at);
  std::optional<std::size_t> awake_leader(std::size_t via);
  void wipe(std::size_t at);
  void pause_leader(std::size_t via);
  void depose_leader(std::size_t via, bool paused);
  void depose_slow_leader(std::size_t via);
  void restore_snapshot(std::size_t at);
  void restore_same_indexes(std::size_t at);
  void interrupt_restore(std::size_t via);
  void fill_leaders_disk(std::size_t via);
  void slow_down(std::size_t at);
  void jump_clock(std::size_t via);
  void purge_and_roll_back();
  void expire_keys(std::size_t via);
  void restart_in_turn(std::size_t slowest);

  // story_disks.cc
  env::SimFiles& disk(std::size_t at);
  std::vector<std::string> raft_files(std::size_t at, const std::string& folder, std::string_view suffix);
  void lose_power(std::size_t first);
  void force_snapshots(std::size_t via);
  std::string write_marker(std::size_t via);
  void check_marker(std::size_t via, const std::string& marker);
  bool damage_log(std::size_t at, const std::string& marker, bool earlier);
  void damage_acknowledged_write(std::size_t at);
  void damage_snapshots(std::size_t at);
  void damage_below_snapshots(std::size_t via);
  void damage_sole_voter(std::size_t server);

  // story_membership.cc
  bool lists_as_voter(std::size_t at, std::size_t server);
  void crash_leader_except(std::size_t via);
  void leave_bare_majority(std::size_t first);
  void miss_membership_changes(std::size_t absent);
  void replace_first_server(std::size_t server);
  void found_other_cluster(std::size_t at);
  void run_beside_outsider();
  void replace_with_foreign_server(std::size_t at);
  void run_foreign_server(std::size_t at);
  void join_with_foreign_directory(std::size_t at);

  // story_recovery.cc
  void await_calls();
  void lose_cluster(std::size_t via);
  void begin_history(const std::map<std::string, std::string>& values);
  void rebuild(std::size_t via);
  std::string peers_json(const std::vector<std::size_t>& servers);
  void start_with_peers(std::size_t at, const std::string& peers);
  void recover_with_peers(std::size_t first);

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
  std::size_t answered_ = 0, locks_ = 0, scenarios_ = 0, pending_ = 0, moves_ = 0, restores_ = 0;
  std::map<std::string_view, std::size_t> injected_;
  std::map<std::size_t, std::size_t> lives_, pending_at_;
  std::map<std::string, std::vector<Operation>> histories_;
  std::map<std::string, Freshness> freshness_;
  std::map<std::string, std::vector<GuardedWrite>> lock_histories_;  ///< by key and era
  std::vector<Claim> holders_;                                       ///< all that have held the shared lock
  Index fence_ = 0;  ///< the highest Raft index of an acknowledged acquire
  Duration faults_end_{}, history_began_{};
  Duration wall_offset_{};               ///< of a correct wall clock from the simulator's
  bool rewinding_ = false;               ///< a recovery that loses writes is under way
  bool moved_ = false;                   ///< an address has changed since the cluster was last healthy
  std::set<std::size_t> incomplete_;     ///< servers that have lost data since then
  std::optional<std::size_t> outsider_;  ///< runs with the directory of another cluster, and has no callers
  std::string backup_;                   ///< what restores start from
  std::string broken_, untrue_;
  Fleet fleet_;
  std::unique_ptr<CheckTarget> target_;
  std::map<std::size_t, Observer> observers_;
  std::unique_ptr<env::Timer> watch_timer_;
};

}  // namespace discovery::node
