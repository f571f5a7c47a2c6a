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

bool has_healthy_esm(const state::Snapshot& state);
/// Whether external checks depend on the servers: they are not released, and no consul-esm is healthy.
bool owns_external_checks(const state::Snapshot& state);
/// Whether that holds, or the state has agentless instances.
bool has_server_checks(const state::Snapshot& state);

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

  /// One pass over all checks.
  struct Sweep {
    std::optional<std::string> next_key = "";  ///< nothing at the end
    std::size_t writes = 0;                    ///< in flight
    bool has_logged = false;
    Status status{};  ///< for `task_`
  };

  void poll();
  void count_time();
  void sweep_slice();
  void continue_sweep();
  void fail(model::HealthCheck check);

  env::Env& env_;
  server::Server& server_;
  /// Under leaders without the setting. Short terms of other leaders, in which no TTL ends, do not reset it.
  Duration unchecked_for_{};
  Duration checked_for_{};  ///< without interruption
  std::optional<Sweep> sweep_;
  const std::unique_ptr<env::Timer> poll_timer_, sweep_timer_;
  env::BackgroundTask task_{env_, "agentless", "checks that no server runs"};
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
