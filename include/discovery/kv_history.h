#pragma once

/// \file
/// Key history: earlier values of keys, and rollback. The calls are members of KVStore.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <discovery/export.h>
#include <discovery/types.h>

namespace discovery::inline v0 {

/// Enables history for the keys that start with a prefix. At a limit, the oldest versions are dropped.
struct KvHistoryPolicy {
  std::string prefix{};                               ///< empty: all keys; may not overlap another policy's
  std::uint64_t max_versions = 10;                    ///< earlier versions per key, 1 to 1,000
  Duration max_age = std::chrono::hours(30 * 24);     ///< since a version was replaced; at least 1 s
  std::uint64_t max_bytes = std::uint64_t{64} << 20;  ///< for the whole prefix, 1 KiB to 4 GiB
};

/// A policy and what is stored under it.
struct KvHistoryUsage {
  KvHistoryPolicy policy{};
  std::uint64_t versions = 0;
  std::uint64_t bytes = 0;
  Index oldest_index = 0;  ///< the earliest index that a whole prefix can be rolled back to
};

/// The state of a key from one change to the next. Times are the leader's, in whole seconds.
struct KvVersion {
  std::string key{};
  std::string value{};
  std::uint64_t flags = 0;
  bool deleted = false;  ///< the key did not exist
  Index index = 0;       ///< of the write or deletion
  /// Empty if the write is older than the history.
  std::optional<std::chrono::system_clock::time_point> time{};
  Index replaced_index = 0;  ///< of the next change; 0: this is the current state
  std::optional<std::chrono::system_clock::time_point> replaced_time{};
  /// The accessor ID of the token that wrote or deleted the key. Empty without ACLs, if the end of a session
  /// made the change, or if the change is older than the history.
  std::string author{};
};

/// One key, or all keys that start with it.
struct KeyRange {
  std::string key{};
  bool prefix = false;
};

/// Restores the values and flags that keys had at an index. Keys that did not exist then are deleted.
struct KvRollback {
  std::string key{};
  bool prefix = false;  ///< all keys that start with `key`
  Index to = 0;         ///< 0: just before the latest change
  /// Only if no key was changed after this index; 0: only if none exists.
  std::optional<Index> if_unchanged_since{};
  bool partial =
      false;  ///< skip keys that are locked or whose history does not reach back, instead of failing
  bool dry_run = false;  ///< only report what would change
  bool force = false;    ///< also change keys that a session holds; deleting one releases its lock
  /// Instead of `to`: the state at the end of this second, by the leader's clock.
  std::optional<std::chrono::system_clock::time_point> to_time{};
  /// Use several transactions if one cannot hold the changes. Readers then see intermediate states, and a
  /// failure after the first is kUnknownOutcome, whose message names the index to repeat the rollback with.
  bool split = false;
};

/// What a rollback changed.
struct KvRollbackResult {
  Index to = 0;     ///< the index whose state was restored
  Index index = 0;  ///< of the last write; 0: nothing was written
  std::vector<std::string> set{};
  std::vector<std::string> deleted{};
  std::vector<std::string> skipped{};  ///< left unchanged by a partial rollback
  std::vector<std::string> locked{};   ///< the keys in the other lists that a session holds
  /// Nonzero if a partial rollback went back beyond the complete history, which starts at this index. Keys
  /// that were deleted up to then may be missing, and their names are no longer known.
  Index oldest_index = 0;
  std::uint64_t dropped = 0;  ///< how many of the values replaced at `oldest_index` the policy has dropped
  std::uint64_t transactions = 0;  ///< how many a split rollback took, or would take; 0 if one is enough
};

/// The changed lines between two versions in unified format; empty if the values are equal. Pure.
DISCOVERY_EXPORT std::string unified_diff(const KvVersion& before, const KvVersion& after);

}  // namespace discovery::inline v0
