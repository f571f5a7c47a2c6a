// A semaphore in standard C++. macOS declares sem_init(), but does not implement it.

#include <condition_variable>
#include <cstddef>
#include <mutex>

#include "lib/foundation/os/threads.h"

namespace discovery::os {

struct Semaphore::State {
  std::mutex mutex;  ///< guards count
  std::condition_variable posted;
  std::size_t count = 0;
};

Semaphore::Semaphore() : state_(std::make_unique<State>()) {}
Semaphore::~Semaphore() = default;

void Semaphore::wait() noexcept {
  std::unique_lock lock(state_->mutex);
  state_->posted.wait(lock, [this] { return state_->count > 0; });
  --state_->count;
}

void Semaphore::post() noexcept {
  const std::lock_guard lock(state_->mutex);
  ++state_->count;
  state_->posted.notify_one();  // under the lock, because the waiter may destroy the semaphore
}

}  // namespace discovery::os
