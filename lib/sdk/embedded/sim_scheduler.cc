#include "lib/sdk/embedded/sim_scheduler.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "lib/foundation/base/signal_mask.h"
#include "lib/sdk/resolver/virtual_time.h"

namespace discovery::api {

class SimScheduler::MachineTime final : public resolver::VirtualTime {
 public:
  MachineTime(SimScheduler& scheduler, env::Env& machine)
      : scheduler_(scheduler), machine_(static_cast<env::SimEnv&>(machine)) {}

  Duration monotonic() override { return machine_.clock().monotonic(); }
  std::chrono::system_clock::time_point wall() override { return machine_.clock().wall(); }
  void after(Duration delay, std::function<void()> task, std::stop_token /*obsolete*/) override {
    env::DelayedTasks& tasks = scheduler_.delayed_.try_emplace(machine_.address(), machine_).first->second;
    tasks.run_after(std::min<Duration>(delay, std::chrono::years(100)), std::move(task));  // no overflow
  }

  void post(std::function<void()> task) override { machine_.post(std::move(task)); }
  bool running_in_this_thread() const noexcept override { return true; }
  Status may_wait() override {
    if (!scheduler_.allows_blocking()) return Executor::may_wait();
    awaiting() = &scheduler_;
    return {};
  }

  std::uint64_t draw_seed() override { return machine_.random().next(); }
  bool simulates_waits() const override { return scheduler_.test_may_block_ || scheduler_.allows_blocking(); }
  bool take_awaited() override { return std::exchange(awaiting(), nullptr) != nullptr; }
  bool wait(const std::function<bool()>& reached, Duration limit) override {
    return scheduler_.wait(reached, limit);
  }

 private:
  SimScheduler& scheduler_;
  env::SimEnv& machine_;
};

std::shared_ptr<TimerClock> SimScheduler::timers(env::Env& machine) {
  const auto time = std::make_shared<MachineTime>(*this, machine);
  return MachineTime::attach<TimerClock>(time, time);
}

std::shared_ptr<Executor> SimScheduler::for_watch(std::shared_ptr<Executor> executor, env::Env& machine) {
  if (!test_may_block_) return executor;  // Outside a fixture, resolvers may be used on real threads.
  return MachineTime::attach(std::move(executor), std::make_shared<MachineTime>(*this, machine));
}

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
  std::exchange(delayed_, {}).clear();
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
