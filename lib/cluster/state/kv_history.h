#pragma once

/// \file
/// Key history, an undo log: each change of a key under a policy keeps the version that it replaced.
/// Deterministic. Threads: the writer's for a Transaction, any for a Snapshot.

#include <string_view>

#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/store.h"
#include "lib/model/command.h"

namespace discovery::state {

/// The policy that covers `key`, or null. `state` is a Snapshot or a Transaction.
template <class State>
const PolicyUsage* history_policy_of(const State& state, std::string_view key) {
  const PolicyUsage* found = nullptr;
  if (state.template table<HistoryPolicyTable>().empty()) return found;
  state.template table<HistoryPolicyTable>().scan("", [&](const HistoryPolicyTable::Leaf& leaf) {
    if (key.starts_with(leaf.key())) found = &leaf.value();
    return found == nullptr;
  });
  return found;
}

/// kInvalidArgument: no policy covers `key`.
Status history_disabled(std::string_view key);
/// history_disabled() unless a policy covers the key, or with `prefix` any key that starts with it.
template <class State>
Status require_history(const State& state, std::string_view key, bool prefix) {
  const bool below = prefix && state.template table<HistoryPolicyTable>().any(key);
  return below || history_policy_of(state, key) != nullptr ? Status() : history_disabled(key);
}

/// Call before a key is written or deleted. `before` is its entry, or null.
void keep_version(Transaction& tx, std::string_view key, const model::KvEntry* before);
/// Call before all keys that start with `prefix` are deleted.
void keep_versions_below(Transaction& tx, std::string_view prefix);

/// kInvalidArgument: the prefix overlaps another, there are too many policies, or there is none to act on.
Status change_history(Transaction& tx, const model::HistoryCommand& command);

/// kInvalidArgument: a purge of this key or prefix would find nothing.
Status check_purge(const Snapshot& snapshot, std::string_view key, bool prefix);

/// Whether expire_versions() would drop anything at `now`.
bool has_expired_versions(const Snapshot& snapshot, model::LogTime now);
/// Drops a bounded number of the versions that are too old.
void expire_versions(Transaction& tx, model::LogTime now);

/// Restores a version from a snapshot; those of a key come oldest first. False if it does not fit the state.
bool put_back(Transaction& tx, model::KeyVersion version);

/// Adds the authors to the restored version of `key` that was replaced at that index. False if there is none.
bool put_back_authors(Transaction& tx, std::string_view key, Index replaced, base::Text author,
                      base::Text replaced_by);

/// A wall-clock time from which the policy's history is complete. For data of version 0.2, which does not
/// have the time of its oldest index, it is that of the first known change.
model::LogTime history_start_time(const Snapshot& snapshot, const PolicyUsage& usage);

/// What a version counts toward `max_bytes`.
std::uint64_t history_bytes_of(const model::KeyVersion& version);
/// The `max_bytes` under which `added` more bytes evict no version that was replaced after `since`.
std::uint64_t max_bytes_to_keep(const Snapshot& snapshot, const PolicyUsage& usage, Index since,
                                std::uint64_t added);

/// The current state of a key and its earlier versions, newest first. Never empty.
model::KeyVersions versions_of(const Snapshot& snapshot, std::string_view key);
/// The first of those that is not newer than `index`, or else the last.
model::KeyVersion version_at(const Snapshot& snapshot, std::string_view key, Index index);

/// See evaluate().
Evaluation read_versions(const model::ListKeyVersions& query, const Snapshot& snapshot);
Evaluation read_history_policies(const Snapshot& snapshot);

/// Its time is linear in the number of versions.
bool has_purge_markers(const Snapshot& snapshot);

}  // namespace discovery::state
