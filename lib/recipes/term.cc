#include "lib/recipes/term.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>

#include <discovery/leader.h>

namespace discovery::inline v0 {

Term::Term(std::shared_ptr<recipes::TermState> state) : state_(std::move(state)) {}

std::uint64_t Term::fence() const noexcept { return state_->held.fence(); }
const std::string& Term::session() const noexcept { return state_->session; }
bool Term::alive() const noexcept { return state_->alive(); }
std::stop_token Term::stop() const noexcept { return state_->stop.get_token(); }

Async<Unit> Term::stopped() const {
  auto start = [stop = stop(), executor = state_->executor](Async<Unit>::Callback done) {
    // Owns itself until the stop, which every term gets.
    struct Waiter {
      Async<Unit>::Callback done;
      std::optional<std::stop_callback<std::function<void()>>> on_stop;
    };
    const auto waiter = std::make_shared<Waiter>();
    waiter->done = std::move(done);
    waiter->on_stop.emplace(stop, [self = waiter, callbacks = executor]() mutable {
      const std::shared_ptr<Executor> target = std::move(callbacks);  // the task destroys this callback
      target->post([woken = std::move(self)] { woken->done(Unit{}); });
    });
  };
  return Async<Unit>::pending(std::move(start), state_->executor);
}

bool Term::sleep_for(Duration span) const {
  constexpr Duration kLongest = std::chrono::hours(24 * 365 * 100);  // the deadline must not overflow
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop(), std::min(span, kLongest), [] { return false; });
  return alive();
}

}  // namespace discovery::inline v0
