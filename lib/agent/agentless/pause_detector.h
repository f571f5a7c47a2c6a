#pragma once

#include <chrono>
#include <memory>

#include "lib/agent/agentless/contact.h"
#include "lib/foundation/env/env.h"

namespace discovery::agentless {

/// Notices that this process has not run for a while, as after SIGSTOP or the suspension of its machine.
/// Threads: the loop's.
class PauseDetector {
 public:
  /// `env` outlives it.
  explicit PauseDetector(env::Env& env) : env_(env), timer_(env.make_timer()) { tick(); }

  /// Whether it may still be reading the requests that arrived during a pause.
  bool has_just_resumed() const { return is_late() || now() < drained_at_; }

 private:
  static constexpr Duration kTick = std::chrono::milliseconds(250);
  static constexpr Duration kDrainTime = std::chrono::seconds(1);

  Duration now() const { return env_.clock().monotonic(); }
  bool is_late() const { return now() - ticked_at_ >= Contact::kOutage; }
  void tick() {
    if (is_late()) drained_at_ = now() + kDrainTime;
    ticked_at_ = now();
    timer_->start(kTick, [this] { tick(); });
  }

  env::Env& env_;
  Duration ticked_at_ = now();
  Duration drained_at_ = Duration::min();
  const std::unique_ptr<env::Timer> timer_;
};

}  // namespace discovery::agentless
