#pragma once

/// \file
/// Sessions and locks in the layout of `etcdctl lock` and `etcdctl elect`. A session is a lease. Each
/// contender for a lock puts the key LOCK/LEASE under its lease, and the key that was created first holds the
/// lock. Its creation revision is the fence.

#include <map>
#include <memory>
#include <set>
#include <string>

#include "lib/sdk/backends/etcd/client.h"

namespace discovery::backends::etcd {

/// Whether a key below `queue`, which ends with a slash, contends for that lock and not for one below it.
/// A contender is named after its lease, unlike a key that expires.
bool is_contender(std::string_view queue, const KeyValue& entry);

/// Follows the holder of `lock`, which has the URL's prefix.
FollowerPtr follow_leader(Client& client, const std::string& lock, Emit<std::optional<Leader>> emit);

class Locks {
 public:
  /// `client` outlives it.
  explicit Locks(Client& client) : client_(client) {}

  void open_session(const SessionOptions& options, const Call& call, Callback<std::string> done);
  void renew_session(const std::string& id, const Call& call, Callback<Unit> done);
  void close_session(const std::string& id, Callback<Unit> done);
  /// `lock` has the URL's prefix.
  std::unique_ptr<api::Claim> claim(const std::string& lock, api::ClaimSpec spec,
                                    api::ClaimObserver& observer);

 private:
  class QueuedClaim;

  /// Deletes a contender's key if it has that creation revision; 0: whichever it has, unless it is claimed
  /// again.
  void withdraw(const std::string& key, Index created, Callback<Unit> done);

  Client& client_;
  std::set<std::string> claimed_;
  /// By session: keys that a delayed request may still create after their claim has ended. They would block
  /// the lock as long as the session lives, so each renewal looks for them.
  std::map<LeaseId, std::set<std::string>> doubtful_;
};

}  // namespace discovery::backends::etcd
