#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

#include <discovery/async.h>

#include "lib/foundation/os/threads.h"

namespace discovery::env {

/// Threads for long computations, begun one by one as there is work for them: who has none pays nothing. They
/// usually run at a lower priority than the thread that made them, so that on a full machine short answers
/// come first. Threads: any; but for the destructor, which joins them.
class WorkerPool {
 public:
  /// kBackground is as low as kLower, and is interrupted at once by whoever wakes up.
  enum class Priority : std::uint8_t { kBackground, kLower, kUsual };
  /// Where a job joins the queue.
  enum class Position : std::uint8_t { kBack, kFront };
  /// `threads` is the most that there will be; 0 stands for the machine's cores but one, or one.
  explicit WorkerPool(unsigned threads, Priority priority = Priority::kLower);
  /// Drops what has not begun. Blocks until what is running has ended.
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  /// Runs `work` on a thread, destroys it, then runs `completed` there, which must be quick: the next job may
  /// wait for it. False if no thread could be started.
  bool submit(const void* owner, UniqueFunction<void()> work, UniqueFunction<void()> completed,
              Position position = Position::kBack);
  /// Drops what an owner has waiting. Blocks until what it has running, `completed` included, has ended.
  void retire(const void* owner);

 private:
  struct Job {
    const void* owner = nullptr;
    UniqueFunction<void()> work;
    UniqueFunction<void()> completed;
  };

  bool start_thread();
  void serve();

  const std::size_t max_threads_;
  const Priority priority_;
  std::mutex mutex_;                      ///< guards all below
  std::vector<os::Semaphore*> sleepers_;  ///< idle threads that wait; the last has the warmest cache
  std::condition_variable ended_;
  std::deque<Job> waiting_;
  std::map<const void*, std::size_t> running_;
  std::size_t idle_ = 0;
  bool stopping_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace discovery::env
