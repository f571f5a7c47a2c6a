#include <chrono>
#include <utility>

#include "lib/node/cluster/cluster_member.h"

namespace discovery::node {
namespace {

/// Until then others should have noted that this server leaves.
constexpr Duration kRemovalPatience = std::chrono::seconds(5);
constexpr Duration kRemovalInterval = std::chrono::milliseconds(50);
/// So long a server that stops still answers what it has begun.
constexpr Duration kDrainTime = std::chrono::milliseconds(200);

}  // namespace

void ClusterMember::hand_over(UniqueFunction<void()> done) {
  leaves_ = true;
  raft::Node& node = log_->node();
  if (!node.leads() || node.core().configuration().voters() < 2) return done();
  node.transfer({}, [this, done = std::move(done)](const Status& handed_over) mutable {
    if (!handed_over.ok())
      parts_.env.log().write(Level::kWarn, "agent.server",
                             "failed to transfer leadership: " + handed_over.message());
    done();
  });
}

void ClusterMember::drain(Duration grace, UniqueFunction<void()> done) {
  if (!answering_ || core().configuration().voters() < 2) return done();
  answering_->calls.drain();
  drained_ = std::move(done);
  const auto end = [this] {
    if (drained_) std::exchange(drained_, nullptr)();
  };
  draining_->start(grace, end);
  hand_over([this, end] { draining_->start(kDrainTime, end); });
}

void ClusterMember::await_removal(UniqueFunction<void()> done) {
  const Duration until = parts_.env.clock().monotonic() + kRemovalPatience;
  const auto shared = std::make_shared<UniqueFunction<void()>>(std::move(done));
  const auto look = std::make_shared<std::function<void()>>();
  *look = [this, until, shared, weak = std::weak_ptr(look)] {
    const raft::Core& core = log_->node().core();
    const bool alone = core.configuration().servers.size() < 2;
    const bool removed = core.configuration().find(core.options().id) == nullptr;
    if (alone || removed || parts_.env.clock().monotonic() >= until) return (*shared)();
    leaving_->start(kRemovalInterval, [look = weak.lock()] { (*look)(); });
  };
  (*look)();
}

}  // namespace discovery::node
