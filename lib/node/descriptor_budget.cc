#include "lib/node/descriptor_budget.h"

#include <algorithm>
#include <utility>

#include "lib/agent/config/connection_limits.h"

namespace discovery::node {

void DescriptorBudget::add(Kind kind, Pool pool) { kinds_[kind].emplace_back(std::move(pool)); }

bool DescriptorBudget::admit(std::uint64_t in_use, std::uint64_t limit) {
  const std::uint64_t reserve = config::reserved_files(limit);
  const std::uint64_t budget = limit - reserve, ceiling = budget + reserve / 4;
  if (in_use < budget) return true;
  const std::uint64_t staying = in_use - std::min<std::uint64_t>(closing_, in_use);
  // While there is room for them, a few are spared: they may be newcomers whose token has not arrived yet.
  const std::uint64_t room = ceiling - std::min(staying + 1, ceiling);
  if (staying >= budget) push_out(room);
  if (staying > budget) push_out(room + 1);  // repays what was borrowed
  return in_use < ceiling;
}

void DescriptorBudget::push_out(std::size_t spared) {
  const Pool* chosen = nullptr;
  for (const auto& [kind, pools] : kinds_) {
    const Pool* fullest = nullptr;
    std::size_t total = 0, most = 0;
    for (const Pool& pool : pools) {
      const std::size_t count = pool.expendable();
      total += count;
      if (count > most) fullest = &pool;
      most = std::max(most, count);
    }
    if (total > spared) chosen = fullest;
    spared = std::max(spared, total);
  }
  if (chosen == nullptr) return;
  ++closing_;
  chosen->loop.send([this, chosen] {
    chosen->push_out();
    --closing_;
  });
}

}  // namespace discovery::node
