#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lib/cluster/state/delay_records.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"

namespace discovery::server {

/// Times the lock delays that the state records
/// (https://developer.hashicorp.com/consul/docs/dynamic-app-config/sessions#lock-delay). Each server counts
/// from the moment at which it applies or loads a record, so a restart can lengthen a delay but never
/// shortens it. The leader logs the end of each delay. Threads: the loop's.
class LockDelays {
 public:
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  /// `state` outlives it.
  LockDelays(env::Env& env, const state::Store& state, Propose propose);

  /// Starts the delays that the entry at `index` has recorded.
  void on_commit(Index index, const state::Aftermath& aftermath);
  /// Starts the delays of a snapshot that has replaced the state.
  void on_restore();
  /// Whether this server leads from now on, with all earlier entries applied.
  void lead(bool leads);

  /// Whether a key may not be locked now. REQUIRES: this server leads.
  bool holds(std::string_view key) const;

 private:
  using Running = std::multimap<Duration, state::DelayRecord>;

  /// The records of the state that are not running.
  std::vector<state::DelayRecord> untimed() const;
  void start(state::DelayRecord record);
  Running::iterator erase(Running::iterator delay);
  void arm();
  void expire();
  void log_end(const std::string& row);

  env::Env& env_;
  const state::Store& state_;
  const Propose propose_;
  bool leads_ = false;
  Running running_;  ///< by the monotonic time of their end
  std::multimap<std::string, Running::iterator, std::less<>> by_key_;
  std::size_t ending_ = 0;  ///< proposals in flight
  const std::unique_ptr<env::Timer> timer_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::server
