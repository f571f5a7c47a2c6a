#include "daemon/agent/heap.h"

#include <algorithm>

#include "lib/foundation/os/memory.h"

namespace discovery {

void HeapTrimmer::trim_if_due() {
  constexpr std::size_t kLeastGain = std::size_t{32} << 20;
  if (!heap_.refresh(std::chrono::steady_clock::now().time_since_epoch())) return;
  const std::size_t used = heap_.used();
  const auto unused = [used] { return std::max(os::resident_memory().anonymous, used) - used; };
  const std::size_t before = unused();
  baseline_ = std::min(baseline_, before);
  if (before - baseline_ < std::max(kLeastGain, used / 8)) return;
  os::trim_heap();
  baseline_ = unused();
}

}  // namespace discovery
