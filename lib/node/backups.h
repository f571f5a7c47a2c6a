#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/local/config.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/agent/agent_control.h"
#include "lib/node/backup_names.h"

namespace discovery::cloud {
class StepRunner;
struct Step;
}  // namespace discovery::cloud

namespace discovery::node {

class BackupStore;

/// Saves the state to `snapshot_dir` or `snapshot_s3` on a schedule, if it has changed: archives that
/// `snapshot restore` takes. An older one is deleted only after a new one was read back and verified. The
/// schedule continues from the newest stored backup. Several agents may share the target.
/// Threads: the loop's; all storage is accessed from a worker or asynchronously.
class Backups {
 public:
  static constexpr Duration kFirstRetry = std::chrono::seconds(10);
  static constexpr Duration kMaxRetry = std::chrono::minutes(5);
  static constexpr Duration kLeaderPoll = std::chrono::seconds(2);
  /// How long the lack of a leader is no failure.
  static constexpr Duration kLeaderPatience = std::chrono::minutes(1);
  /// How long a late backup that has not failed may take before it is overdue.
  static constexpr Duration kGrace = std::chrono::minutes(10);

  /// As Server::save_state(). kNotLeader: it cannot confirm that its state is current.
  using SaveState = std::function<Async<model::SavedState>(bool stale)>;

  /// `env` and `metrics` outlive it.
  Backups(env::Env& env, metrics::Registry& metrics, const agent::Config& config, SaveState save_state);
  ~Backups();
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  /// Records when a server's state was new, also if backups are off. Call it before the server opens its data
  /// directory.
  Status load_epoch();

  /// Makes the directory, or reads the CA file. Errors name the setting. Storage that is down is no error.
  Status start();

  /// Ok unless a backup is overdue: none for two intervals, or none at all. kUnavailable then gives the last
  /// success and the last error.
  Status health() const;

 private:
  using Then = std::function<void(const Status&)>;

  void on_store(std::function<cloud::Step()> operation, Then then);
  void list(const Then& then);
  void attempt();
  void resume_schedule();
  void verify_newest(int tries_left);
  void save(bool stale);
  void wait_for_leader(const Status& why, Duration delay);
  void store_unless_unchanged();
  void append(std::size_t offset);
  void fetch_piece();
  void abandon(const Status& why);
  void succeed();
  void apply_retention();
  void remove_expired(int failures_left);
  void finish();
  void fail(const Status& why);
  void report(const Status& why);
  void warn(const std::string& action, const Status& why);
  void set_last_success(std::uint64_t unix_seconds);
  std::uint64_t unix_now() const;

  env::Env& env_;
  metrics::Registry& metrics_;
  const SaveState save_state_;
  const Duration interval_;
  const std::size_t retain_;  ///< 0: all
  const BackupNames names_;
  const bool server_;
  const std::string data_dir_;  ///< empty: the state ends with the process
  /// Unix time at which the data directory was new. Earlier archives may be the only copies of a lost
  /// cluster.
  std::uint64_t epoch_ = 0;
  metrics::Series* last_success_gauge_ = nullptr;
  metrics::Series* failure_counter_ = nullptr;

  bool resumed_ = false;            ///< the store was searched for the last success
  std::uint64_t last_success_ = 0;  ///< Unix time; 0: none is known
  Status last_error_;               ///< since then
  std::uint64_t retries_ = 0;
  Duration started_{}, attempt_started_{};
  std::optional<Duration> leader_deadline_;  ///< when the wait for a leader is next reported
  Index previous_index_ = 0;
  std::string previous_name_;  ///< of the backup at that index; empty before this process has saved one

  // The worker uses these three while an operation runs.
  std::vector<BackupName> listed_;
  model::SavedState saved_;  ///< with the piece that is written next
  BackupName name_;

  std::atomic<bool> stopping_ = false;
  const std::unique_ptr<BackupStore> store_;  ///< null: backups are off
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<cloud::StepRunner> runner_;  // destroyed before what its steps use
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
