#pragma once

/// \file
/// Locks, semaphores and leader election on keys of the replicated store. They use the key layout of `consul
/// lock` and Consul's Go client, and so exclude those holders too
/// (https://developer.hashicorp.com/consul/docs/dynamic-app-config/sessions/application-leader-election).
///
/// Locks are advisory: a holder that was paused can act after it has lost its lock. To be safe from that, a
/// resource should remember the highest fence that it has seen and refuse lower ones.

#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include <discovery/async.h>
#include <discovery/export.h>
#include <discovery/kv_store.h>
#include <discovery/session.h>
#include <discovery/status.h>
#include <discovery/types.h>
#include <discovery/watch.h>

namespace discovery::api {
class HeldLock;
}  // namespace discovery::api

namespace discovery::inline v0 {

/// A held lock or semaphore permit. The destructor releases it.
///
/// Threads: one at a time, but any thread may call lost(). Never blocks.
class [[nodiscard]] DISCOVERY_EXPORT Held {
 public:
  Held(Held&&) noexcept;
  Held& operator=(Held&&) noexcept;
  ~Held();

  /// The fencing token: greater than that of every earlier holder of the key.
  std::uint64_t fence() const noexcept;
  /// Whether the lock can still be trusted; see Session::alive(). Also false once the key is known to be
  /// deleted or held by another session.
  bool alive() const noexcept;
  /// A stop is requested when the lock is lost: its session ended, or another client deleted or released its
  /// key.
  std::stop_token lost() const noexcept;
  /// Releases the lock. Fails with kNotFound if it was already lost. After kUnavailable or kUnknownOutcome,
  /// it is released at the latest when its session ends.
  Async<Unit> release();
  /// The same with a timeout or a stop token. They end the wait, and the change may still be made.
  Async<Unit> release(const Call& call);

 private:
  friend class Lock;
  friend class Semaphore;
  friend struct api::HandleAccess;
  friend class LeaderElection;
  explicit Held(std::shared_ptr<api::HeldLock> lock);
  static Async<Held> hold(Async<std::shared_ptr<api::HeldLock>> acquired);
  std::shared_ptr<api::HeldLock> lock_;
};

/// Mutual exclusion by a key. Threads: safe. Never blocks.
class DISCOVERY_EXPORT Lock {
 public:
  /// The key contains `value` while the lock is held, for information. Nothing else may write the key.
  Lock(Session session, std::string key, std::string value = {});

  /// Completes when the lock is held. Fails with kCancelled (Call::stop, or the agent has stopped) or
  /// kDeadlineExceeded (Call::timeout), and does not keep the lock in either case. Fails with
  /// kFailedPrecondition if the session is lost or already holds this lock, or if the key has another use.
  /// The session's token and datacenter apply; a different Call::datacenter gives kInvalidArgument.
  Async<Held> acquire(const Call& call = {}) const;
  /// Acquires the lock only if it is free. Fails with kConflict if it is held or a lock-delay is in effect.
  /// On Kubernetes, an agent's first try for a Lease that looks abandoned watches it until it expires or
  /// changes, 16 s by default (docs/developers/backends.md).
  Async<Held> try_acquire(const Call& call = {}) const;

 private:
  Session session_;
  std::string key_;
  std::string value_;
};

/// Limits the number of concurrent holders. All contenders must use the same prefix and number of permits.
/// Threads: safe. Never blocks.
class DISCOVERY_EXPORT Semaphore {
 public:
  /// The semaphore owns the keys below `prefix`: "<prefix>/.lock" lists the holders, and each contender has a
  /// key. A session can hold one permit, so use a session for each.
  Semaphore(Session session, std::string prefix, unsigned permits);

  /// Like Lock::acquire(), but also fails with kFailedPrecondition if other contenders use a different number
  /// of permits. Fences increase with each change of the holders.
  Async<Held> acquire(const Call& call = {}) const;
  /// As Lock::try_acquire().
  Async<Held> try_acquire(const Call& call = {}) const;

 private:
  Session session_;
  std::string prefix_;
  unsigned permits_;
};

/// The winner of an election.
struct Leader {
  std::string value{};      ///< the value that it campaigned with
  std::string session{};    ///< the session that holds the key
  std::uint64_t fence = 0;  ///< the fencing token of its leadership
  friend bool operator==(const Leader&, const Leader&) = default;
};

/// Elects one of several candidates. Threads: safe. Never blocks.
class DISCOVERY_EXPORT LeaderElection {
 public:
  /// Other participants see `value`, such as an address, while this candidate leads.
  LeaderElection(Session session, std::string key, std::string value);

  /// Completes when this candidate is elected; errors are those of Lock::acquire(). It leads until the Held
  /// is destroyed or lost.
  Async<Held> campaign(const Call& call = {}) const;

  /// Watches the leader. The value is empty while there is none.
  Watch<std::optional<Leader>> leader() const;
  /// The same without a session, for programs that are not candidates.
  static Watch<std::optional<Leader>> observe(const KVStore& kv, std::string key, Read read = {});

 private:
  Session session_;
  std::string key_;
  std::string value_;
};

}  // namespace discovery::inline v0
