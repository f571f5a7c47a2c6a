#include "tests/unit/simulation/cluster/lock_history.h"

#include <algorithm>
#include <chrono>
#include <set>

namespace discovery::node {

std::string find_lock_violation(std::vector<GuardedWrite> writes) {
  constexpr int kClockRateTolerance = 1000;  // a leader's clock may be fast by one part in so many
  std::stable_sort(writes.begin(), writes.end(),
                   [](const auto& a, const auto& b) { return a.index < b.index; });
  std::set<std::string> former;
  const GuardedWrite* previous = nullptr;
  Duration free_at{}, next_free_at{};
  for (const GuardedWrite& write : writes) {
    if (previous != nullptr && write.session != previous->session) {
      if (former.contains(write.session) || write.lock_index < previous->lock_index)
        return "a former holder has written at index " + std::to_string(write.index);
      if (write.lock_index == previous->lock_index)
        return "two sessions hold it with LockIndex " + std::to_string(write.lock_index);
      former.insert(previous->session);
      free_at = next_free_at;
    }
    if (write.ended < free_at) {
      return "it was acquired " + std::to_string((free_at - write.ended) / std::chrono::milliseconds(1)) +
             " ms before the end of the lock delay, at index " + std::to_string(write.index);
    }
    next_free_at =
        std::max(next_free_at, write.began + write.lock_delay - write.lock_delay / kClockRateTolerance);
    previous = &write;
  }
  return {};
}

}  // namespace discovery::node
