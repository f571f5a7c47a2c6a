#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "lib/sdk/backends/etcd/messages.h"

namespace discovery::backends::etcd {

/// What a watch has received since its state was last known to be right. It can be compared with a read at
/// any later revision, so no read needs history that may have been compacted. Pure.
class WatchLedger {
 public:
  /// A span at one revision.
  struct Summary {
    Index revision = 0;
    std::uint64_t keys = 0;
    std::uint64_t digest = 0;  ///< of the keys that were modified after verified()
  };

  /// Starts from a listing.
  WatchLedger(Index revision, std::uint64_t keys) : verified_(revision), keys_(keys) {}

  Index verified() const noexcept { return verified_; }
  /// How many existed at verified().
  std::uint64_t keys() const noexcept { return keys_; }
  std::size_t unverified_changes() const noexcept { return changes_.size(); }

  void record(const WatchEvent& event) {
    const KeyValue& entry = event.entry;
    changes_.push_back({hash(entry.key), entry.modified, entry.created == entry.modified, event.deleted});
  }

  /// `read` has the entries that were modified after verified().
  static Summary summarize(Index revision, const RangeResponse& read) {
    Summary summary{revision, read.count};
    for (const KeyValue& entry : read.entries) summary.digest += hash(entry.key) * entry.modified;
    return summary;
  }

  /// Whether the events up to the revision of `actual` lead to it. If so, verified() moves there.
  bool verify(const Summary& actual) {
    std::uint64_t keys = keys_, digest = 0;
    std::unordered_set<std::uint64_t> seen;
    for (std::size_t i = changes_.size(); i-- > 0;) {
      const Change& change = changes_[i];
      if (change.revision > actual.revision) continue;
      if (change.creates) ++keys;
      if (change.deletes) --keys;
      if (seen.insert(change.key).second && !change.deletes) digest += change.key * change.revision;
    }
    if (keys != actual.keys || digest != actual.digest) return false;
    verified_ = actual.revision;
    keys_ = keys;
    std::erase_if(changes_, [&](const Change& change) { return change.revision <= verified_; });
    changes_.shrink_to_fit();
    return true;
  }

 private:
  struct Change {
    std::uint64_t key;  // its hash
    Index revision;
    bool creates;
    bool deletes;
  };

  static std::uint64_t hash(std::string_view key) { return std::hash<std::string_view>()(key); }

  Index verified_;
  std::uint64_t keys_;
  std::vector<Change> changes_;
};

}  // namespace discovery::backends::etcd
