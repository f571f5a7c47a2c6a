#include "lib/foundation/env/worker_pool.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "lib/foundation/base/process.h"
#include "lib/foundation/base/signal_mask.h"

namespace discovery::env {
namespace {

std::size_t usual_threads() { return std::max(base::usable_processors(), 2U) - 1; }

}  // namespace

WorkerPool::WorkerPool(unsigned threads, Priority priority)
    : max_threads_(threads == 0 ? usual_threads() : threads), priority_(priority) {}

WorkerPool::~WorkerPool() {
  std::deque<Job> dropped;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    dropped.swap(waiting_);
    for (os::Semaphore* sleeper : sleepers_) sleeper->post();
    sleepers_.clear();
  }
  for (std::thread& thread : threads_) thread.join();
}

bool WorkerPool::submit(const void* owner, UniqueFunction<void()> work, UniqueFunction<void()> completed,
                        Position position) {
  std::unique_lock lock(mutex_);
  if (idle_ <= waiting_.size() && threads_.size() < max_threads_ && !start_thread() && threads_.empty())
    return false;
  Job job{owner, std::move(work), std::move(completed)};
  if (position == Position::kFront) {
    waiting_.push_front(std::move(job));
  } else {
    waiting_.push_back(std::move(job));
  }
  const std::size_t awake = idle_ - sleepers_.size();  // these look for a job before they sleep
  if (sleepers_.empty() || waiting_.size() <= awake) return true;
  os::Semaphore* const sleeper = sleepers_.back();
  sleepers_.pop_back();
  lock.unlock();
  sleeper->post();
  return true;
}

bool WorkerPool::start_thread() {
  try {
    sleepers_.reserve(threads_.size() + 1);  // so that going to sleep cannot fail
    const base::SignalsBlocked blocked;
    threads_.emplace_back([this] { serve(); });
    return true;
  } catch (const std::system_error&) {  // no more threads for this process or user
    return false;
  }
}

void WorkerPool::retire(const void* owner) {
  std::vector<Job> dropped;  // destroyed when the lock is not held
  std::unique_lock lock(mutex_);
  for (Job& job : waiting_) {
    if (job.owner == owner) dropped.push_back(std::move(job));
  }
  std::erase_if(waiting_, [&](const Job& job) { return job.owner == owner; });
  ended_.wait(lock, [&] { return !running_.contains(owner); });
}

void WorkerPool::serve() {
  if (priority_ == Priority::kBackground) {
    os::make_background_thread();
  } else if (priority_ != Priority::kUsual) {
    os::lower_thread_priority();
  }
  os::Semaphore self;
  std::unique_lock lock(mutex_);
  ++idle_;
  while (true) {
    while (!stopping_ && waiting_.empty()) {
      sleepers_.push_back(&self);
      lock.unlock();
      self.wait();
      lock.lock();
    }
    --idle_;
    if (stopping_) return;
    Job job = std::move(waiting_.front());
    waiting_.pop_front();
    ++running_[job.owner];
    lock.unlock();
    job.work();
    job.work = nullptr;
    // From here on it counts as free: the next job often follows from this one's end, and needs no other
    // thread.
    lock.lock();
    ++idle_;
    lock.unlock();
    job.completed();
    job.completed = nullptr;
    lock.lock();
    if (--running_[job.owner] == 0) running_.erase(job.owner);
    ended_.notify_all();
  }
}

}  // namespace discovery::env
