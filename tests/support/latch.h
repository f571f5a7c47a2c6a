#pragma once

#include <condition_variable>
#include <cstddef>
#include <mutex>

namespace discovery {

/// Like std::latch. That of libstdc++ 16 loads its counter in the shared library, where ThreadSanitizer does
/// not see the ordering.
class TestLatch {
 public:
  explicit TestLatch(std::ptrdiff_t count) : count_(count) {}

  void count_down() {
    const std::lock_guard lock(mutex_);
    if (--count_ == 0) opened_.notify_all();
  }
  bool try_wait() {
    const std::lock_guard lock(mutex_);
    return count_ <= 0;
  }
  void wait() {
    std::unique_lock lock(mutex_);
    opened_.wait(lock, [this] { return count_ <= 0; });
  }
  void arrive_and_wait() {
    count_down();
    wait();
  }

 private:
  std::mutex mutex_;
  std::condition_variable opened_;
  std::ptrdiff_t count_;
};

}  // namespace discovery
