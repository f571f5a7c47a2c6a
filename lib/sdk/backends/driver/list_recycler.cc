#include "lib/sdk/backends/driver/list_recycler.h"

#include <algorithm>
#include <utility>

namespace discovery::backends {

std::shared_ptr<Instances> ListRecycler::copy(const Instances& list, std::size_t extra) {
  constexpr std::ptrdiff_t kLookAhead = 16;  // the longest run of removed instances that is skipped
  std::shared_ptr<Instances> result(new Instances(), [weak = std::weak_ptr(spare_)](Instances* dropped) {
    const std::unique_ptr<Instances> owned(dropped);
    if (const auto spare = weak.lock()) spare->swap(*owned);
  });
  Instances old;
  spare_->swap(old);
  result->reserve(list.size() + extra);
  auto next = old.begin();
  for (const auto& instance : list) {
    const auto limit = next + std::min(kLookAhead, old.end() - next);
    const auto same = std::find(next, limit, instance);
    if (same == limit) {
      result->push_back(instance);
      continue;
    }
    result->push_back(std::move(*same));
    next = same + 1;
  }
  return result;
}

}  // namespace discovery::backends
