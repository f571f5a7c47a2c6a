#pragma once

#include <functional>
#include <memory>

#include "lib/cluster/state/store.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/model/log/clock_entry.h"

namespace discovery::server {

/// Writes the leader's time to the log for key history and protection: before a command whose time is
/// recorded, when something has expired, and periodically while something waits to expire. It never writes
/// while both features are off.
///
/// The log time continues from the previous leader's and advances with the monotonic clock, so the wall clock
/// neither hastens nor delays expiry. Threads: the loop's.
class LogClock {
 public:
  /// Must drop its result once this object is destroyed.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  /// `state` outlives it. REQUIRES: all earlier entries are applied.
  LogClock(env::Env& env, const state::Store& state, Propose propose);

  /// Call just before `command` is appended.
  void stamp(const model::Command& command);
  void on_commit(const state::Touched& touched);
  /// Whether a policy of key history or protection exists, or may be on its way through the log.
  bool has_policies() const { return enabled_ || written_ != model::LogTime::zero(); }

 private:
  void restart();
  void resume(Duration tick_interval);
  model::LogTime now() const;
  Duration wall_offset() const;
  bool wall_jumped() const;
  bool outdated() const { return now() != written_ || wall_jumped(); }
  void record_jump();
  void write();
  void schedule();
  void tick();

  Clock& clock_;
  LogSink& log_;
  const state::Store& state_;
  const Propose propose_;
  const std::unique_ptr<env::Timer> timer_;
  bool enabled_ = false;  ///< some policy exists, and the timer runs
  Duration origin_{};     ///< log time minus monotonic time
  model::ClockEntry entry_;
  model::LogTime written_{};  ///< 0: no write is known to have succeeded
};

}  // namespace discovery::server
