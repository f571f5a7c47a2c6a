#include "lib/cluster/server/requests/read_rounds.h"

#include <utility>

namespace discovery::server {

ReadRounds::~ReadRounds() { end_round(Outcome::kStopped); }

/// Consul, at feature level 0, would close the connection.
bool ReadRounds::leader_serves_read_index() const {
  const raft::Core& core = log_.node().core();
  return core.role() == raft::Role::kFollower && autopilot_.feature_level_of(core.leader()) > 0;
}

bool ReadRounds::has_barrier() const {
  return log_.node().core().role() == raft::Role::kLeader || leader_serves_read_index();
}

bool ReadRounds::available() {
  if (queued_.size() >= kMaxQueued || !has_barrier()) return false;
  if (lagging_ && env_.clock().monotonic() >= probe_at_) schedule_round();
  return !lagging_;
}

void ReadRounds::await(Done done) {
  queued_.push_back(std::move(done));
  schedule_round();
}

void ReadRounds::schedule_round() {
  if (!std::exchange(busy_, true)) env_.post(lifetime_.guard([this] { begin_round(); }));
}

void ReadRounds::begin_round() {
  in_round_.swap(queued_);
  if (!has_barrier()) return end_round(Outcome::kForward);
  timer_->start(kTimeout, [this] { end_round(Outcome::kForward); });
  log_.node().barrier(kTimeout, [this, life = lifetime_.token(), round = round_](const Status& passed) {
    if (!life.expired() && round == round_) end_round(passed.ok() ? Outcome::kCurrent : Outcome::kForward);
  });
}

void ReadRounds::end_round(Outcome outcome) {
  ++round_;
  timer_->cancel();
  busy_ = false;
  lagging_ = outcome != Outcome::kCurrent;
  std::vector<Done> reads = std::exchange(in_round_, {});
  if (lagging_) {
    probe_at_ = env_.clock().monotonic() + kRetryInterval;
    for (Done& read : std::exchange(queued_, {})) reads.push_back(std::move(read));
  }
  if (!queued_.empty()) schedule_round();
  for (Done& read : reads) read(outcome);
}

}  // namespace discovery::server
