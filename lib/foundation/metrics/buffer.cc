#include "lib/foundation/metrics/buffer.h"

#include <algorithm>
#include <utility>

namespace discovery::metrics {

void Buffer::add(Series* series, double value) {
  if (series == nullptr) return;
  const std::size_t position = added_.load(std::memory_order_relaxed);
  if (position - flushed_.load(std::memory_order_acquire) == kCapacity) flush();
  ring_[position % kCapacity] = {series, value};
  added_.store(position + 1, std::memory_order_release);
  if (std::exchange(armed_, true)) return;
  timer_->start(kMaxDelay, [this] {
    armed_ = false;
    flush();
  });
}

void Buffer::flush() {
  const std::lock_guard lock(flush_mutex_);
  const std::size_t end = added_.load(std::memory_order_acquire);
  for (std::size_t from = flushed_.load(std::memory_order_relaxed); from != end;) {
    const std::size_t offset = from % kCapacity, count = std::min(end - from, kCapacity - offset);
    registry_.add_all({ring_.data() + offset, count});
    from += count;
  }
  flushed_.store(end, std::memory_order_release);
}

}  // namespace discovery::metrics
