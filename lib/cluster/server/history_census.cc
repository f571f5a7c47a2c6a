#include "lib/cluster/server/history_census.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/state/kv_history.h"

namespace discovery::server {

std::vector<KvHistoryPolicy> HistoryCensus::advance(const state::Snapshot& snapshot, std::size_t max_keys) {
  std::map<std::string, Count> previous = std::exchange(counts_, {});
  const auto policies = snapshot.table<state::HistoryPolicyTable>();
  if (policies.empty()) return {};
  const std::size_t keys_per_policy = std::max<std::size_t>(max_keys / policies.count(), 1);
  std::vector<KvHistoryPolicy> too_small;
  policies.scan("", [&](const state::HistoryPolicyTable::Leaf& leaf) {
    const KvHistoryPolicy& policy = leaf.value().policy;
    Count& count = counts_[policy.prefix] = std::move(previous[policy.prefix]);
    const std::string from = std::exchange(count.next_key, {});
    std::size_t keys = 0;
    model::KeyVersion version;
    snapshot.table<state::KvTable>().scan_from(policy.prefix, from, [&](const model::KvEntry& entry) {
      if (++keys > keys_per_policy) {
        count.next_key = entry.key();
        return false;
      }
      version.entry = model::KvEntryRef::share(&entry);
      count.bytes += state::history_bytes_of(version);
      return count.bytes <= policy.max_bytes;
    });
    if (count.next_key.empty()) count.total = std::exchange(count.bytes, 0);
    if (count.total > policy.max_bytes) too_small.push_back(policy);
  });
  return too_small;
}

}  // namespace discovery::server
