#pragma once

#include <discovery/kv_history.h>
#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/command.h"

namespace discovery::state {

/// A rollback as an ordinary transaction, so that a server without history applies it too.
struct RollbackPlan {
  model::TxnCommand transaction;  ///< one check-and-set per key that differs
  KvRollbackResult result;
};

/// kInvalidArgument: history is off or does not reach back, or the rollback is too large. kConflict: a key
/// changed after `if_unchanged_since`. Pure.
Result<RollbackPlan> plan_rollback(const Snapshot& snapshot, const KvRollback& request);

}  // namespace discovery::state
