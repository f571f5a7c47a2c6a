#include "lib/cluster/state/kv_history.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <absl/container/fixed_array.h>

#include "lib/cluster/state/settings.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/kv/history.h"

namespace discovery::state {
namespace {

using model::KeyVersion;

/// Moves when a policy changes or versions are dropped without a write to their key.
constexpr std::string_view kHistoryRow = "kv-history";
/// The memory of a version's rows, without its key and value.
constexpr std::size_t kVersionOverhead = 256;
constexpr std::uint64_t kMaxEvictionSlack = std::uint64_t{16} << 10;
constexpr std::size_t kMaxExpiredAtOnce = 10'000;

std::uint64_t bytes_of(const KeyVersion& version) {
  return kVersionOverhead + 3 * version.entry->key().size() + version.entry->value().size();
}

/// A key of the VersionTable. No prefix starts with another, so no separator is needed.
class VersionRow {
 public:
  VersionRow(std::string_view prefix, Index replaced, std::string_view key) : bytes_(key.size() + kDigits) {
    char* at = std::copy(prefix.begin(), prefix.end(), bytes_.data());
    for (unsigned digit = kDigits; digit-- > 0;) *at++ = static_cast<char>((replaced >> (4 * digit)) & 15U);
    key.copy(at, key.size(), prefix.size());
  }
  std::string_view view() const { return {bytes_.data(), bytes_.size()}; }

 private:
  static constexpr unsigned kDigits = 16;
  absl::FixedArray<char> bytes_;
};

template <class State>
const KeyVersion& stored_version(const State& state, const PolicyUsage& usage, Index replaced,
                                 std::string_view key) {
  return state.template table<VersionTable>()
      .find(VersionRow(usage.policy.prefix, replaced, key).view())
      ->value();
}

template <class State>
const KeyVersion* oldest_version(const State& state, const PolicyUsage& usage) {
  const KeyVersion* oldest = nullptr;
  state.template table<VersionTable>().scan(usage.policy.prefix, [&](const VersionTable::Leaf& leaf) {
    oldest = &leaf.value();
    return false;
  });
  return oldest;
}

template <class State>
bool oldest_has_expired(const State& state, const PolicyUsage& usage, model::LogTime now) {
  const KeyVersion* oldest = oldest_version(state, usage);
  return oldest != nullptr &&
         now - oldest->replaced_time > std::chrono::floor<model::LogTime>(usage.policy.max_age);
}

template <class State>
KeyChanges changes_of(const State& state, std::string_view key) {
  const auto* leaf = state.template table<KeyChangeTable>().find(key);
  return leaf != nullptr ? leaf->value() : KeyChanges();
}

Index latest_index(const KeyChanges& changes) { return changes.indexes.empty() ? 0 : changes.indexes.back(); }

/// `entry` is the key's, or null.
KeyVersion current_version(std::string_view key, const model::KvEntry* entry, const KeyChanges& changes) {
  KeyVersion version = entry != nullptr ? KeyVersion{model::KvEntryRef::share(entry)}
                                        : model::absent_version(key, latest_index(changes));
  version.time = changes.latest;
  version.author = changes.author;
  return version;
}

/// A purge marker takes the place of a deleted key's last version and says only when the key was deleted.
/// Without it, the key would seem never to have existed.
bool is_purge_marker(const KeyVersion& version) { return version.index() == version.replaced_index; }

/// An error, or a mistyped key would suggest that an old secret is gone.
template <class State>
Status require_versions(const State& state, std::string_view key, bool prefix) {
  const auto changes = state.template table<KeyChangeTable>();
  if (prefix ? changes.any(key) : changes.find(key) != nullptr) return {};
  return invalid_argument(base::go_quote(key) + " has no history to purge" +
                          (prefix ? "" : "; for the keys below it, purge recursively"));
}

template <class Table>
std::vector<std::string> row_keys(const Transaction& tx, std::string_view prefix) {
  std::vector<std::string> keys;
  tx.table<Table>().scan(prefix, [&](const typename Table::Leaf& leaf) { keys.emplace_back(leaf.key()); });
  return keys;
}

void touch_history(Transaction& tx) {
  tx.bump(kHistoryRow);
  tx.touched().add(Topic::kKeyHistory);
}

/// Changes the versions under one policy. save() stores the resulting usage.
class HistoryEditor {
 public:
  HistoryEditor(Transaction& tx, PolicyUsage usage) : tx_(tx), usage_(std::move(usage)) {}

  void keep(std::string_view key, const model::KvEntry* before) {
    KeyChanges changes = changes_of(tx_, key);
    // States within a transaction were never visible.
    if (latest_index(changes) >= tx_.index()) return;
    if (usage_.oldest_index == tx_.index()) {  // this change alone exceeds max_bytes
      if (before != nullptr && before->modify_index() == tx_.index()) return;
      ++evicted_;
      if (before != nullptr) ++usage_.dropped;
      return;
    }
    KeyVersion version = current_version(key, before, changes);
    version.replaced_index = tx_.index();
    version.replaced_time = log_time(tx_);
    version.replaced_by = tx_.author();
    add(std::move(version), std::move(changes));
    enforce_max_bytes();
  }

  void add(KeyVersion version, KeyChanges changes) {
    const model::KvEntryRef entry = version.entry;
    changes.indexes.push_back(version.replaced_index);
    changes.latest = version.replaced_time;
    changes.author = version.replaced_by;
    ++usage_.versions;
    usage_.bytes += bytes_of(version);
    tx_.put<VersionTable>(VersionRow(usage_.policy.prefix, changes.indexes.back(), entry->key()).view(),
                          std::move(version));
    trim(entry->key(), std::move(changes), usage_.policy.max_versions);
  }

  /// Keeps the newest `count` versions of a key.
  void trim(std::string_view key, KeyChanges changes, std::size_t count) {
    const auto* const kept =
        changes.indexes.end() - static_cast<std::ptrdiff_t>(std::min(count, changes.indexes.size()));
    for (const auto* change = changes.indexes.begin(); change != kept; ++change) {
      const VersionRow row(usage_.policy.prefix, *change, key);
      --usage_.versions;
      usage_.bytes -= bytes_of(tx_.table<VersionTable>().find(row.view())->value());
      tx_.erase<VersionTable>(row.view());
    }
    changes.indexes.erase(changes.indexes.begin(), kept);
    if (changes.indexes.empty()) {
      tx_.erase<KeyChangeTable>(key);
    } else {
      tx_.put<KeyChangeTable>(key, std::move(changes));
    }
  }

  void trim_below(std::string_view prefix, std::size_t count) {
    for (const std::string& key : row_keys<KeyChangeTable>(tx_, prefix))
      trim(key, changes_of(tx_, key), count);
  }

  /// REQUIRES: the key has versions.
  void purge(std::string_view key, bool leaves_marker) {
    const KeyChanges changes = changes_of(tx_, key);
    trim(key, changes, 0);
    if (!leaves_marker || tx_.table<KvTable>().find(key) != nullptr) return;
    KeyVersion marker = current_version(key, nullptr, changes);
    marker.replaced_index = marker.index();
    marker.replaced_time = marker.time;
    marker.replaced_by = marker.author;
    add(std::move(marker), {});
  }

  /// REQUIRES: there is a version.
  void drop_oldest() {
    const KeyVersion oldest = *oldest_version(tx_, usage_);
    KeyChanges changes = changes_of(tx_, oldest.entry->key());
    const std::size_t remaining = changes.indexes.size() - 1;
    trim(oldest.entry->key(), std::move(changes), remaining);
    if (oldest.replaced_index > usage_.oldest_index) {
      usage_.oldest_index = oldest.replaced_index;
      usage_.oldest_time = oldest.replaced_time;
      usage_.dropped = 0;
    }
    if (!oldest.deleted) ++usage_.dropped;
    dropped_ = true;
  }

  void enforce_max_bytes() {
    const std::uint64_t limit = usage_.policy.max_bytes;
    if (usage_.bytes <= limit) return;
    // Dropping several versions in one transaction copies their common branches once.
    const std::uint64_t slack = std::min(limit / 256, kMaxEvictionSlack);
    for (; usage_.bytes > limit - slack; ++evicted_) drop_oldest();
  }

  void save() {
    tx_.put<HistoryPolicyTable>(usage_.policy.prefix, usage_);
    if (dropped_) touch_history(tx_);
    if (evicted_ > 0) report_eviction();
  }

 private:
  void report_eviction() {
    std::vector<Aftermath::Eviction>& evictions = tx_.aftermath().evictions;
    auto eviction = std::find_if(evictions.begin(), evictions.end(),
                                 [this](const auto& one) { return one.prefix == usage_.policy.prefix; });
    if (eviction == evictions.end()) eviction = evictions.insert(eviction, {usage_.policy.prefix});
    eviction->versions += evicted_;
    eviction->overflowed = usage_.oldest_index == tx_.index();
  }

  Transaction& tx_;
  PolicyUsage usage_;
  bool dropped_ = false;
  std::uint64_t evicted_ = 0;
};

/// The policies that cover any key which starts with `prefix`.
std::vector<PolicyUsage> overlapping_policies(const Transaction& tx, std::string_view prefix) {
  if (const PolicyUsage* usage = history_policy_of(tx, prefix)) return {*usage};
  std::vector<PolicyUsage> below;
  tx.table<HistoryPolicyTable>().scan(
      prefix, [&](const HistoryPolicyTable::Leaf& leaf) { below.push_back(leaf.value()); });
  return below;
}

/// A history that starts with this transaction.
PolicyUsage empty_history(const Transaction& tx, const KvHistoryPolicy& policy) {
  return {{.policy = policy, .oldest_index = tx.index()}, 0, log_time(tx)};
}

Status enable_history(Transaction& tx, const KvHistoryPolicy& policy) {
  PolicyUsage usage = empty_history(tx, {});
  if (const auto others = overlapping_policies(tx, policy.prefix); !others.empty()) {
    usage = others.front();
    if (usage.policy.prefix != policy.prefix) {
      return invalid_argument("Prefix " + base::go_quote(policy.prefix) +
                              " overlaps the history policy for " + base::go_quote(usage.policy.prefix));
    }
  } else if (tx.table<HistoryPolicyTable>().count() >= model::kMaxHistoryPolicies) {
    return invalid_argument("history can be enabled for at most " +
                            std::to_string(model::kMaxHistoryPolicies) + " prefixes");
  }
  const bool fewer = policy.max_versions < usage.policy.max_versions;
  usage.policy = policy;
  HistoryEditor editor(tx, std::move(usage));
  if (fewer) editor.trim_below(policy.prefix, policy.max_versions);
  editor.enforce_max_bytes();
  editor.save();
  return {};
}

void erase_history(Transaction& tx, std::string_view policy_prefix) {
  tx.erase_prefix<VersionTable>(policy_prefix);
  tx.erase_prefix<KeyChangeTable>(policy_prefix);
}

Status purge_history(Transaction& tx, const model::HistoryCommand& command) {
  const std::string& key = command.policy.prefix;
  const bool prefix = command.verb == model::HistoryVerb::kPurgePrefix;
  if (Status status = require_history(tx, key, prefix); !status.ok()) return status;
  for (PolicyUsage& usage : overlapping_policies(tx, key)) {
    if (prefix && usage.policy.prefix.starts_with(key)) {
      erase_history(tx, usage.policy.prefix);
      HistoryEditor(tx, empty_history(tx, usage.policy)).save();
      continue;
    }
    if (Status status = require_versions(tx, key, prefix); !status.ok()) return status;
    HistoryEditor editor(tx, std::move(usage));
    for (const std::string& name : prefix ? row_keys<KeyChangeTable>(tx, key) : std::vector{key})
      editor.purge(name, command.leaves_markers);
    editor.save();
  }
  return {};
}

}  // namespace

Status history_disabled(std::string_view key) {
  return invalid_argument("key history is not enabled for " + base::go_quote(key) +
                          "; \"kv history-policy\" lists and sets the prefixes that have it");
}

void keep_version(Transaction& tx, std::string_view key, const model::KvEntry* before) {
  const PolicyUsage* usage = history_policy_of(tx, key);
  if (usage == nullptr) return;
  HistoryEditor editor(tx, *usage);
  editor.keep(key, before);
  editor.save();
}

void keep_versions_below(Transaction& tx, std::string_view prefix) {
  for (const PolicyUsage& usage : overlapping_policies(tx, prefix)) {
    HistoryEditor editor(tx, usage);
    tx.table<KvTable>().scan(std::max<std::string_view>(prefix, usage.policy.prefix),
                             [&](const model::KvEntry& entry) { editor.keep(entry.key(), &entry); });
    editor.save();
  }
}

Status change_history(Transaction& tx, const model::HistoryCommand& command) {
  const std::string& name = command.policy.prefix;
  touch_history(tx);
  if (command.verb == model::HistoryVerb::kEnable) return enable_history(tx, command.policy);
  if (command.verb != model::HistoryVerb::kDisable) return purge_history(tx, command);
  if (!tx.erase<HistoryPolicyTable>(name))
    return invalid_argument("there is no history policy with the prefix " + base::go_quote(name));
  erase_history(tx, name);
  return {};
}

bool has_purge_markers(const Snapshot& snapshot) {
  bool found = false;
  snapshot.table<VersionTable>().scan("", [&](const VersionTable::Leaf& leaf) {
    found = is_purge_marker(leaf.value());
    return !found;
  });
  return found;
}

Status check_purge(const Snapshot& snapshot, std::string_view key, bool prefix) {
  return require_versions(snapshot, key, prefix);
}

bool has_expired_versions(const Snapshot& snapshot, model::LogTime now) {
  bool expired = false;
  snapshot.table<HistoryPolicyTable>().scan("", [&](const HistoryPolicyTable::Leaf& leaf) {
    expired = expired || oldest_has_expired(snapshot, leaf.value(), now);
  });
  return expired;
}

void expire_versions(Transaction& tx, model::LogTime now) {
  std::size_t left = kMaxExpiredAtOnce;
  for (const PolicyUsage& usage : overlapping_policies(tx, "")) {
    if (!oldest_has_expired(tx, usage, now)) continue;
    HistoryEditor editor(tx, usage);
    for (; left > 0 && oldest_has_expired(tx, usage, now); --left) editor.drop_oldest();
    editor.save();
  }
}

bool put_back(Transaction& tx, KeyVersion version) {
  const PolicyUsage* usage = history_policy_of(tx, version.entry->key());
  KeyChanges changes = changes_of(tx, version.entry->key());
  if (usage == nullptr || version.replaced_index <= latest_index(changes)) return false;
  HistoryEditor editor(tx, *usage);
  editor.add(std::move(version), std::move(changes));
  editor.save();
  return true;
}

bool put_back_authors(Transaction& tx, std::string_view key, Index replaced, base::Text author,
                      base::Text replaced_by) {
  const PolicyUsage* usage = history_policy_of(tx, key);
  if (usage == nullptr) return false;
  const VersionRow row(usage->policy.prefix, replaced, key);
  const auto* leaf = tx.table<VersionTable>().find(row.view());
  if (leaf == nullptr) return false;
  KeyVersion version = leaf->value();
  version.author = std::move(author);
  version.replaced_by = std::move(replaced_by);
  if (KeyChanges changes = changes_of(tx, key); latest_index(changes) == replaced) {
    changes.author = version.replaced_by;
    tx.put<KeyChangeTable>(key, std::move(changes));
  }
  tx.put<VersionTable>(row.view(), std::move(version));
  return true;
}

model::LogTime history_start_time(const Snapshot& snapshot, const PolicyUsage& usage) {
  const model::ClockEntry clock = clock_entry(snapshot);
  if (usage.oldest_time != model::LogTime::zero())
    return clock.wall_time(usage.oldest_time, usage.oldest_index);
  const KeyVersion* oldest = oldest_version(snapshot, usage);
  return oldest != nullptr ? clock.wall_time(oldest->replaced_time, oldest->replaced_index)
                           : clock.wall_time(clock.time, snapshot.last_index());
}

std::uint64_t history_bytes_of(const KeyVersion& version) { return bytes_of(version); }

std::uint64_t max_bytes_to_keep(const Snapshot& snapshot, const PolicyUsage& usage, Index since,
                                std::uint64_t added) {
  std::uint64_t bytes = added + kMaxEvictionSlack;
  snapshot.table<VersionTable>().scan(usage.policy.prefix, [&](const VersionTable::Leaf& leaf) {
    if (leaf.value().replaced_index > since) bytes += bytes_of(leaf.value());
  });
  return bytes;
}

model::KeyVersions versions_of(const Snapshot& snapshot, std::string_view key) {
  const PolicyUsage* usage = history_policy_of(snapshot, key);
  const KeyChanges changes = changes_of(snapshot, key);
  model::KeyVersions versions{current_version(key, snapshot.table<KvTable>().find(key), changes)};
  for (std::size_t at = changes.indexes.size(); usage != nullptr && at > 0; --at) {
    const KeyVersion& version = stored_version(snapshot, *usage, changes.indexes[at - 1], key);
    if (!is_purge_marker(version)) versions.push_back(version);
  }
  return versions;
}

KeyVersion version_at(const Snapshot& snapshot, std::string_view key, Index index) {
  const PolicyUsage* usage = history_policy_of(snapshot, key);
  const KeyChanges changes = changes_of(snapshot, key);
  const auto* const next = std::upper_bound(changes.indexes.begin(), changes.indexes.end(), index);
  if (usage != nullptr && next != changes.indexes.end()) return stored_version(snapshot, *usage, *next, key);
  return current_version(key, snapshot.table<KvTable>().find(key), changes);
}

Evaluation read_versions(const model::ListKeyVersions& query, const Snapshot& snapshot) {
  Evaluation result{model::KeyVersions{}, {snapshot.index(kHistoryRow)}, {}};
  auto& rows = std::get<model::KeyVersions>(result.value);
  const model::ClockEntry clock = clock_entry(snapshot);
  const auto take = [&](std::string_view key) {
    for (KeyVersion& version : versions_of(snapshot, key)) {
      if (version.index() == 0) continue;
      result.index.fixed = std::max(result.index.fixed, version.index());
      version.time = clock.wall_time(version.time, version.index());
      version.replaced_time = clock.wall_time(version.replaced_time, version.replaced_index);
      if (query.keys_only) {
        version.entry =
            model::KvEntry::make(key, {}, {.flags = version.entry->flags(), .modify_index = version.index()});
      }
      rows.push_back(std::move(version));
      if (query.keys_only) break;
    }
  };
  if (query.prefix) {
    snapshot.table<KeyChangeTable>().scan(query.key,
                                          [&](const KeyChangeTable::Leaf& leaf) { take(leaf.key()); });
  } else if (history_policy_of(snapshot, query.key) != nullptr) {
    take(query.key);
  }
  result.touched.add(query.prefix ? Topic::kKeyPrefix : Topic::kKey, query.key);
  result.touched.add(Topic::kKeyHistory);
  return result;
}

Evaluation read_history_policies(const Snapshot& snapshot) {
  Evaluation result{model::HistoryPolicies{}, {snapshot.index(kHistoryRow), IndexRule::kKv}, {}};
  snapshot.table<HistoryPolicyTable>().scan("", [&](const HistoryPolicyTable::Leaf& leaf) {
    const KvHistoryUsage& usage = leaf.value();
    std::get<model::HistoryPolicies>(result.value).push_back(usage);
  });
  result.touched.add(Topic::kKeyPrefix);
  result.touched.add(Topic::kKeyHistory);
  return result;
}

}  // namespace discovery::state
