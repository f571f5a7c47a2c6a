#pragma once

/// \file
/// Rollback of keys: planned by the leader from its history, and applied by every server without it.

#include <vector>

#include <discovery/kv_history.h>
#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/command.h"

namespace discovery::state {

/// A rollback as transactions. Without its `rollback` member each is an ordinary one, which servers of any
/// feature level apply.
struct RollbackPlan {
  /// One check-and-set per key that differs, with values borrowed from the snapshot. There are several only
  /// if the request allows a split, and none for a dry run or if nothing differs.
  std::vector<model::TxnCommand> transactions;
  model::RollbackRange range;
  KvRollbackResult result;
};

/// kInvalidArgument: history is off or does not reach back, or the rollback is too large. kConflict: a key
/// changed after `if_unchanged_since`, or is locked. Threads: any.
Result<RollbackPlan> plan_rollback(const Snapshot& snapshot, const KvRollback& request);

/// Whether no key in the range was written or deleted since it was read. Threads: any.
bool is_unchanged(const Snapshot& snapshot, const model::RollbackRange& range);

/// apply_txn() for a transaction that has a `rollback` member. The results have no rows.
model::TxnResults apply_rollback(Transaction& tx, const model::TxnCommand& command);

}  // namespace discovery::state
