#include "lib/sdk/resolver/observer_slots.h"

#include <utility>

namespace discovery::resolver {

bool ObserverSlots::enter(Steady::time_point since) {
  // Threads also pile up in a quick observer, behind one that was preempted while it held a lock.
  constexpr std::chrono::milliseconds kMaxWait(100);
  std::unique_lock lock(mutex_);
  stuck_ = stuck_ || !freed_.wait_until(lock, since + kMaxWait, [this] { return taken_ < kSlots; });
  if (!stuck_) ++taken_;
  return !stuck_;
}

void ObserverSlots::leave() noexcept {
  std::unique_lock lock(mutex_);
  if (later_.empty()) {
    --taken_;
    stuck_ = false;
    return freed_.notify_one();
  }
  const std::function<void()> next = std::move(later_.front());
  later_.pop_front();
  lock.unlock();
  start(next);
}

void ObserverSlots::run_later(std::function<void()> task) {
  std::unique_lock lock(mutex_);
  if (taken_ == kSlots) return later_.push_back(std::move(task));
  ++taken_;
  lock.unlock();
  start(task);
}

void ObserverSlots::start(const std::function<void()>& task) noexcept {
  try {
    const auto run = [this, task] {
      task();
      leave();
    };
    threads_.after({}, run, {});
  } catch (...) {  // no thread or no memory
    task();
    leave();
  }
}

}  // namespace discovery::resolver
