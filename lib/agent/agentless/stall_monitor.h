#pragma once

#include <memory>
#include <optional>

#include "lib/agent/agentless/stall.h"
#include "lib/cluster/server/server.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::agentless {

/// Asks the leader whether it keeps the statuses current, and otherwise has this server's health results
/// report their age. It runs with and without `agentless.enabled`, and sends nothing in a cluster that does
/// not use the feature. Threads: the loop's.
class StallMonitor {
 public:
  /// The references outlive it. REQUIRES: `server` has started.
  StallMonitor(env::Env& env, server::Server& server, bool has_setting);

 private:
  void poll_in(Duration delay);
  void poll();
  void await_reply();
  void on_reply(const Result<model::Outcome>& reply);
  /// `stall` is empty if the leader has not answered.
  void publish(const std::optional<Stall>& stall);

  env::Env& env_;
  server::Server& server_;
  const bool has_setting_;
  Duration current_at_;  ///< the last time at which the statuses are known to have been current
  /// Provisional replies confirm the statuses for model::kMaxLag from then. Empty after any other reply.
  std::optional<Duration> provisional_since_ = current_at_;
  const std::unique_ptr<env::Timer> timer_ = env_.make_timer();
  base::Lifetime lifetime_;
};

}  // namespace discovery::agentless
