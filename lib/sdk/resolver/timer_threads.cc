#include "lib/sdk/resolver/timer_threads.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <exception>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

#include "lib/foundation/base/fork_mark.h"
#include "lib/foundation/base/signal_mask.h"
#include "lib/foundation/os/clock.h"

namespace discovery::resolver {
namespace {

/// The leader/followers pattern: one thread waits for the next task, and hands that role on before running
/// it.
class TimerQueue : public std::enable_shared_from_this<TimerQueue> {
 public:
  void add(Duration delay, std::function<void()> task, std::stop_token obsolete) {
    const auto due = std::chrono::steady_clock::now() + std::min(delay, kMaxDelay);
    const std::lock_guard lock(mutex_);
    if (threads_.empty()) start_thread();
    if (tasks_.size() >= sweep_at_) sweep();
    const auto added = tasks_.emplace(due, Task{std::move(task), std::move(obsolete)});
    if (added == tasks_.begin()) changed_.notify_one();
  }

  void end() {
    std::unique_lock lock(mutex_);
    ending_ = true;
    std::vector<std::thread> threads = std::move(threads_);
    if (retired_.joinable()) threads.push_back(std::move(retired_));
    lock.unlock();
    changed_.notify_all();
    vacant_.notify_all();
    for (std::thread& thread : threads)
      thread.get_id() == std::this_thread::get_id() ? thread.detach() : thread.join();
  }

 private:
  static constexpr std::size_t kMaxIdleThreads = 64;
  static constexpr std::size_t kMinSweep = 64;
  static constexpr Duration kMaxDelay = std::chrono::hours(24 * 365);  // the due time must not overflow

  struct Task {
    std::function<void()> run;
    std::stop_token obsolete;
  };

  /// Drops obsolete tasks. Doing so whenever the queue has doubled costs constant time per task.
  void sweep() {
    std::erase_if(tasks_, [](const auto& entry) { return entry.second.obsolete.stop_requested(); });
    sweep_at_ = std::max(kMinSweep, 2 * tasks_.size());
  }

  void start_thread() {
    threads_.reserve(threads_.size() + 1);
    threads_.push_back(base::spawn_thread([self = shared_from_this()] { self->serve(); }));
    starting_ = true;
  }

  /// Leaves the calling thread to be joined by the next one that retires, or by end().
  void retire(std::unique_lock<std::mutex> lock) {
    const auto self = std::ranges::find(threads_, std::this_thread::get_id(), &std::thread::get_id);
    std::thread previous = std::exchange(retired_, std::move(*self));
    threads_.erase(self);
    lock.unlock();
    if (previous.joinable()) previous.join();
  }

  void serve() {
    std::unique_lock lock(mutex_);
    starting_ = false;
    while (true) {
      if (followers_ >= kMaxIdleThreads && !ending_) return retire(std::move(lock));
      ++followers_;
      vacant_.wait(lock, [this] { return !has_leader_ || ending_; });
      --followers_;
      has_leader_ = true;
      std::function<void()> task = next_due(lock);
      if (!task) return;
      hand_on();
      lock.unlock();
      std::exchange(task, nullptr)();
      lock.lock();
    }
  }

  /// Null at the end. Skipping obsolete tasks saves a wake-up for each call that completes in time.
  std::function<void()> next_due(std::unique_lock<std::mutex>& lock) {
    while (!ending_) {
      const auto first = tasks_.begin();
      if (first == tasks_.end()) {
        changed_.wait(lock);
      } else if (first->second.obsolete.stop_requested()) {
        tasks_.erase(first);
      } else if (const auto due = first->first; due > std::chrono::steady_clock::now()) {
        changed_.wait_until(lock, due);
      } else {
        return std::move(tasks_.extract(first).mapped().run);
      }
    }
    return nullptr;
  }

  void hand_on() {
    has_leader_ = false;
    if (followers_ > 0) return vacant_.notify_one();
    try {
      if (!starting_ && threads_.size() < kMaxTimerThreads) start_thread();
    } catch (const std::exception&) {  // This thread leads again after its task.
    }
  }

  std::mutex mutex_;  ///< guards all below
  std::condition_variable changed_, vacant_;
  std::multimap<std::chrono::steady_clock::time_point, Task> tasks_;
  std::vector<std::thread> threads_;
  std::thread retired_;
  std::size_t sweep_at_ = kMinSweep;
  std::size_t followers_ = 0;
  bool starting_ = false;  ///< a new thread has yet to follow
  bool has_leader_ = false;
  bool ending_ = false;
};

class TimerThreads final : public TimerClock {
 public:
  ~TimerThreads() override {
    // The child of a fork has none of the threads. Their references keep the queue from being destroyed.
    if (!process_.inherited()) queue_->end();
  }

  Duration monotonic() override { return os::continuous_time(); }
  std::chrono::system_clock::time_point wall() override { return std::chrono::system_clock::now(); }
  void after(Duration delay, std::function<void()> task, std::stop_token obsolete) override {
    if (!process_.inherited()) queue_->add(delay, std::move(task), std::move(obsolete));
  }

 private:
  const base::ForkMark process_;
  const std::shared_ptr<TimerQueue> queue_ = std::make_shared<TimerQueue>();
};

}  // namespace

std::shared_ptr<TimerClock> make_timer_threads() { return std::make_shared<TimerThreads>(); }

}  // namespace discovery::resolver
