#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "lib/backends/driver/driver.h"

namespace discovery::backends {

/// Turns changes of keys into snapshots.
class KeyTable {
 public:
  explicit KeyTable(Emit<model::KvEntries> emit) : emit_(std::move(emit)) {}

  void clear() { entries_.clear(); }
  void set(model::KvEntryRef entry) {
    erase(entry->key());
    const std::string_view key = entry->key();
    entries_.emplace(key, std::move(entry));
  }
  void erase(std::string_view key) { entries_.erase(key); }
  void erase_prefix(std::string_view prefix) {
    auto at = entries_.lower_bound(prefix);
    while (at != entries_.end() && at->first.starts_with(prefix)) at = entries_.erase(at);
  }

  /// `bad_record` names a record that was skipped.
  void commit(Index index, const Status& bad_record = {}) {
    model::KvEntries entries;
    entries.reserve(entries_.size());
    for (const auto& [key, entry] : entries_) entries.push_back(entry);
    if (!latest_ || !std::equal(entries.begin(), entries.end(), latest_->begin(), latest_->end(), same))
      latest_ = std::make_shared<const model::KvEntries>(std::move(entries));
    emit_(Snapshot<model::KvEntries>{index, latest_, latest_->empty() ? bad_record : Status()});
  }
  void fail(const Status& cause) { emit_(cause); }

 private:
  static bool same(const model::KvEntryRef& a, const model::KvEntryRef& b) {
    return a.get() == b.get() ||
           (a->modify_index() == b->modify_index() && a->key() == b->key() && a->value() == b->value());
  }

  const Emit<model::KvEntries> emit_;
  std::map<std::string_view, model::KvEntryRef> entries_;  // the keys point into the entries
  std::shared_ptr<const model::KvEntries> latest_;
};

/// Turns the current leader into snapshots.
class LeaderState {
 public:
  explicit LeaderState(Emit<std::optional<Leader>> emit) : emit_(std::move(emit)) {}

  void commit(Index index, std::optional<Leader> leader) {
    if (!latest_ || *latest_ != leader)
      latest_ = std::make_shared<const std::optional<Leader>>(std::move(leader));
    emit_(Snapshot<std::optional<Leader>>{index, latest_});
  }
  void fail(const Status& cause) { emit_(cause); }

 private:
  const Emit<std::optional<Leader>> emit_;
  std::shared_ptr<const std::optional<Leader>> latest_;
};

}  // namespace discovery::backends
