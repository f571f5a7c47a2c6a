#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lib/agent/cloud/lookup.h"
#include "lib/agent/cloud/s3_settings.h"
#include "lib/node/backup/backup_index.h"
#include "lib/node/backup/backup_names.h"

namespace discovery::node {

/// Where one agent keeps its backups. Each operation returns the first of a chain of steps for a
/// cloud::StepRunner; its arguments must outlive the chain. Threads: one at a time, and not the loop's,
/// except where stated. Blocks: all operations.
class BackupStore {
 public:
  virtual ~BackupStore() = default;

  /// Checks the settings, but not the storage. Errors name the setting. Threads: the loop's, at start.
  virtual Status prepare() { return {}; }
  /// The configuration key of this kind of store. Threads: any.
  virtual std::string_view setting() const = 0;
  /// The path or URL of a backup, for messages. Threads: any.
  virtual std::string locate(const std::string& name) const = 0;

  /// Finds the backups with this agent's names. It is the first operation of each attempt.
  virtual cloud::Step list(std::vector<BackupName>& found) = 0;
  /// Reads a backup and verifies its checksums. kDataLoss: it is damaged; kNotFound.
  virtual cloud::Step verify(const std::string& name, BackupFacts& facts) = 0;
  virtual cloud::Step remove(const std::string& name) = 0;

  /// Adds a piece to the new backup `name`. With the `last` one, the backup is stored, read back and
  /// verified, which fills `facts`. kConflict: another archive has that name, and stays. After other errors
  /// it may be stored.
  virtual cloud::Step append(const std::string& name, const std::string& origin, std::string_view piece,
                             bool last, BackupFacts& facts) = 0;
  /// Removes the unfinished parts of a new backup after any failure, but no stored archive.
  virtual cloud::Step discard() = 0;
  /// Removes what a crash or a failed discard() has left.
  virtual cloud::Step remove_leftovers() = 0;

  /// The status of a chain's last step without credentials.
  virtual Status redact(const Status& outcome) const { return outcome; }
};

/// Long reads end early once `stopping` is set. The references outlive the store.
std::unique_ptr<BackupStore> make_directory_store(env::Files& files, std::string directory,
                                                  const BackupNames& names,
                                                  const std::atomic<bool>& stopping);

/// Keys start with `key_prefix` and a slash, if it is not empty. The references outlive the store.
std::unique_ptr<BackupStore> make_bucket_store(env::Env& env, cloud::S3Settings settings,
                                               std::string key_prefix, const BackupNames& names,
                                               cloud::Variables variables);

}  // namespace discovery::node
