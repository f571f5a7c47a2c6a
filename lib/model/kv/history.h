#pragma once

/// \file
/// Key history: limits, and the field lists for HTTP, RPC and the log.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <discovery/kv_history.h>
#include <discovery/status.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/backend.h"
#include "lib/model/kv/key_version.h"
#include "lib/model/log/settings.h"

namespace discovery::inline v0 {

template <class Archive, codec::Described<KvHistoryPolicy> R>
void describe(Archive& archive, R& policy) {
  archive.field("Prefix", policy.prefix);
  archive.field("MaxVersions", policy.max_versions);
  archive.duration("MaxAge", policy.max_age);
  archive.field("MaxBytes", policy.max_bytes);
}

template <class Archive, codec::Described<KvHistoryUsage> R>
void describe(Archive& archive, R& usage) {
  describe(archive, usage.policy);
  archive.field("Versions", usage.versions);
  archive.field("Bytes", usage.bytes);
  archive.field("OldestIndex", usage.oldest_index);
}

template <class Archive, codec::Described<KvRollbackResult> R>
void describe(Archive& archive, R& result) {
  archive.field("To", result.to);
  archive.field("Index", result.index);
  archive.field("Set", result.set);
  archive.field("Deleted", result.deleted);
  archive.field("Skipped", result.skipped);
  archive.field("Locked", result.locked);
  archive.field("OldestIndex", result.oldest_index, {.omit_empty = true});
  archive.field("Dropped", result.dropped, {.omit_empty = true});
  archive.field("Transactions", result.transactions, {.omit_empty = true});
}

}  // namespace discovery::inline v0

namespace discovery::model {

inline constexpr std::size_t kMaxHistoryPolicies = 128;
inline constexpr std::uint64_t kMaxKeyVersions = 1'000;
inline constexpr std::uint64_t kMinHistoryBytes = 1'024;
inline constexpr std::uint64_t kMaxHistoryBytes = std::uint64_t{4} << 30;
/// The keys that an atomic rollback may examine, and the bytes that one transaction of a rollback may write.
inline constexpr std::size_t kMaxRollbackKeys = 100'000;
inline constexpr std::size_t kMaxRollbackBytes = std::size_t{16} << 20;
/// The same for a whole split rollback, and the bytes of the key names in its result.
inline constexpr std::size_t kMaxSplitRollbackKeys = 2'000'000;
inline constexpr std::size_t kMaxSplitRollbackBytes = std::size_t{1} << 30;
inline constexpr std::size_t kMaxSplitRollbackNames = std::size_t{48} << 20;

/// kConflict: the rollback lost its comparison on `key`.
Status rollback_conflict(std::string_view key);

/// The outcome of a RollbackCommand.
Outcome rollback_outcome(KvRollbackResult result);

/// The unified diff of two versions' values. Pure.
std::string diff_versions(const KeyVersion& before, const KeyVersion& after);

/// The version of a key that has been absent since `index`.
KeyVersion absent_version(std::string_view key, Index index);

/// Who made a version. It is stored as one text: the accessor ID and, after a login, a space and the subject.
struct VersionAuthor {
  std::string_view accessor, subject;

  static VersionAuthor parse(std::string_view stored) {
    const std::size_t space = stored.find(' ');
    return {stored.substr(0, space), space == std::string_view::npos ? "" : stored.substr(space + 1)};
  }
  std::string stored() const {
    return std::string(accessor).append(subject.empty() ? "" : " ").append(subject);
  }
};

template <class Archive>
void describe(Archive& archive, const KeyVersion& version) {
  const VersionAuthor author = VersionAuthor::parse(version.author.view());
  archive.field("Key", version.entry->key());
  archive.bytes("Value", version.entry->value(), {.null_if_empty = true});
  archive.field("Flags", version.entry->flags());
  archive.field("Deleted", version.deleted);
  archive.field("Index", version.index());
  archive.field("Time", format_log_time(version.time), {.omit_empty = true});
  archive.field("ReplacedIndex", version.replaced_index);
  archive.field("ReplacedTime", format_log_time(version.replaced_time), {.omit_empty = true});
  archive.field("Author", author.accessor, {.omit_empty = true});
  archive.field("Subject", author.subject, {.omit_empty = true});
}

/// A KeyVersion as it is decoded.
struct KeyVersionForm {
  std::string key, value, time, replaced_time, author;
  std::uint64_t flags = 0;
  bool deleted = false;
  Index index = 0, replaced_index = 0;
  std::string subject{};
};
template <class Archive>
void describe(Archive& archive, KeyVersionForm& form) {
  archive.field("Key", form.key);
  archive.bytes("Value", form.value);
  archive.field("Flags", form.flags);
  archive.field("Deleted", form.deleted);
  archive.field("Index", form.index);
  archive.field("Time", form.time);
  archive.field("ReplacedIndex", form.replaced_index);
  archive.field("ReplacedTime", form.replaced_time);
  archive.field("Author", form.author);
  archive.field("Subject", form.subject);
}
inline bool is_whole(const KeyVersionForm& form) { return !form.key.empty(); }
KeyVersion to_row(const KeyVersionForm& form);

/// A KvHistoryUsage as it is decoded.
struct HistoryUsageForm {
  KvHistoryUsage usage;
};
template <class Archive>
void describe(Archive& archive, HistoryUsageForm& form) {
  describe(archive, form.usage);
}
inline bool is_whole(const HistoryUsageForm& form) { return form.usage.oldest_index != 0; }
inline KvHistoryUsage to_row(const HistoryUsageForm& form) { return form.usage; }

}  // namespace discovery::model
