#include "lib/cluster/query/memory_ledger.h"

#include <mutex>
#include <utility>

namespace discovery::query {

std::size_t MemoryLedger::form_bytes() const noexcept {
  const std::lock_guard lock(mutex_);
  return form_bytes_;
}

MemoryLedger::Bytes MemoryLedger::store_form(const model::SharedAnswer& answer, Form form, Bytes bytes) {
  Cache evicted;
  const std::lock_guard lock(mutex_);
  Slot& slot = slots_[&answer][static_cast<std::size_t>(form)];
  if (Bytes earlier = slot.bytes.lock()) return earlier;
  slot.bytes = bytes;
  if (bytes->size() > max_form_bytes_) return bytes;
  slot.cached = cache_.insert(cache_.end(), {&slot, bytes});
  form_bytes_ += bytes->size();
  while (form_bytes_ > max_form_bytes_) evict(*cache_.front().slot, evicted);
  return bytes;
}

MemoryLedger::Bytes MemoryLedger::find_form(const model::SharedAnswer& answer, Form form) noexcept {
  const std::lock_guard lock(mutex_);
  const auto found = slots_.find(&answer);
  if (found == slots_.end()) return nullptr;
  const Slot& slot = found->second[static_cast<std::size_t>(form)];
  if (slot.cached) cache_.splice(cache_.end(), cache_, *slot.cached);
  return slot.bytes.lock();
}

void MemoryLedger::erase_forms(const model::SharedAnswer& answer) noexcept {
  Cache evicted;
  const std::lock_guard lock(mutex_);
  const auto found = slots_.find(&answer);
  if (found == slots_.end()) return;
  for (Slot& slot : found->second) evict(slot, evicted);
  slots_.erase(found);
}

void MemoryLedger::evict(Slot& slot, Cache& evicted) noexcept {
  if (!slot.cached) return;
  form_bytes_ -= (*slot.cached)->bytes->size();
  evicted.splice(evicted.end(), cache_, *slot.cached);
  slot.cached.reset();
}

}  // namespace discovery::query
