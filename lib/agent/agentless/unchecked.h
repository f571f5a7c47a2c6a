#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"

namespace discovery::agentless {

/// The part of a server without `agentless.enabled`. While such servers lead, nothing keeps the statuses
/// current, so after a while the leader fails the checks; see is_unchecked(). Threads: the loop's.
class UncheckedMarker {
 public:
  /// The references outlive it.
  UncheckedMarker(env::Env& env, server::Server& server);

  /// Fails while the state has instances, which depend on the setting.
  Status health() const;

 private:
  static constexpr Duration kPoll = std::chrono::seconds(10);
  /// Longer than a restart or a takeover.
  static constexpr Duration kGrace = std::chrono::minutes(1);
  static constexpr std::size_t kSlice = 128;

  void poll();
  void count_time();
  void sweep_slice();
  void continue_sweep();
  void fail(model::HealthCheck check, const std::string& advice);

  env::Env& env_;
  server::Server& server_;
  /// Under leaders without the setting. Short terms of other leaders, in which no TTL ends, do not reset it.
  Duration unchecked_for_{};
  Duration checked_for_{};  ///< without interruption
  /// A server that should run the external checks. Empty if they are left to others.
  std::string external_checker_;
  std::optional<std::string> sweep_from_;  ///< the next key of state::CheckTable
  std::size_t writes_ = 0;                 ///< in flight
  bool has_written_ = false;               ///< in this sweep
  const std::unique_ptr<env::Timer> poll_timer_, sweep_timer_;
  env::BackgroundTask task_{env_, "agentless", "failing a check that no server runs"};
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
