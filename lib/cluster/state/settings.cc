#include "lib/cluster/state/settings.h"

#include <charconv>
#include <cstdint>
#include <set>
#include <vector>

#include "lib/cluster/state/kv_history.h"
#include "lib/cluster/state/protection.h"
#include "lib/foundation/codec/msgpack.h"
#include "lib/model/log/settings.h"

namespace discovery::state {
namespace {

constexpr std::string_view kSavedOldestIndex = "oldest-index";
constexpr std::string_view kSavedVersions = "versions";
constexpr std::string_view kSavedLapse = "lapse";
constexpr std::size_t kBatchBytes = std::size_t{32} << 10;

/// A lapse, or the oldest index of a history policy.
struct SavedMoment {
  std::string row;
  Index index = 0;
  std::uint32_t time = 0;
  std::uint64_t dropped = 0;
  /// A batch of the authors of the policy's versions. It rides on a repetition of the policy's record,
  /// because version 0.2 skips unknown fields but refuses unknown kinds of records.
  std::string authors{};
};
template <class Archive, codec::Described<SavedMoment> R>
void describe(Archive& archive, R& saved) {
  archive.field("Row", saved.row);
  archive.field("Index", saved.index);
  archive.field("Time", saved.time);
  archive.field("Dropped", saved.dropped, {.omit_empty = true});
  archive.bytes("Authors", saved.authors, {.omit_empty = true});
}

/// Versions outnumber all other records, so they are saved in batches and without field names.
void append_version(std::string& batch, const model::KeyVersion& version) {
  codec::MsgpackWriter writer(batch);
  writer.value(version.entry->key());
  writer.value(version.entry->value());
  writer.value(version.entry->flags());
  writer.value(version.deleted);
  writer.value(version.index());
  writer.value(version.time.count());
  writer.value(version.replaced_index);
  writer.value(version.replaced_time.count());
}

bool put_back_versions(Transaction& tx, std::string_view batch) {
  for (codec::MsgpackReader reader(batch); !reader.rest().empty();) {
    std::string_view key, value;
    model::KvEntry::Attributes attributes;
    bool deleted = false;
    Index replaced_index = 0;
    std::uint32_t time = 0, replaced_time = 0;
    const auto read_all = [&](auto&... fields) { return (reader.read(fields) && ...); };
    if (!read_all(key, value, attributes.flags, deleted, attributes.modify_index, time, replaced_index,
                  replaced_time))
      return false;
    if (!put_back(tx, model::KeyVersion{model::KvEntry::make(key, value, attributes), deleted,
                                        model::LogTime(time), replaced_index, model::LogTime(replaced_time)}))
      return false;
  }
  return true;
}

void save_versions(const Snapshot& snapshot, const DerivedRowSink& write) {
  constexpr std::size_t kPrefetched = 32;
  std::string batch;
  std::vector<const model::KeyVersion*> pending;
  bool wanted = true;
  // Versions are scattered over the heap; prefetching a group overlaps the cache misses.
  const auto append_pending = [&] {
    for (const model::KeyVersion* version : pending) __builtin_prefetch(version->entry.get());
    for (const model::KeyVersion* version : pending) {
      append_version(batch, *version);
      if (batch.size() < kBatchBytes) continue;
      wanted = write(kSavedVersions, batch);
      batch.clear();
    }
    pending.clear();
  };
  snapshot.table<VersionTable>().scan("", [&](const VersionTable::Leaf& leaf) {
    __builtin_prefetch(pending.emplace_back(&leaf.value()));
    if (pending.size() == kPrefetched) append_pending();
    return wanted;
  });
  append_pending();
  if (!batch.empty()) write(kSavedVersions, batch);
}

SavedMoment saved_start(const PolicyUsage& usage) {
  return {usage.policy.prefix, usage.oldest_index, static_cast<std::uint32_t>(usage.oldest_time.count()),
          usage.dropped};
}

/// They follow the versions that they belong to.
bool save_authors(const Snapshot& snapshot, const PolicyUsage& usage, const DerivedRowSink& write) {
  SavedMoment saved = saved_start(usage);
  bool wanted = true;
  const auto flush = [&] {
    wanted = write(kSavedOldestIndex, codec::to_msgpack(saved));
    saved.authors.clear();
  };
  snapshot.table<VersionTable>().scan(usage.policy.prefix, [&](const VersionTable::Leaf& leaf) {
    const model::KeyVersion& version = leaf.value();
    if (version.author.empty() && version.replaced_by.empty()) return true;
    codec::MsgpackWriter writer(saved.authors);
    writer.value(version.entry->key());
    writer.value(version.replaced_index);
    writer.value(version.author.view());
    writer.value(version.replaced_by.view());
    if (saved.authors.size() >= kBatchBytes) flush();
    return wanted;
  });
  if (!saved.authors.empty()) flush();
  return wanted;
}

bool put_back_author_batch(Transaction& tx, std::string_view batch) {
  std::set<base::Text, std::less<>> seen;
  const auto shared = [&seen](std::string_view name) { return *seen.emplace(name).first; };
  for (codec::MsgpackReader reader(batch); !reader.rest().empty();) {
    std::string_view key, author, replaced_by;
    Index replaced = 0;
    if (!reader.read(key) || !reader.read(replaced) || !reader.read(author) || !reader.read(replaced_by) ||
        !put_back_authors(tx, key, replaced, shared(author), shared(replaced_by)))
      return false;
  }
  return true;
}

bool put_back_derived(Transaction& tx, std::string_view kind, std::string_view data) {
  if (kind == kSavedVersions) return put_back_versions(tx, data);
  SavedMoment saved;
  if (!codec::from_msgpack(data, saved).ok()) return false;
  if (kind == kSavedLapse) {
    tx.put<LapseTable>(saved.row, Lapse{saved.index, model::LogTime(saved.time)});
    return true;
  }
  const auto* policy = tx.table<HistoryPolicyTable>().find(saved.row);
  if (kind != kSavedOldestIndex || policy == nullptr) return false;
  PolicyUsage usage = policy->value();
  usage.oldest_index = saved.index;
  usage.oldest_time = model::LogTime(saved.time);
  usage.dropped = saved.dropped;
  tx.put<HistoryPolicyTable>(saved.row, std::move(usage));
  return put_back_author_batch(tx, saved.authors);
}

}  // namespace

model::LogTime log_time(const Transaction& tx) {
  std::uint32_t seconds = 0;
  if (const auto* leaf = tx.table<SystemMetadataTable>().find(model::kClockKey)) {
    const std::string& text = leaf->value().value;
    std::from_chars(text.data(), text.data() + text.size(), seconds);
  }
  return model::LogTime(seconds);
}

model::ClockEntry clock_entry(const Snapshot& snapshot) {
  const auto* leaf = snapshot.table<SystemMetadataTable>().find(model::kClockKey);
  return leaf != nullptr ? model::ClockEntry::parse(leaf->value().value) : model::ClockEntry();
}

Status apply_setting(Transaction& tx, const model::SystemMetadataCommand& entry) {
  if (const auto history = to_history_command(entry)) return change_history(tx, *history);
  if (const auto protection = to_protection_command(entry)) return change_protection(tx, *protection);
  if (entry.key == model::kClockKey) {
    expire_versions(tx, log_time(tx));
    expire_lapses(tx, log_time(tx));
  }
  return {};
}

void restore_setting(Transaction& tx, const model::SystemMetadataCommand& entry) {
  // This fails only for a policy that the cluster refused and that an older server stored anyway.
  if (!apply_setting(tx, entry).ok()) tx.erase<SystemMetadataTable>(entry.key);
}

void save_derived_rows(const Snapshot& snapshot, const DerivedRowSink& write) {
  const auto save = [&](std::string_view kind, const auto& row) {
    std::string data;
    codec::append_msgpack(data, row);
    return write(kind, std::move(data));
  };
  snapshot.table<HistoryPolicyTable>().scan("", [&](const HistoryPolicyTable::Leaf& leaf) {
    return save(kSavedOldestIndex, saved_start(leaf.value()));
  });
  save_versions(snapshot, write);
  snapshot.table<HistoryPolicyTable>().scan(
      "", [&](const HistoryPolicyTable::Leaf& leaf) { return save_authors(snapshot, leaf.value(), write); });
  snapshot.table<LapseTable>().scan("", [&](const LapseTable::Leaf& leaf) {
    return save(kSavedLapse, SavedMoment{std::string(leaf.key()), leaf.value().index,
                                         static_cast<std::uint32_t>(leaf.value().time.count())});
  });
}

Status restore_derived_row(Transaction& tx, std::string_view kind, std::string_view data) {
  if (data.empty()) return {};  // the snapshot has passed through an older server
  if (put_back_derived(tx, kind, data)) return {};
  return {Code::kDataLoss, "damaged snapshot: invalid record of key history or protection"};
}

}  // namespace discovery::state
