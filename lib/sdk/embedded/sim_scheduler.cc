#include "lib/sdk/embedded/sim_scheduler.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "lib/foundation/base/signal_mask.h"

namespace discovery::api {

bool SimScheduler::run_until(const std::function<bool()>& reached, Duration limit) {
  if (current_ != nullptr) return wait(reached, limit);
  awaiting() = nullptr;
  struct Restore {
    bool& flag;
    bool before;
    ~Restore() { flag = before; }
  } const restore{advancing_, std::exchange(advancing_, true)};
  const auto run_threads = [&] {
    while (!reached()) {
      if (!run_next_thread()) return false;
    }
    return true;
  };
  return world_.run_until(run_threads, limit);
}

void SimScheduler::finish() {
  awaiting() = nullptr;
  finishing_ = true;
  while (run_next_thread()) {
  }
}

void SimScheduler::start_thread(env::Env& machine, std::function<void()> body) {
  std::list<Thread> started;
  started.push_back({&static_cast<env::SimEnv&>(machine), [] { return true; }});
  started.back().thread =
      base::spawn_thread([this, self = &started.back(), body = std::move(body)]() mutable {
        await_turn(self);
        std::exchange(body, nullptr)();
        self->is_ready = nullptr;
        give_turn(nullptr);
      });
  threads_.splice(threads_.end(), started);
}

bool SimScheduler::wait(const std::function<bool()>& reached, Duration limit) {
  awaiting() = nullptr;
  Thread* const self = current_;
  if (reached()) return true;
  if (finishing_ || (self == nullptr && advancing_)) return false;
  // A positive span lets time pass for a polling loop, and the upper bound prevents an overflow.
  const Duration span = std::clamp<Duration>(limit, std::chrono::microseconds(1), std::chrono::years(100));
  if (self == nullptr) return run_until(reached, limit == Duration::max() ? kLongestTestWait : span);
  bool expired = false;
  const std::unique_ptr<env::Timer> timer = self->machine->make_timer();
  if (limit != Duration::max()) timer->start(span, [&expired] { expired = true; });
  self->is_ready = [&] { return expired || reached(); };
  give_turn(nullptr);
  await_turn(self);
  return reached();
}

bool SimScheduler::run_next_thread() {
  const auto next = std::find_if(threads_.begin(), threads_.end(), [this](const Thread& each) {
    return finishing_ || (!each.machine->paused() && each.is_ready());
  });
  if (next == threads_.end()) return false;
  give_turn(&*next);
  await_turn(nullptr);
  if (!next->is_ready) {
    next->thread.join();
    threads_.erase(next);
  }
  return true;
}

void SimScheduler::give_turn(Thread* thread) {
  const std::lock_guard lock(mutex_);
  current_ = thread;
  turn_changed_.notify_all();
}

void SimScheduler::await_turn(const Thread* thread) {
  std::unique_lock lock(mutex_);
  turn_changed_.wait(lock, [&] { return current_ == thread; });
}

}  // namespace discovery::api
