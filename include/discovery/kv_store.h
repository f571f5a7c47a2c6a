#pragma once

/// \file
/// The replicated key/value store (https://developer.hashicorp.com/consul/docs/dynamic-app-config/kv).

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include <discovery/async.h>
#include <discovery/export.h>
#include <discovery/kv_history.h>
#include <discovery/status.h>
#include <discovery/types.h>
#include <discovery/watch.h>

namespace discovery::api {
class AgentCore;
struct HandleAccess;
}  // namespace discovery::api

namespace discovery::inline v0 {

/// One key with its value.
struct KvPair {
  std::string key{};
  std::string value{};
  std::uint64_t flags = 0;  ///< the user's own
  Index created = 0;        ///< when the key came to be
  Index modified = 0;       ///< when it last changed: what a compare-and-set compares with
  std::uint64_t locks = 0;  ///< how often it was locked
  std::string session{};    ///< who holds its lock; empty: nobody

  friend bool operator==(const KvPair&, const KvPair&) = default;
};
/// Keys in order.
using KvPairs = std::vector<KvPair>;

/// Sets a key. Keys are any bytes but zero. Their length has no limit of its own, but over HTTP a key must
/// fit into the request's URL. Values are at most 512 KiB unless configured otherwise.
struct Put {
  std::string key{};
  std::string value{};
  std::uint64_t flags = 0;
  std::optional<Index>
      if_modified{};  ///< only if the key was last modified at this index; 0: if it is absent
};

/// Removes a key, or all keys that begin with it.
struct Erase {
  std::string key{};
  bool prefix = false;                 ///< all keys that begin with `key`
  std::optional<Index> if_modified{};  ///< only if the key was last modified at this index; not with `prefix`
};

/// What must be so for a commit to happen.
struct Require {
  std::string key{};
  /// An index: the key was last modified at it (0: it is absent). Text: this session holds its lock.
  std::variant<Index, std::string> expected{};
};

/// One operation of a commit.
using KvOperation = std::variant<Put, Erase, Require>;

/// The key/value store of an agent. A cheap handle; copies are the same store. May outlive its Agent: then
/// calls end with kCancelled.
///
/// Threads: safe. Blocks: never. Every call may end with kInvalidArgument (e.g. an empty key),
/// kResourceExhausted (a value that is too large), kCancelled, kDeadlineExceeded (Call::timeout, of reads),
/// kUnknownOutcome (of writes: it may still happen, so read before repeating it), kPermissionDenied,
/// kUnavailable (no leader, or not reached).
class DISCOVERY_EXPORT KVStore {
 public:
  /// A key; nothing if it is absent.
  Async<View<std::optional<KvPair>>> get(std::string key, Read read = {});
  /// All keys that begin with `prefix`, with their values.
  Async<View<KvPairs>> list(std::string prefix, Read read = {});
  /// Their names only; with a separator, each is cut behind the first one past the prefix.
  Async<View<std::vector<std::string>>> keys(std::string prefix, std::string separator = {}, Read read = {});

  /// Sets a key, and returns the index at which that happened. kConflict: Put::if_modified was not so, and
  /// nothing was changed.
  Async<Index> put(Put put, const Call& call = {});
  Async<Index> put(std::string key, std::string value, const Call& call = {}) {
    return put(Put{.key = std::move(key), .value = std::move(value)}, call);
  }
  /// Removes; fine if there is nothing. kConflict, as put().
  Async<Index> erase(Erase erase, const Call& call = {});
  template <class Key, class = std::enable_if_t<std::is_convertible_v<Key, std::string>>>
  Async<Index> erase(Key key, const Call& call = {}) {
    return erase(Erase{.key = std::move(key)}, call);
  }
  /// All operations in order, or none of them. At most 128, unless configured otherwise. kConflict: the
  /// message names the operation that failed, and why. kResourceExhausted: too many operations.
  Async<Index> commit(std::vector<KvOperation> operations, const Call& call = {});

  /// A key, now and after each change.
  Watch<std::optional<KvPair>> watch_key(std::string key, Read read = {});
  /// All keys that begin with `prefix`, now and after each change.
  Watch<KvPairs> watch(std::string prefix, Read read = {});

  /// Enables history for a prefix, or replaces its limits. kInvalidArgument: a limit, an overlap with another
  /// prefix, or a server that does not support history.
  Async<Unit> enable_history(KvHistoryPolicy policy, const Call& call = {});
  /// Deletes the policy with this prefix, and its history. kInvalidArgument: there is none.
  Async<Unit> disable_history(std::string prefix, const Call& call = {});
  /// The policies whose prefix the token may read.
  Async<View<std::vector<KvHistoryUsage>>> history_policies(Read read = {});
  /// The current state and the earlier versions, by key and newest first. A prefix lists only the keys that
  /// have history. kInvalidArgument: history is not enabled there.
  Async<View<std::vector<KvVersion>>> history(KeyRange keys, Read read = {});
  /// Drops earlier versions; current values stay. kInvalidArgument: the keys have no history.
  Async<Unit> purge_history(KeyRange keys, const Call& call = {});
  /// Restores an earlier state in one transaction. kConflict: a key has changed in the meantime, or is
  /// locked. kInvalidArgument: the history does not reach back.
  Async<KvRollbackResult> rollback(KvRollback rollback, const Call& call = {});

 private:
  friend class Agent;
  friend struct api::HandleAccess;
  friend class LeaderElection;
  explicit KVStore(std::shared_ptr<api::AgentCore> core);
  std::shared_ptr<api::AgentCore> core_;
};

/// How `after` differs from `before`, by key. Pure, O(n); both in the order of their keys.
DISCOVERY_EXPORT Changes<KvPair> diff(const KvPairs& before, const KvPairs& after);

}  // namespace discovery::inline v0
