#include "lib/cluster/state/rollback.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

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

}  // namespace

Result<RollbackPlan> plan_rollback(const Snapshot& snapshot, const KvRollback& request) {
  const KvHistoryUsage* usage = history_policy_of(snapshot, request.key);
  if (usage == nullptr) return outside_policy(snapshot, request);
  const auto keys = keys_to_examine(snapshot, request);
  if (!keys.ok()) return keys.status();
  model::KeyVersions current;
  for (const std::string_view key : *keys)
    current.push_back(version_at(snapshot, key, snapshot.last_index()));
  const Result<Index> to = rollback_target(snapshot, request, current);
  if (!to.ok()) return to.status();
  // Keys that were deleted before then have left no trace.
  if (request.prefix && !request.partial && *to < usage->oldest_index)
    return history_too_short(request, request.key, usage->oldest_index, *to);

  RollbackPlan plan{{}, {.to = *to}};
  std::size_t bytes = 0;
  for (const model::KeyVersion& now : current) {
    const std::string key(now.entry->key());
    const model::KeyVersion then = version_at(snapshot, key, *to);
    if (const Index since = then.index() != 0 ? then.index() : usage->oldest_index; since > *to) {
      if (request.partial) continue;
      return history_too_short(request, key, since, *to);
    }
    const model::KvEntry& wanted = *then.entry;
    if (then.deleted == now.deleted && wanted.flags() == now.entry->flags() &&
        wanted.value() == now.entry->value())
      continue;
    if (!then.deleted && plan.result.set.size() == kMaxWriteTxnRows)
      return rollback_too_large(kMaxWriteTxnRows, " restored keys");
    bytes += key.size() + wanted.value().size();
    if (bytes > model::kMaxRollbackBytes) return rollback_too_large(model::kMaxRollbackBytes, " bytes");
    plan.transaction.operations.emplace_back(
        model::KvOperation{.verb = then.deleted ? model::Verb::kDeleteCas : model::Verb::kCas,
                           .key = key,
                           .value = std::string(wanted.value()),
                           .flags = wanted.flags(),
                           .index = now.deleted ? 0 : now.index()});
    (then.deleted ? plan.result.deleted : plan.result.set).push_back(key);
  }
  return plan;
}

}  // namespace discovery::state
