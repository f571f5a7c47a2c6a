#include "lib/sdk/recipes/term.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>

#include <discovery/leader.h>

#include "lib/sdk/recipes/signal_wait.h"

namespace discovery::inline v0 {

Term::Term(std::shared_ptr<recipes::TermState> state) : state_(std::move(state)) {}

std::uint64_t Term::fence() const noexcept { return state_->held.fence(); }
const std::string& Term::session() const noexcept { return state_->session; }
bool Term::alive() const noexcept { return state_->alive(); }
std::stop_token Term::stop() const noexcept { return state_->stop.get_token(); }

Async<Unit> Term::stopped() const {
  return recipes::wait_for_signal(stop(), state_->executor, [] { return Unit{}; });
}

bool Term::sleep_for(Duration span) const {
  constexpr Duration kLongest = std::chrono::hours(24 * 365 * 100);  // the deadline must not overflow
  if (const auto simulator = state_->simulator.lock()) {
    simulator->wait([this] { return state_->stop.stop_requested(); }, span);
    return alive();
  }
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop(), std::min(span, kLongest), [] { return false; });
  return alive();
}

}  // namespace discovery::inline v0
