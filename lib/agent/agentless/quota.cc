#include "lib/agent/agentless/quota.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace discovery::agentless {

Result<Quota::Reservation> Quota::reserve(NodeWrites writes) {
  if (writes.empty()) return Reservation();
  const bool knows_load = index_.catch_up();
  Load added;
  for (auto& [node, write] : writes) added = added + growth_of(node, write);
  added = {std::max<std::int64_t>(added.checks, 0), std::max<std::int64_t>(added.rate, 0)};
  if (!knows_load && (added.checks > 0 || added.rate > 0))
    return Status(Code::kUnavailable, "the leader is still loading its checks; nothing was changed");
  if (Status status = policy_.permit(index_.load() + reserved_, added); !status.ok()) return status;
  reserved_ = reserved_ + added;
  std::vector<InFlight::iterator> entries;
  while (!writes.empty()) entries.push_back(in_flight_.insert(writes.extract(writes.begin())));
  return Reservation(this, lifetime_.guard([entries = std::move(entries), added](Quota* quota) {
    quota->release(entries, added);
  }));
}

/// If `write` marks the node, it adds the node's other probes to `write`, because they start with it.
Load Quota::growth_of(const std::string& node, NodeWrite& write) const {
  const state::Snapshot state = store_.snapshot();
  const auto* const stored = state.table<state::NodeTable>().find(node);
  if (node != model::kAgentlessNode && (stored == nullptr || !model::marks_external(stored->value()->meta))) {
    const auto [first, last] = in_flight_.equal_range(node);
    if (write.marks_external) {
      for (auto other = last; other != first;) {  // the latest definition counts
        --other;
        write.checks.insert(other->second.checks.begin(), other->second.checks.end());
      }
      state.table<state::CheckTable>().scan(state::table_key({node, ""}), [&](const auto& leaf) {
        if (const auto spec = state::external_probe(*leaf.value()))
          write.checks.emplace(leaf.key(), Load::of(*spec));
      });
    } else if (std::none_of(first, last, [](const auto& other) { return other.second.marks_external; })) {
      return {};
    }
  }
  Load growth;
  for (const auto& [key, load] : write.checks) growth = growth + load - index_.load_of(key);
  return growth;
}

void Quota::release(const std::vector<InFlight::iterator>& writes, const Load& added) {
  reserved_ = reserved_ - added;
  for (const auto& write : writes) {
    for (const auto& check : write->second.checks) index_.refresh(check.first);
    in_flight_.erase(write);
  }
}

}  // namespace discovery::agentless
