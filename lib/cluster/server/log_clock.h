#pragma once

#include <functional>
#include <memory>

#include "lib/cluster/state/store.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"

namespace discovery::server {

/// Writes the leader's time to the log for key history and protection: before a command whose time is
/// recorded, and when something has expired. It writes at most once a second, and never while both features
/// are off. Threads: the loop's.
class LogClock {
 public:
  /// Must drop its result once this object is destroyed.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  /// `state` outlives it.
  LogClock(env::Env& env, const state::Store& state, Propose propose);

  /// Call just before `command` is appended.
  void stamp(const model::Command& command);
  void on_commit(const state::Touched& touched);

 private:
  model::LogTime now() const;
  bool needs_time(const model::Command& command) const;
  void write();
  void schedule();

  Clock& clock_;
  const state::Store& state_;
  const Propose propose_;
  const std::unique_ptr<env::Timer> timer_;
  bool enabled_ = false;  ///< some policy exists, and the timer runs
  model::LogTime written_{};
};

}  // namespace discovery::server
