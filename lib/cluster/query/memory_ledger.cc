#include "lib/cluster/query/memory_ledger.h"

#include <new>
#include <utility>

namespace discovery::query {

void MemoryLedger::add(std::size_t bytes) noexcept {
  if (bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes <= limit_) return;
  const std::lock_guard lock(mutex_);
  if (!callback_) return;
  try {
    callback_();
  } catch (const std::bad_alloc&) {
    return;  // the next add() retries
  }
  callback_ = nullptr;
}

void MemoryLedger::on_next_excess(UniqueFunction<void()> callback) {
  const std::lock_guard lock(mutex_);
  callback_ = std::move(callback);
}

}  // namespace discovery::query
