#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/cloud/step_runner.h"
#include "lib/node/backup/backup_source.h"
#include "lib/node/backup/backup_store.h"

namespace discovery::node {

/// Whether a failed verification leaves open that the backup is intact and the agent's own.
inline bool is_inconclusive(const Status& verified) {
  const Code code = verified.code();
  return !verified.ok() && code != Code::kDataLoss && code != Code::kNotFound && code != Code::kConflict;
}

/// The stored backups of one agent, and the only place that deletes them. A name proves nothing, because
/// another cluster may use the same ones: an archive is the agent's own once it was read intact and has the
/// agent's origin. Own archives are deleted only right after one that stays was verified.
/// Threads: the loop's, one operation at a time; storage is accessed from a worker or asynchronously.
class BackupInventory {
 public:
  using Done = std::function<void()>;
  using Then = std::function<void(const Status&)>;
  using Found = std::function<void(const std::optional<BackupName>&)>;

  /// So many backups stay however little space there is.
  static constexpr std::size_t kMinimumKept = 2;

  /// The references outlive it. REQUIRES: `config` has a backup target.
  BackupInventory(env::Env& env, const agent::Config& config, const BackupNames& names,
                  const BackupSource& source);
  ~BackupInventory();
  BackupInventory(const BackupInventory&) = delete;
  BackupInventory& operator=(const BackupInventory&) = delete;

  /// Archives from before the Unix time `epoch` are left alone. Errors: as BackupStore::prepare().
  Status open(std::uint64_t epoch);
  const BackupStore& store() const { return *store_; }
  bool shares_raft_disk() const { return disk_ && disk_->holds_raft; }
  bool has_own_disk() const { return disk_ && !disk_->holds_raft; }

  void list(const Then& then);
  bool is_listed(const BackupName& name) const;
  /// Verifies the listed backups up to the Unix time `now`, newest first, until an own one is intact.
  void find_intact(std::uint64_t now, const Found& found);
  /// Errors: as BackupStore::verify(), and kConflict for another cluster's archive.
  void verify(const BackupName& name, const Then& then);
  /// Whether a restore may have followed the backup that was verified last. Compaction looks the same.
  bool may_precede_restore() const { return read_.raft_index < source_.log_base(); }
  /// As verify(), for a backup whose append() has failed. Deletes it if it is damaged.
  void recheck(const BackupName& name, const Then& then);

  /// As BackupStore::append(), after making room. Call discard() after any failure.
  void append(const BackupName& name, std::string_view piece, bool last, const Then& then);
  void discard(const Done& done);

  /// Deletes old backups until `bytes` more leave Raft its reserve. kResourceExhausted if that is impossible.
  void make_room(std::uint64_t bytes, std::uint64_t now, const Then& then);
  /// Keeps the newest backup for `period`, beyond the retention and across restarts.
  void protect_newest(Duration period, const Done& done);
  /// Applies the retention, removes leftovers and saves the index. Failures are warnings.
  void tidy(const BackupName& verified, const Done& done);

 private:
  void run(std::function<cloud::Step()> operation, Then then);
  bool is_own(const std::string& name) const;
  std::vector<BackupName> own() const;
  void find_intact_in(std::vector<BackupName> candidates, int tries_left, const Found& found);
  void identify(std::size_t end, int reads_left, const Done& done);
  void expire(const BackupName& verified, const Done& done);
  std::uint64_t shortage(std::uint64_t bytes) const;
  std::vector<BackupName> choose_for_room(const BackupName& verified, std::uint64_t missing) const;
  void remove(std::vector<BackupName> names, int failures, const Done& done);
  void save_index(const Done& done);
  void warn(const std::string& message);

  env::Env& env_;
  const BackupSource& source_;
  const std::size_t retain_;      ///< 0: all
  const std::string index_path_;  ///< empty: there is no data directory
  std::uint64_t epoch_ = 0;
  BackupIndex index_;
  /// On a client agent, the origin of its latest backup: "NODE_ID/" and the origin in that archive. So it
  /// owns only what it has saved itself, and nothing from before a rebuild of the cluster.
  std::string client_origin_;
  bool warned_of_others_ = false;

  // The worker uses these while an operation runs.
  std::vector<BackupName> listed_;  ///< oldest first
  BackupFacts read_, written_;
  std::optional<BackupDisk> disk_;

  std::atomic<bool> stopping_ = false;
  const std::unique_ptr<BackupStore> store_;
  cloud::StepRunner runner_;  // destroyed before what its steps use
};

}  // namespace discovery::node
