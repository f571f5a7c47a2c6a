#pragma once

/// \file
/// The replicated key/value store (https://developer.hashicorp.com/consul/docs/dynamic-app-config/kv).

#include <cstddef>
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
  std::uint64_t flags = 0;                 ///< for the application's own use
  Index created = 0;                       ///< the index of its creation
  Index modified = 0;                      ///< the index of its last change, which compare-and-set checks
  std::uint64_t locks = 0;                 ///< the number of times it was locked
  std::string session{};                   ///< the session that holds its lock; empty: none
  std::optional<Duration> expire_after{};  ///< as in the Put that wrote it; etcd does not report it

  friend bool operator==(const KvPair&, const KvPair&) = default;
};
/// Pairs sorted by key.
using KvPairs = std::vector<KvPair>;

/// A part of a listing. To continue, set `after` to the last key of the previous page. Only the last page has
/// fewer than `limit` entries; keys that the token cannot read do not count.
struct KvPage {
  std::string after{};       ///< only keys that sort after this one, by bytes; it need not exist
  std::size_t limit = 1000;  ///< the maximum number of entries; 0: no limit
};

/// Sets a key. A key may contain any byte except zero. Its length is unlimited, but over HTTP it must fit
/// into the request's URL. By default, a value is at most 512 KiB.
struct Put {
  std::string key{};
  std::string value{};
  std::uint64_t flags = 0;
  std::optional<Index>
      if_modified{};  ///< only if the key was last modified at this index; 0: if it is absent
  /// Deletes the key once it has not been written for this long, from 1 s to 365 days. A Put without it makes
  /// the key permanent. If the agent or a server lacks support, the write fails with kInvalidArgument.
  std::optional<Duration> expire_after{};
};

/// Removes a key, or all keys that begin with it.
struct Erase {
  std::string key{};
  bool prefix = false;                 ///< all keys that begin with `key`
  std::optional<Index> if_modified{};  ///< only if the key was last modified at this index; not with `prefix`
};

/// A precondition of a commit.
struct Require {
  std::string key{};
  /// An index: the key was last modified at that index, or is absent if it is 0. A string: that session holds
  /// the key's lock.
  std::variant<Index, std::string> expected{};
};

/// One operation of a commit.
using KvOperation = std::variant<Put, Erase, Require>;

/// The key/value store of an agent. A cheap, copyable handle. It may outlive its Agent; calls then fail with
/// kCancelled.
///
/// Threads: safe. Never blocks. Every call can fail with kInvalidArgument (such as an empty key),
/// kResourceExhausted (the value is too large), kCancelled, kPermissionDenied, kUnavailable (no leader, or
/// no connection) or kNotLeader (the leader was deposed; nothing was changed). A read that exceeds
/// Call::timeout fails with kDeadlineExceeded. A write that fails with kUnknownOutcome may still commit, so
/// read before retrying it.
class DISCOVERY_EXPORT KVStore {
 public:
  /// Reads a key. The result is empty if the key does not exist.
  Async<View<std::optional<KvPair>>> get(std::string key, Read read = {}) const;
  /// All keys that begin with `prefix`, with their values.
  Async<View<KvPairs>> list(std::string prefix, Read read = {}) const;
  /// The keys that begin with `prefix`, without values. With a separator, each is truncated after the first
  /// separator that follows the prefix.
  Async<View<std::vector<std::string>>> keys(std::string prefix, std::string separator = {},
                                             Read read = {}) const;
  /// One page of list(). Pages are separate reads, so the store can change between them.
  Async<View<KvPairs>> list_page(std::string prefix, KvPage page, Read read = {}) const;
  /// One page of keys(). The page applies to the truncated names.
  Async<View<std::vector<std::string>>> keys_page(std::string prefix, std::string separator, KvPage page,
                                                  Read read = {}) const;

  /// Sets a key and returns the index of the write. Fails with kConflict, and changes nothing, if
  /// Put::if_modified does not match.
  Async<Index> put(Put put, const Call& call = {}) const;
  Async<Index> put(std::string key, std::string value, const Call& call = {}) const;
  /// Deletes a key or prefix, which need not exist. Fails with kConflict as put() does.
  Async<Index> erase(Erase erase, const Call& call = {}) const;
  /// The same for one key. Returns an `Async<Index>`, which `auto` instantiates only for callers.
  template <class Key, class = std::enable_if_t<std::is_convertible_v<Key, std::string>>>
  auto erase(Key key, const Call& call = {}) const {
    return erase_key(std::move(key), call);
  }
  /// Applies the operations atomically and in order. By default, the limit is 128; more fail with
  /// kResourceExhausted. With kConflict, the message names the failed operation and the cause.
  Async<Index> commit(std::vector<KvOperation> operations, const Call& call = {}) const;

  /// Watches a key.
  Watch<std::optional<KvPair>> watch_key(std::string key, Read read = {}) const;
  /// Watches all keys that begin with `prefix`.
  Watch<KvPairs> watch(std::string prefix, Read read = {}) const;

  /// Enables history for a prefix, or replaces its limits. kInvalidArgument: a limit, an overlap with another
  /// prefix, or a server that does not support history.
  Async<Unit> enable_history(KvHistoryPolicy policy, const Call& call = {}) const;
  /// Deletes the policy with this prefix, and its history. kInvalidArgument: there is none.
  Async<Unit> disable_history(std::string prefix, const Call& call = {}) const;
  /// The policies whose prefix the token may read.
  Async<View<std::vector<KvHistoryUsage>>> history_policies(Read read = {}) const;
  /// The current state and the earlier versions, by key and newest first. A prefix lists only the keys that
  /// have history. kInvalidArgument: history is not enabled there.
  Async<View<std::vector<KvVersion>>> history(KeyRange keys, Read read = {}) const;
  /// Drops earlier versions; current values stay. kInvalidArgument: the keys have no history.
  Async<Unit> purge_history(KeyRange keys, const Call& call = {}) const;
  /// Restores an earlier state in one transaction. kConflict: a key has changed in the meantime, or is
  /// locked. kInvalidArgument: the history does not reach back to that index.
  Async<KvRollbackResult> rollback(KvRollback rollback, const Call& call = {}) const;

 private:
  friend class Agent;
  friend struct api::HandleAccess;
  friend class LeaderElection;
  explicit KVStore(std::shared_ptr<api::AgentCore> core);
  Async<Index> erase_key(std::string key, const Call& call) const;
  std::shared_ptr<api::AgentCore> core_;
};

/// The differences from `before` to `after`, by key. Both must be sorted by key. Takes O(n) time.
DISCOVERY_EXPORT Changes<KvPair> diff(const KvPairs& before, const KvPairs& after);

}  // namespace discovery::inline v0
