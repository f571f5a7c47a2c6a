#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <discovery/async.h>

#include "lib/cluster/server/acl/access_control.h"
#include "lib/cluster/state/commit_effects.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"
#include "lib/model/command.h"

namespace discovery::server {

/// A leader's duties about what the log says of the cluster itself: it begins with what Consul's servers look
/// for there, other datacenters hear of the mesh gateways here, and API gateways get their routes.
/// Writes only what is not written yet. Threads: the loop's.
class Upkeep {
 public:
  /// Puts a command into the log.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  /// `state` outlives it. `autopilot` is written if the state has none; null: the usual.
  Upkeep(env::Env& env, const state::Store& state, std::string datacenter, AclOptions acl,
         model::AutopilotConfigPtr autopilot, Propose propose);

  static constexpr Duration kRetry = std::chrono::seconds(1);

  /// Writes what is missing, all of it at once.
  void begin();
  /// Looks after what a commit has changed, soon.
  void on_commit(const state::Touched& touched);

 private:
  void look();
  void look_in(Duration pause);
  void await_expiration(const state::Snapshot& snapshot);
  bool concerns_gateways(const std::string& service);
  void note_gateways(const state::Snapshot& snapshot);
  std::vector<model::Command> due(const state::Snapshot& snapshot) const;

  env::Env& env_;
  env::BackgroundTask task_{env_, "upkeep"};
  const state::Store& state_;
  const std::string datacenter_;
  const AclOptions acl_;
  const model::AutopilotConfigPtr autopilot_;
  const Propose propose_;
  std::set<std::string> gateways_;  ///< services whose instances may be mesh gateways
  std::size_t pending_ = 0;         ///< commands on their way; until they are there nothing is looked at
  Status round_failure_;
  std::optional<Duration> again_;  ///< and then it is, after so long
  const std::unique_ptr<env::Timer> timer_, expiring_;
};

}  // namespace discovery::server
