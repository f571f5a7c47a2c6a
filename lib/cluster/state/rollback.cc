#include "lib/cluster/state/rollback.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/state/kv.h"
#include "lib/cluster/state/kv_history.h"
#include "lib/cluster/state/txn.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/kv/history.h"

namespace discovery::state {
namespace {

Status rollback_too_large(std::size_t limit, const char* unit) {
  return invalid_argument("a rollback is limited to " + std::to_string(limit) + unit +
                          "; roll back longer prefixes to the same index, one at a time");
}

Status history_too_short(const KvRollback& request, std::string_view key, Index oldest, Index to) {
  return invalid_argument("the history of " + base::go_quote(key) + " starts at index " +
                          std::to_string(oldest) + ", after index " + std::to_string(to) +
                          (request.prefix ? "; a partial rollback restores the keys that it can" : ""));
}

Status outside_policy(const Snapshot& snapshot, const KvRollback& request) {
  Status status = history_disabled(request.key);
  if (!request.prefix) return status;
  snapshot.table<HistoryPolicyTable>().scan(request.key, [&](const HistoryPolicyTable::Leaf& leaf) {
    status = invalid_argument("a rollback must stay within one history policy: try " +
                              base::go_quote(leaf.key()) + " instead of " + base::go_quote(request.key));
    return false;
  });
  return status;
}

/// The keys in the request's range that exist or have history, in order.
Result<std::vector<std::string_view>> keys_to_examine(const Snapshot& snapshot, const KvRollback& request) {
  if (!request.prefix) return std::vector<std::string_view>{request.key};
  std::vector<std::string_view> keys;
  const auto take = [&](const auto& leaf) {
    keys.push_back(leaf.key());
    return keys.size() <= 2 * model::kMaxRollbackKeys;
  };
  snapshot.table<KvTable>().scan(request.key, take);
  const std::ptrdiff_t existing = std::ssize(keys);
  snapshot.table<KeyChangeTable>().scan(request.key, take);
  std::inplace_merge(keys.begin(), keys.begin() + existing, keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  if (keys.size() > model::kMaxRollbackKeys) return rollback_too_large(model::kMaxRollbackKeys, " keys");
  return keys;
}

/// Checks the request's condition, and returns the index to restore.
Result<Index> rollback_target(const Snapshot& snapshot, const KvRollback& request,
                              const model::KeyVersions& current) {
  Index latest = 0;
  for (const model::KeyVersion& version : current) {
    latest = std::max(latest, version.index());
    const std::optional<Index>& since = request.if_unchanged_since;
    if (since && (*since == 0 ? !version.deleted : version.index() > *since))
      return model::rollback_conflict(version.entry->key());
  }
  if (latest == 0) {
    return invalid_argument(base::go_quote(request.key) + " has no history" +
                            (!request.prefix && snapshot.table<KeyChangeTable>().any(request.key)
                                 ? "; to restore the keys below it, roll back recursively"
                                 : ""));
  }
  if (request.to > snapshot.last_index())
    return invalid_argument("index " + std::to_string(request.to) + " is in the future");
  return request.to != 0 ? request.to : latest - 1;
}

Status key_is_locked(const model::KvEntry& entry) {
  return {Code::kConflict, base::go_quote(entry.key()) +
                               " is locked by a session; nothing was rolled back. A partial rollback skips "
                               "locked keys, and a forced one changes them"};
}

/// From this index on, a key without any trace in the history is known to have been absent.
Index complete_from(const Snapshot& snapshot, const PolicyUsage& usage) {
  const auto* purge =
      snapshot.table<SystemMetadataTable>().find(model::unmarked_purge_key(usage.policy.prefix));
  return std::max(usage.oldest_index, purge != nullptr ? purge->value().index.modify : 0);
}

/// Decides key by key what a rollback does.
class RollbackPlanner {
 public:
  RollbackPlanner(const KvRollback& request, Index complete_from, RollbackPlan& plan)
      : request_(request), complete_from_(complete_from), plan_(plan) {}

  Status add(const model::KeyVersion& now, const model::KeyVersion& then) {
    const model::KvEntry& entry = *now.entry;
    if (const Index since = then.index() != 0 ? then.index() : complete_from_; since > plan_.result.to)
      return request_.partial ? skip(entry)
                              : history_too_short(request_, entry.key(), since, plan_.result.to);
    if (then.deleted == now.deleted && then.entry->flags() == entry.flags() &&
        then.entry->value() == entry.value())
      return {};
    if (!entry.session().empty() && !request_.force) {
      if (request_.partial) return skip(entry);
      if (!request_.dry_run) return key_is_locked(entry);
    }
    return restore(now, then);
  }

 private:
  void list(std::vector<std::string>& keys, const model::KvEntry& entry) {
    keys.emplace_back(entry.key());
    if (!entry.session().empty()) plan_.result.locked.emplace_back(entry.key());
  }

  Status skip(const model::KvEntry& entry) {
    skipped_bytes_ += entry.key().size();
    if (skipped_bytes_ > model::kMaxRollbackBytes)
      return rollback_too_large(model::kMaxRollbackBytes, " bytes of skipped keys");
    list(plan_.result.skipped, entry);
    return {};
  }

  Status restore(const model::KeyVersion& now, const model::KeyVersion& then) {
    const model::KvEntry& wanted = *then.entry;
    if (!then.deleted && plan_.result.set.size() == kMaxWriteTxnRows)
      return rollback_too_large(kMaxWriteTxnRows, " restored keys");
    bytes_ += wanted.key().size() + wanted.value().size();
    if (bytes_ > model::kMaxRollbackBytes) return rollback_too_large(model::kMaxRollbackBytes, " bytes");
    list(then.deleted ? plan_.result.deleted : plan_.result.set, *now.entry);
    if (request_.dry_run) return {};
    plan_.transaction.operations.emplace_back(
        model::KvOperation{.verb = then.deleted ? model::Verb::kDeleteCas : model::Verb::kCas,
                           .key = std::string(wanted.key()),
                           .value = then.deleted ? model::Payload() : model::Payload::borrow(wanted.value()),
                           .flags = wanted.flags(),
                           .index = now.deleted ? 0 : now.index()});
    return {};
  }

  const KvRollback& request_;
  const Index complete_from_;
  RollbackPlan& plan_;
  std::size_t bytes_ = 0;
  std::size_t skipped_bytes_ = 0;
};

/// The condition of an ordinary check-and-set.
bool still_holds(const Transaction& tx, const model::KvOperation& write) {
  const model::KvEntry* const entry = tx.table<KvTable>().find(write.key);
  if (entry == nullptr) return write.index == 0 || write.verb == model::Verb::kDeleteCas;
  return entry->modify_index() == write.index;
}

}  // namespace

Result<RollbackPlan> plan_rollback(const Snapshot& snapshot, const KvRollback& request) {
  const PolicyUsage* usage = history_policy_of(snapshot, request.key);
  if (usage == nullptr) return outside_policy(snapshot, request);
  const auto keys = keys_to_examine(snapshot, request);
  if (!keys.ok()) return keys.status();
  model::RollbackRange range{request.key, request.prefix, snapshot.last_index()};
  model::KeyVersions current;
  for (const std::string_view key : *keys) {
    current.push_back(version_at(snapshot, key, range.index));
    if (!current.back().deleted) ++range.keys;
  }
  const Result<Index> to = rollback_target(snapshot, request, current);
  if (!to.ok()) return to.status();

  RollbackPlan plan{{{}, std::move(range)}, {.to = *to}};
  const Index complete = complete_from(snapshot, *usage);
  if (request.prefix && *to < complete) {  // keys that were deleted before then have left no trace
    if (!request.partial) return history_too_short(request, request.key, complete, *to);
    plan.result.oldest_index = complete;
    plan.result.dropped = complete == usage->oldest_index ? usage->dropped : 0;
  }
  RollbackPlanner planner(request, complete, plan);
  for (const model::KeyVersion& now : current) {
    if (Status status = planner.add(now, version_at(snapshot, now.entry->key(), *to)); !status.ok())
      return status;
  }
  return plan;
}

bool is_unchanged(const Snapshot& snapshot, const model::RollbackRange& range) {
  std::uint64_t keys = 0;
  bool changed = false;
  // An exact key is the first with its prefix.
  const auto covers = [&](std::string_view key) { return range.prefix || key == range.key; };
  snapshot.table<KvTable>().scan(range.key, [&](const model::KvEntry& entry) {
    if (!covers(entry.key())) return false;
    ++keys;
    changed = entry.modify_index() > range.index;
    return !changed;
  });
  if (changed || keys != range.keys) return false;
  // A key may have been created and deleted again.
  snapshot.table<TombstoneTable>().scan(range.key, [&](const TombstoneTable::Leaf& leaf) {
    if (!covers(leaf.key())) return false;
    changed = leaf.value() > range.index;
    return !changed;
  });
  return !changed;
}

/// It must succeed exactly when an older server, which sees an ordinary transaction, lets it.
model::TxnResults apply_rollback(Transaction& tx, const model::TxnCommand& command) {
  for (const model::TxnOperation& operation : command.operations) {
    const auto* write = std::get_if<model::KvOperation>(&operation);
    if (write == nullptr) return {{}, {{0, "a rollback changes only keys"}}};
    if (!still_holds(tx, *write)) return {{}, {{0, "a key of the rollback has changed"}}};
    write->verb == model::Verb::kDeleteCas ? delete_key(tx, write->key) : restore_key(tx, *write);
  }
  return {};
}

}  // namespace discovery::state
