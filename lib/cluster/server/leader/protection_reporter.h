#pragma once

#include <chrono>
#include <memory>
#include <set>
#include <string>

#include "lib/cluster/state/commit_effects.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/env/env.h"

namespace discovery::server {

/// Logs when the protection of a service starts and ends. A new leader logs those that are active already.
/// Threads: the loop's.
class ProtectionReporter {
 public:
  /// Commits within this time are assessed together.
  static constexpr Duration kDelay = std::chrono::milliseconds(250);

  /// The references outlive it.
  ProtectionReporter(env::Env& env, const state::Store& state);

  void on_commit(const state::Touched& touched);

 private:
  void schedule();
  void report();

  LogSink& log_;
  const state::Store& state_;
  const std::unique_ptr<env::Timer> timer_;
  bool scheduled_ = false;
  std::set<std::string> active_;
};

}  // namespace discovery::server
