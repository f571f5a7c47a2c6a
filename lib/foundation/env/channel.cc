#include "lib/foundation/env/channel.h"

#include <utility>

namespace discovery::env {

void Channel::send(Task task) {
  if (closed_) return;
  std::unique_lock lock(mutex_);
  queued_.push_back(std::move(task));
  const bool first = !std::exchange(scheduled_, true);
  lock.unlock();
  if (!sender_.on_loop()) {
    if (first) post_drain();
  } else if (first) {
    wake_by_ = sender_.clock().monotonic() + kMaxWakeDelay;
    sender_.post([self = shared_from_this()] { self->wake_if_deferred(); });
  } else if (wake_by_ && sender_.clock().monotonic() >= *wake_by_) {
    wake_if_deferred();
  }
}

void Channel::wake_if_deferred() {
  if (std::exchange(wake_by_, std::nullopt)) post_drain();
}

void Channel::close() {
  closed_ = true;
  batch_.clear();
  queued_.clear();
}

void Channel::post_drain() {
  if (!closed_) receiver_.post([self = shared_from_this()] { self->drain(); });
}

void Channel::drain() {
  if (closed_) return;
  if (batch_.empty()) {
    const std::lock_guard lock(mutex_);
    batch_.swap(queued_);
  }
  Clock& clock = receiver_.clock();
  const Duration end = clock.monotonic() + kTimeSlice;
  while (next_ < batch_.size()) {
    std::exchange(batch_[next_++], nullptr)();
    if (next_ < batch_.size() && clock.monotonic() >= end) return post_drain();
  }
  batch_.clear();
  next_ = 0;
  {
    const std::lock_guard lock(mutex_);
    scheduled_ = !queued_.empty();
    if (!scheduled_) return;
  }
  post_drain();
}

}  // namespace discovery::env
