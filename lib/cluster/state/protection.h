#pragma once

/// \file
/// Protection thresholds. Writes record a lapse when an instance stops passing; reads choose among the
/// instances with a lapse; the leader's clock entries end lapses. Deterministic. Threads: the writer's for a
/// Transaction, any for a Snapshot.

#include <set>
#include <string>

#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/store.h"
#include "lib/model/command.h"

namespace discovery::state {

/// kInvalidArgument: there is no policy to delete.
Status change_protection(Transaction& tx, const model::ProtectionCommand& command);

/// Call at the end of a transaction on `store`, before its commit.
void record_lapses(Transaction& tx, const Store& store);

/// Whether expire_lapses() would drop anything at `now`.
bool has_expired_lapses(const Snapshot& snapshot, model::LogTime now);
void expire_lapses(Transaction& tx, model::LogTime now);

/// Tells which instances are protected. It examines each service once, and none without a lapse.
class ProtectedInstances {
 public:
  /// `snapshot` outlives it.
  explicit ProtectedInstances(const Snapshot& snapshot) : snapshot_(snapshot) {}
  /// `instance` is a record of the snapshot.
  bool contains(const model::ServiceInstance& instance);
  /// Whether `row` is the proxy of a protected instance, and fails only the checks that it shares with it.
  bool contains_sidecar(const model::ServiceNode& row, const model::Checks& checks);

 private:
  const Snapshot& snapshot_;
  std::set<std::string> examined_;
  std::set<const model::ServiceInstance*> instances_;
};

/// The services whose protection is active.
model::Protections active_protections(const Snapshot& snapshot);

/// See evaluate().
Evaluation read_protections(const model::ListProtections& query, const Snapshot& snapshot);

}  // namespace discovery::state
