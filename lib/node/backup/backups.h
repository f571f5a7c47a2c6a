#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/agent/local/config.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/agent/agent_control.h"
#include "lib/node/backup/backup_names.h"
#include "lib/node/backup/backup_source.h"

namespace discovery::node {

class BackupInventory;

/// Saves the state to `snapshot_dir` or `snapshot_s3` on a schedule if it has changed, and after a restore.
/// The schedule continues from the newest stored backup. Several agents may share the target.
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
  /// How often it looks for a restore and at the disk between backups.
  static constexpr Duration kWatchInterval = std::chrono::seconds(1);

  /// `env` and `metrics` outlive it.
  Backups(env::Env& env, metrics::Registry& metrics, const agent::Config& config, BackupSource source);
  ~Backups();
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  /// Records when a server's state was new, also if backups are off. Call it before the server opens its data
  /// directory.
  Status load_epoch();

  /// Reads the CA file. Errors name the setting. Storage that is down is no error.
  Status start();

  /// Ok unless a backup is overdue: none for two intervals, or none of this state. kUnavailable then gives
  /// the last success and the last error.
  Status health() const;

 private:
  void attempt();
  void confirm();
  void resume_from(const BackupName& verified);
  void save(bool stale);
  void wait_for_leader(const Status& why, Duration delay);
  void store_unless_unchanged();
  void store();
  void append(std::size_t offset);
  void fetch_piece();
  void abandon(const Status& why);
  void retry_with_next_name(const Status& why);
  void succeed(const BackupName& verified, std::uint64_t unix_seconds);
  void wait(Duration delay);
  void watch(Duration due, Duration disk_due);
  void start_over(bool protect);
  void fail(const Status& why);
  void report(const Status& why);
  void set_last_success(std::uint64_t unix_seconds);
  std::uint64_t unix_now() const;

  env::Env& env_;
  metrics::Registry& metrics_;
  const BackupSource source_;
  const Duration interval_;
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
  std::uint64_t restores_ = 0;
  Duration attempt_started_{};
  std::optional<Duration> unsaved_since_;    ///< the start or the last restore, until the next success
  std::optional<Duration> leader_deadline_;  ///< when the wait for a leader is next reported
  Index previous_index_ = 0;
  std::optional<BackupName> previous_name_;  ///< of the backup at that index

  model::SavedState saved_;   ///< with the piece that is written next
  BackupName name_;           ///< of the latest attempt
  bool unconfirmed_ = false;  ///< that attempt has failed, but may have stored its archive

  std::unique_ptr<env::Timer> timer_;
  /// Null: backups are off. Destroyed before `saved_`, which its worker reads.
  const std::unique_ptr<BackupInventory> inventory_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
