#include <chrono>
#include <cstddef>
#include <string>
#include <utility>

#include <discovery/leader.h>

#include "lib/sdk/api/handle_access.h"
#include "lib/sdk/recipes/leader_loop.h"

namespace discovery::inline v0 {
namespace {

/// Also fills in the default of `lock_delay`.
Status complete_leader_options(const api::AgentCore& core, LeaderOptions& options, bool has_work) {
  constexpr Duration kMaxDelay = std::chrono::seconds(60);  // servers shorten longer ones
  constexpr Duration kMargin = std::chrono::seconds(1);
  if (!has_work) return invalid_argument("the leader's function is empty");
  if (options.key.empty()) return invalid_argument("LeaderOptions::key is required");
  if (const std::size_t limit = core.parts().max_value_size; options.value.size() > limit)
    return invalid_argument("LeaderOptions::value must be at most " + std::to_string(limit) + " bytes");
  if (options.ttl <= Duration::zero()) return invalid_argument("LeaderOptions::ttl must be positive");
  if (!options.lock_delay) {
    if (options.ttl > kMaxDelay - kMargin)
      return invalid_argument("LeaderOptions::ttl must be at most 59 s, unless lock_delay is set");
    options.lock_delay = options.ttl + kMargin;
  }
  if (*options.lock_delay < Duration::zero() || *options.lock_delay > kMaxDelay)
    return invalid_argument("LeaderOptions::lock_delay must be between 0 and 60 s");
  if (options.fast_failover && core.in_process())
    return {Code::kFailedPrecondition,
            "LeaderOptions::fast_failover needs Mode::kRemote and a local discoveryd"};
  return {};
}

}  // namespace

Leadership::Leadership(std::shared_ptr<recipes::LeaderLoop> loop) : loop_(std::move(loop)) {}
Leadership::Leadership(Leadership&&) noexcept = default;

Leadership& Leadership::operator=(Leadership&& other) noexcept {
  if (this == &other) return *this;
  if (loop_) loop_->close();
  loop_ = std::move(other.loop_);
  return *this;
}

Leadership::~Leadership() {
  if (loop_) loop_->close();
}

bool Leadership::leading() const noexcept { return loop_->leading(); }
void Leadership::request_stop() noexcept { loop_->request_stop(); }
Async<Unit> Leadership::finished() const { return loop_->finished(); }

Result<Leadership> lead(const Agent& agent, LeaderOptions options, std::function<void(const Term&)> work) {
  auto core = api::HandleAccess::core(agent.kv());
  if (Status status = complete_leader_options(*core, options, work != nullptr); !status.ok()) return status;
  auto runner = core->simulator()
                    ? recipes::make_simulated_runner(core->simulator(), *core->parts().env, std::move(work))
                    : recipes::make_thread_runner(std::move(work));
  return recipes::LeaderLoop::start(std::move(core), std::move(options), std::move(runner));
}

Result<Leadership> lead_async(const Agent& agent, LeaderOptions options,
                              std::function<Async<Unit>(const Term&)> work) {
  auto core = api::HandleAccess::core(agent.kv());
  if (Status status = complete_leader_options(*core, options, work != nullptr); !status.ok()) return status;
  auto runner = recipes::make_executor_runner(core->executor(), std::move(work));
  return recipes::LeaderLoop::start(std::move(core), std::move(options), std::move(runner));
}

}  // namespace discovery::inline v0
