#pragma once

#include <memory>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/cluster/state/commit_effects.h"
#include "lib/model/backend.h"

namespace discovery::server {

/// What a server needs of the module that runs the checks of agentless instances and external nodes.
/// Threads: the loop's.
class ServerChecks {
 public:
  /// Counts a write toward the limits until it is destroyed. Null if the write concerns no probe.
  using Reservation = std::shared_ptr<void>;

  /// \name Notifications, which must not propose
  /// @{
  virtual void on_commit(const state::Aftermath& aftermath) = 0;
  virtual void on_restore() = 0;
  virtual void lead(bool leads) = 0;
  /// @}

  /// \name At the leader, for a valid and authorized request
  /// @{
  virtual Async<model::Outcome> carry_out(model::AgentlessChange change, const Call& call) = 0;
  /// Completes a write to an external node, or refuses its probes.
  virtual Result<Reservation> admit(model::Command& command) = 0;
  /// @}

 protected:
  ~ServerChecks() = default;
};

}  // namespace discovery::server
