#include "lib/foundation/env/worker_pool.h"

#include <sched.h>
#include <semaphore.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <system_error>
#include <utility>

#include "lib/foundation/base/process.h"
#include "lib/foundation/base/signal_mask.h"

namespace discovery::env {
namespace {

/// How much less a worker matters to the scheduler than the loop (see nice(2)).
constexpr int kNiceness = 10;

std::size_t usual_threads() { return std::max(base::usable_processors(), 2U) - 1; }

/// On Linux the priority is each thread's own. Where it can't be lowered, work goes on as it is.
void yield_to_others() { (void)::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kNiceness); }

/// Who wakes up waits for the end of a running thread's slice, a millisecond or more, unless his own is
/// shorter (Linux 6.12; earlier ones go by the priority alone). See sched_setattr(2).
void ask_for_long_slices() {
  struct Attributes {
    std::uint32_t size = sizeof(Attributes), policy = SCHED_OTHER;
    std::uint64_t flags = 0;
    std::int32_t nice = kNiceness;
    std::uint32_t priority = 0;
    std::uint64_t slice_ns = 100'000'000, deadline = 0, period = 0;
  } attributes;
  (void)::syscall(SYS_sched_setattr, 0, &attributes, 0);
}

}  // namespace

/// Wakes one particular thread. A condition variable would need a third system call for each job, and
/// libstdc++'s semaphore spins.
class WorkerPool::Sleeper {
 public:
  Sleeper() noexcept { ::sem_init(&semaphore_, 0, 0); }
  ~Sleeper() { ::sem_destroy(&semaphore_); }
  Sleeper(const Sleeper&) = delete;
  Sleeper& operator=(const Sleeper&) = delete;

  void sleep() noexcept {
    while (::sem_wait(&semaphore_) != 0 && errno == EINTR) {
    }
  }
  void wake() noexcept { ::sem_post(&semaphore_); }

 private:
  sem_t semaphore_{};
};

WorkerPool::WorkerPool(unsigned threads, Priority priority)
    : max_threads_(threads == 0 ? usual_threads() : threads), priority_(priority) {}

WorkerPool::~WorkerPool() {
  std::deque<Job> dropped;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    dropped.swap(waiting_);
    for (Sleeper* sleeper : sleepers_) sleeper->wake();
    sleepers_.clear();
  }
  for (std::thread& thread : threads_) thread.join();
}

bool WorkerPool::submit(const void* owner, UniqueFunction<void()> work, UniqueFunction<void()> completed) {
  std::unique_lock lock(mutex_);
  if (idle_ <= waiting_.size() && threads_.size() < max_threads_ && !start_thread() && threads_.empty())
    return false;
  waiting_.push_back({owner, std::move(work), std::move(completed)});
  const std::size_t awake = idle_ - sleepers_.size();  // these look for a job before they sleep
  if (sleepers_.empty() || waiting_.size() <= awake) return true;
  Sleeper* const sleeper = sleepers_.back();
  sleepers_.pop_back();
  lock.unlock();
  sleeper->wake();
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
  if (priority_ != Priority::kUsual) yield_to_others();
  if (priority_ == Priority::kBackground) ask_for_long_slices();
  Sleeper self;
  std::unique_lock lock(mutex_);
  ++idle_;
  while (true) {
    while (!stopping_ && waiting_.empty()) {
      sleepers_.push_back(&self);
      lock.unlock();
      self.sleep();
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
