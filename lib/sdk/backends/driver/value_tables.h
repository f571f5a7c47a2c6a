#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "lib/sdk/backends/driver/driver.h"

namespace discovery::backends {

inline bool same_entry(const model::KvEntryRef& a, const model::KvEntryRef& b) {
  return a.get() == b.get() ||
         (a->modify_index() == b->modify_index() && a->key() == b->key() && a->value() == b->value());
}

/// Turns changes of keys into snapshots.
class KeyTable {
 public:
  /// `env` outlives it.
  KeyTable(env::Env& env, Emit<model::KvEntries> emit)
      : env_(env), emit_(std::move(emit)), timer_(env.make_timer()) {}

  void clear() {
    flush();
    entries_.clear();
  }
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

  /// Emits the state, at once or when the pause after the last snapshot ends. `bad_record` names a record
  /// that was skipped.
  void commit(Index index, const Status& bad_record = {}) {
    index_ = index;
    bad_record_ = bad_record;
    if (std::exchange(due_, true)) return;
    const Duration left = next_emit_ - env_.clock().monotonic();
    left <= Duration::zero() ? flush() : timer_->start(left, [this] { flush(); });
  }
  void fail(const Status& cause) {
    flush();
    emit_(cause);
  }

 private:
  /// A snapshot copies the table, so the pause after it grows with the table.
  static constexpr Duration kPausePerKey = std::chrono::microseconds(2);

  void flush() {
    if (!std::exchange(due_, false)) return;
    timer_->cancel();
    model::KvEntries entries;
    entries.reserve(entries_.size());
    for (const auto& [key, entry] : entries_) entries.push_back(entry);
    if (!latest_ || !std::equal(entries.begin(), entries.end(), latest_->begin(), latest_->end(), same_entry))
      latest_ = std::make_shared<const model::KvEntries>(std::move(entries));
    emit_(Snapshot<model::KvEntries>{index_, latest_, latest_->empty() ? bad_record_ : Status()});
    next_emit_ = env_.clock().monotonic() + kPausePerKey * std::ssize(entries_);
  }

  env::Env& env_;
  const Emit<model::KvEntries> emit_;
  std::map<std::string_view, model::KvEntryRef> entries_;  // the keys point into the entries
  std::shared_ptr<const model::KvEntries> latest_;
  Index index_ = 0;
  Status bad_record_;
  bool due_ = false;  // a commit waits for the timer
  Duration next_emit_{};
  const std::unique_ptr<env::Timer> timer_;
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
