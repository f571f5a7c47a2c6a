// The timer behind Agent::with_timeout().

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <utility>

#include <discovery/agent.h>

#include "lib/sdk/api/running_agent.h"

namespace discovery::inline v0 {
namespace {

/// Owns itself while it runs. Threads: the loop's.
class StopTimer final : public api::Attached, public std::enable_shared_from_this<StopTimer> {
 public:
  StopTimer(api::AgentCore& core, std::stop_source target) : core_(core), target_(std::move(target)) {}
  /// Without its agent the operation would have no limit.
  ~StopTimer() override { target_.request_stop(); }
  StopTimer(const StopTimer&) = delete;
  StopTimer& operator=(const StopTimer&) = delete;

  void start(Duration timeout, std::shared_ptr<std::atomic<bool>> fired) {
    constexpr Duration kLongest = std::chrono::years(100);
    self_ = shared_from_this();
    core_.add(*this);
    timer_ = core_.parts().env->make_timer();
    timer_->start(std::min(timeout, kLongest), [this, fired = std::move(fired)] {
      *fired = true;
      end();
    });
  }
  void cancel() {
    target_ = std::stop_source(std::nostopstate);
    end();
  }
  void end() override {
    const auto self = std::move(self_);
    core_.remove(*this);
  }

 private:
  api::AgentCore& core_;
  std::stop_source target_;
  std::unique_ptr<env::Timer> timer_;
  std::shared_ptr<StopTimer> self_;
};

}  // namespace

std::function<std::function<bool()>()> Agent::stop_timer(const std::stop_source& target,
                                                         Duration timeout) const {
  return [core = running_->core(), target, timeout]() -> std::function<bool()> {
    auto timer = std::make_shared<StopTimer>(*core, target);
    const std::weak_ptr weak = timer;
    const auto fired = std::make_shared<std::atomic<bool>>();
    (void)core->post([timer = std::move(timer), timeout, fired] { timer->start(timeout, fired); });
    return [core, weak, fired] {
      (void)core->post([weak] {
        if (const auto running = weak.lock()) running->cancel();
      });
      return fired->load();
    };
  };
}

}  // namespace discovery::inline v0
