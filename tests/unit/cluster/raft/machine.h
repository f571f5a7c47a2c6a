#pragma once

/// \file
/// A server in a test: a core, a disk in memory, and the state that its log makes.

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/raft/core.h"
#include "lib/foundation/balance/policy.h"
#include "lib/foundation/base/draw.h"

namespace discovery::raft {

/// What a disk has for sure.
class Disk final : public LogStore {
 public:
  HardState hard{};
  SnapshotMark snapshot{};
  std::uint64_t state = 0;  ///< the one in the snapshot
  std::optional<StagedLog> staged{};

  Index first_index() const noexcept override { return entries_.empty() ? 0 : entries_.front().index; }
  Index last_index() const noexcept override { return entries_.empty() ? 0 : entries_.back().index; }
  Status append(std::span<const Entry> entries) override {
    entries_.insert(entries_.end(), entries.begin(), entries.end());
    return {};
  }
  Status read(Index from, Index to, const std::function<bool(Entry)>& take) override {
    for (; from <= to; ++from) {
      const Entry* entry = find(from);
      if (entry == nullptr) return {Code::kDataLoss, "there is no entry " + std::to_string(from)};
      if (!take(*entry)) break;
    }
    return {};
  }
  Status drop_until(Index index) override {
    std::erase_if(entries_, [&](const Entry& entry) { return entry.index <= index; });
    return {};
  }
  Status cut_behind(Index index) override {
    while (last_index() > index) entries_.pop_back();
    return {};
  }

  /// What a Load asks for.
  std::vector<Entry> load(const Load& load) const {
    std::vector<Entry> entries;
    std::size_t bytes = 0;
    for (const Entry* entry = find(load.from); entry != nullptr; entry = find(entry->index + 1)) {
      bytes += entry->data.size() + Log::kEntryOverhead;
      if (!entries.empty() && bytes > load.bytes) break;
      entries.push_back(*entry);
    }
    return entries;
  }
  /// Whether it has an entry, or a snapshot with it.
  bool has(const Position& entry) const {
    if (staged && staged->snapshot.mark.last == entry) return true;
    if (staged && std::any_of(staged->entries.begin(), staged->entries.end(), [&](const Entry& each) {
          return Position{each.term, each.index} == entry;
        }))
      return true;
    const Entry* found = find(entry.index);
    return found != nullptr ? found->term == entry.term : entry.index <= snapshot.last.index;
  }
  /// Does the first `steps` of a write: the term, the snapshot, what the log loses, entry by entry, and
  /// the staged log.
  void write(const Write& write, std::size_t steps = ~std::size_t{0}) {
    const auto goes_on = [&] { return steps > 0 && steps-- > 0; };
    if (write.hard_state && goes_on()) hard = *write.hard_state;
    if (write.snapshot && goes_on()) {
      snapshot = write.snapshot->mark;
      std::memcpy(&state, write.snapshot->state->data(), sizeof state);
      if (goes_on()) entries_.clear();
    }
    if (write.cut_behind && goes_on()) (void)cut_behind(*write.cut_behind);
    (void)append(std::span(write.entries).first(std::min(steps, write.entries.size())));
    if (write.restages && steps > write.entries.size()) staged = write.staged;
  }

 private:
  const Entry* find(Index index) const {
    const Index at = index - first_index();  // a planted bug may leave gaps
    return at < entries_.size() && entries_[at].index == index ? &entries_[at] : nullptr;
  }

  std::vector<Entry> entries_;
};

/// A server: what it is while it runs, and what is left of it when it does not.
struct Machine {
  std::string id;
  Disk disk{};
  std::unique_ptr<Core> core{};
  std::optional<Write> writing{};  ///< what is with the disk
  Index applied = 0;
  std::uint64_t state = 0;  ///< a digest of all that was applied

  /// Begins anew with what the disk has. False if that cannot be.
  bool start(CoreOptions options, std::uint64_t seed, Time now) {
    Result<Log> log = recover_log(disk.snapshot, disk);
    if (!log.ok()) return false;
    if (disk.staged && !*recover_staged(disk.staged->snapshot.mark.last, disk.staged->entries,
                                        disk.snapshot.last, *log, disk))
      disk.staged.reset();
    options.id = id;
    applied = disk.snapshot.last.index;
    state = disk.state;
    core = std::make_unique<Core>(std::move(options), disk.hard, disk.snapshot, *std::move(log), seed, now,
                                  disk.staged);
    return true;
  }
  /// Of a write that is under way the first `steps` are done.
  void crash(std::size_t steps) {
    core.reset();
    if (writing) disk.write(*std::exchange(writing, std::nullopt), steps);
  }
  void apply(const Entry& entry) {
    const std::uint64_t bytes = balance::hash_bytes(entry.data, entry.term);
    state = base::mix(state ^ base::mix(bytes + entry.index) ^ static_cast<std::uint64_t>(entry.type));
    applied = entry.index;
  }
  void restore(const SnapshotRequest& snapshot) {
    applied = snapshot.mark.last.index;
    std::memcpy(&state, snapshot.state->data(), sizeof state);
  }
  /// Asks a leader to replace the state by `replacement`. Returns the snapshot's position.
  Result<Position> replace(Time now, Index from, std::uint64_t replacement, bool committed = false) const {
    Result<SnapshotMark> mark = core->plan_replacement(from);
    if (!mark.ok()) return mark.status();
    const Result<Index> behind =
        core->replace(now, {.mark = *mark, .state = bytes_of(replacement), .committed = committed});
    if (!behind.ok()) return behind.status();
    return mark->last;
  }
  static std::shared_ptr<const std::string> bytes_of(std::uint64_t digest) {
    return std::make_shared<const std::string>(reinterpret_cast<const char*>(&digest), sizeof digest);
  }
  /// Puts the state of the staged or latest snapshot into a request that is about to go out.
  void load_snapshot(Message& message, SnapshotRequest& request) const {
    if (const SnapshotRequest* staged = core->staged();
        staged != nullptr && staged->mark.last == request.mark.last) {
      request.state = staged->state;
      return;
    }
    request.mark = disk.snapshot;
    message.ticket.last = message.ticket.previous = disk.snapshot.last.index;
    request.state = bytes_of(disk.state);
  }
};

}  // namespace discovery::raft
