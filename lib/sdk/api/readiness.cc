// Agent::ready().

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include <discovery/agent.h>

#include "lib/model/errors.h"
#include "lib/sdk/api/mode_stack.h"
#include "lib/sdk/api/running_agent.h"

namespace discovery::api {
namespace {

/// Checks repeatedly until the agent is ready. A timeout reports the last cause. Threads: the loop's.
class ReadinessWait final : public std::enable_shared_from_this<ReadinessWait> {
 public:
  ReadinessWait(std::shared_ptr<AgentCore> core, Completion<Unit> done)
      : core_(std::move(core)), done_(std::move(done)) {}

  void start(Duration timeout) {
    done_->on_given_up([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->done_.reset();
    });
    retries_ = timeout > Duration::zero();
    core_->post_after(retries_ ? timeout : kSingleCheckTimeout, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->finish();
    });
    check();
  }

 private:
  static constexpr Duration kRetryInterval = std::chrono::milliseconds(50);
  static constexpr Duration kSingleCheckTimeout = std::chrono::seconds(2);

  void check() {
    if (!done_) return;
    if (Status local = ModeStack::of(core_->parts()).readiness(); !local.ok())
      return conclude(std::move(local));
    core_->parts()
        .backend->query(model::GetLeader{}, {})
        .then([self = shared_from_this()](const Result<model::Answer>& answer) {
          if (!answer.ok()) return self->conclude(answer.status());
          const auto& leader = std::get<model::Names>(answer->value());
          self->conclude(leader.empty() || leader.front().empty() ? model::no_leader() : Status());
        });
  }

  void conclude(Status status) {
    cause_ = std::move(status);
    if (cause_.ok() || !retries_ || !core_->attached()) return finish();
    core_->post_after(kRetryInterval, [self = shared_from_this()] { self->check(); });
  }

  void finish() {
    if (!done_) return;
    Completion<Unit> done = *std::move(done_);
    done_.reset();
    cause_.ok() ? done(Unit{}) : done(cause_);
  }

  const std::shared_ptr<AgentCore> core_;
  std::optional<Completion<Unit>> done_;
  Status cause_{Code::kUnavailable, "the cluster has not responded"};
  bool retries_ = false;
};

}  // namespace
}  // namespace discovery::api

namespace discovery::inline v0 {

Async<Unit> Agent::ready(const Call& call) const {
  const auto& core = running_->core();
  return core->ask<Unit>({.stop = call.stop}, api::CallKind::kRead,
                         [core, timeout = call.timeout](const node::Parts&, api::Completion<Unit> done) {
                           std::make_shared<api::ReadinessWait>(core, std::move(done))->start(timeout);
                         });
}

}  // namespace discovery::inline v0
