#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include <discovery/async.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/env/env.h"

namespace discovery::env {

/// An operation that anybody may consume on any thread, and whose `work` runs on the loop: at once where the
/// consumer is on it already. `work` is called with what it must call, once, with the result. Is `life` over
/// by then, the result is `gone` instead. `env` outlives the operation.
template <class T, class F>
Async<T> on_loop(Env& env, std::weak_ptr<const void> life, Status gone, F work) {
  auto start = [env = &env, life = std::move(life), gone = std::move(gone),
                work = std::move(work)](typename Async<T>::Callback done) mutable {
    auto task = [life = std::move(life), gone = std::move(gone), work = std::move(work),
                 done = std::move(done)]() mutable {
      if (life.expired()) return done(std::move(gone));
      work(std::move(done));
    };
    if (env->on_loop()) {
      task();
    } else {
      env->post(std::move(task));
    }
  };
  return Async<T>::pending(std::move(start));
}

/// Tasks that run after a while, unless this ends before. Threads: the loop's. `env` outlives it.
class DelayedTasks {
 public:
  explicit DelayedTasks(Env& env) : env_(env) {}

  void run_after(Duration delay, UniqueFunction<void()> task) {
    const std::uint64_t number = ++last_;
    Timer& timer = *timers_.emplace(number, env_.make_timer()).first->second;
    timer.start(delay, [this, number, task = std::move(task)]() mutable {
      UniqueFunction<void()> due = std::move(task);
      timers_.erase(number);
      due();  // may destroy this
    });
  }

 private:
  Env& env_;
  std::uint64_t last_ = 0;
  std::map<std::uint64_t, std::unique_ptr<Timer>> timers_;
};

}  // namespace discovery::env
