#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include <discovery/async.h>
#include <discovery/env.h>
#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/ca/authority.h"
#include "lib/cluster/server/access_control.h"
#include "lib/cluster/server/autopilot.h"
#include "lib/cluster/server/replicated_log.h"
#include "lib/cluster/server/replication.h"
#include "lib/cluster/server/upkeep.h"
#include "lib/cluster/state/store.h"
#include "lib/cluster/state/watch_registry.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/command.h"
#include "lib/model/kv/session.h"

namespace discovery::server {

/// For how long keys may not be locked whose holder's session has ended
/// (https://developer.hashicorp.com/consul/docs/dynamic-app-config/sessions#lock-delay). Kept in memory by
/// the leader's own clock, as Consul does: it is lost with the process. Holds nothing longer than its delay,
/// or until it is used next. Threads: the loop's.
class LockDelays {
 public:
  explicit LockDelays(Clock& clock) : clock_(clock) {}

  /// Nobody gets a key from now on for `delay`; a delay that ends later stays.
  void set(std::string key, Duration delay);
  /// Whether a key may not be locked now.
  bool holds(std::string_view key);

  std::size_t size() const noexcept { return until_.size(); }

 private:
  void forget_past();

  Clock& clock_;
  std::map<std::string, Duration, std::less<>> until_;
  std::multimap<Duration, std::string> order_;  ///< may name what was set anew since
};

/// A leader's duty: sessions with a TTL that nobody renews end. A session ends at twice its TTL after its
/// latest renewal, or at most kTick before that: its end is due in one of many coarse slots of time, which
/// one timer serves. A renewal only notes the new time; the session moves to its new slot when the old one
/// comes, so that one that is renewed all the time costs a look at a table, and nothing while it waits.
///
/// Threads: the loop's. The session's end itself goes through the log; a session that should have ended and
/// has not is tried again.
class SessionTimers {
 public:
  static constexpr Duration kTick = std::chrono::milliseconds(100);
  static constexpr Duration kRetry = std::chrono::seconds(10);

  /// `expire` proposes that a session be ended; it may end at once, or later, or not.
  SessionTimers(env::Env& env, UniqueFunction<void(const model::SessionKey&)> expire);

  /// A session began, or a new leader counts anew; one without a TTL is not kept.
  void add(const model::Session& session);
  /// A session ended; fine if it was not kept.
  void remove(const model::Session& session);
  /// Counts anew. False if the session is about to end: then nothing helps it any more. True for one that is
  /// not kept.
  bool renew(const model::SessionKey& key);

  /// How many sessions are kept.
  std::size_t size() const noexcept { return sessions_.size(); }

 private:
  struct Hash {
    std::size_t operator()(const model::SessionKey& key) const noexcept {
      return absl::Hash<std::string_view>()(key.view());
    }
  };
  struct Entry {
    Duration due;             ///< when it ends; beyond its slot's time if it was renewed meanwhile
    std::uint32_t ttl_ms;     ///< rounded up
    std::uint32_t slot : 31;  ///< where it is looked at next
    std::uint32_t ending : 1;
  };

  Duration due_from_now(const Entry& entry) const;
  void file(const model::SessionKey& key, Entry& entry, Duration due);
  void arm();
  void on_timer();
  std::size_t look_at(std::uint32_t slot, const model::SessionKey& key);

  env::Env& env_;
  UniqueFunction<void(const model::SessionKey&)> expire_;
  absl::flat_hash_map<model::SessionKey, Entry, Hash> sessions_;
  std::map<std::uint32_t, std::vector<model::SessionKey>>
      slots_;                ///< may name sessions that are elsewhere now
  std::uint32_t armed_ = 0;  ///< for this slot; 0: not
  std::unique_ptr<env::Timer> timer_;
};

/// A leader's duty: a large pool tells dozens of coordinates a second, and none is worth a sync on every
/// server. They wait for each other, and are lost with the leadership, as in Consul: their nodes tell them
/// again. Threads: the loop's.
class CoordinateBatch {
 public:
  static constexpr Duration kLongestWait = std::chrono::seconds(2);
  /// So many are written at once, without waiting any longer.
  static constexpr std::size_t kFull = 128;

  /// `log` outlives it.
  CoordinateBatch(env::Env& env, ReplicatedLog& log) : log_(log), timer_(env.make_timer()) {}
  void add(model::NodeCoordinate update);

 private:
  void write();

  ReplicatedLog& log_;
  model::UpdateCoordinatesCommand gathered_;
  const std::unique_ptr<env::Timer> timer_;
};

/// What a server does while it leads, and nobody else may. The object exists exactly as long, so that no duty
/// can run on a follower. Threads: the loop's.
class Leader {
 public:
  struct Options {
    model::ConfigEntries config_entries;           ///< see ServerOptions
    model::RegisterCommand self;                   ///< the server's own entry in the catalog
    std::string ca_cluster_id;                     ///< see ServerOptions
    codec::Opaque ca_config;                       ///< likewise
    AclOptions acl;                                ///< likewise
    Index began_after = 0;                         ///< the last index before this server took part
    std::optional<Membership::Parts> cluster{};    ///< nothing: it is alone
    model::AutopilotConfigPtr autopilot{};         ///< see ServerOptions
    std::optional<Replication::Source> primary{};  ///< nothing: ACLs come from nowhere else
  };
  /// Puts a command into the log. What must happen is proposed again if it fails.
  using Propose = std::function<Async<model::Outcome>(model::Command)>;

  /// `state` outlives it.
  Leader(env::Env& env, const state::Store& state, Options options, Propose propose);
  Leader(const Leader&) = delete;
  Leader& operator=(const Leader&) = delete;

  static constexpr Duration kRetry = std::chrono::seconds(1);
  /// Deletions leave tombstones, so that watches of a prefix see an index move. So long after the first of
  /// them all are forgotten.
  static constexpr Duration kKeepTombstones = std::chrono::minutes(15);

  /// Writes what the log lacks, registers the server itself, counts the time of all sessions anew, and goes
  /// on with what the last leader left.
  void begin();
  /// Something has happened to a member of the datacenter's pool.
  void on_member(std::string_view name) {
    if (membership_) membership_->on_member(name);
  }
  /// What a commit left to do.
  void on_commit(Index index, const state::Touched& touched, const state::Aftermath& aftermath);

  /// Null: it is alone, and writes them one by one.
  CoordinateBatch* coordinates() noexcept { return coordinates_ ? &*coordinates_ : nullptr; }
  /// Counts a session's time anew; false if it is about to end.
  bool renew(const model::SessionKey& session) { return timers_.renew(session); }
  std::size_t sessions_with_ttl() const noexcept { return timers_.size(); }
  mesh::CertificateAuthority& authority() noexcept { return authority_; }
  model::ReplicationStatus replication() const {
    return replication_ ? replication_->status() : model::ReplicationStatus();
  }

  /// \name Lock-delays
  /// Which keys may not be locked is known once every command that may end a session has been applied:
  /// whoever wants a lock passes a barrier behind those that were proposed before.
  /// @{
  LockDelays& delays() noexcept { return delays_; }
  /// How many such commands were proposed, and not applied at once.
  std::uint64_t endings() const noexcept { return endings_; }
  void note_ending() noexcept { ++endings_; }
  /// The first `endings` of them are applied.
  void settle(std::uint64_t endings) noexcept { settled_ = std::max(settled_, endings); }
  bool settled() const noexcept { return settled_ == endings_; }
  /// @}

 private:
  Async<model::Outcome> propose(model::Command command);
  void register_self();
  void write_first_entries();
  void reap_later(Index index);
  void expire(const model::SessionKey& key);
  void let_go();

  env::Env& env_;
  const state::Store& state_;
  const Options options_;
  const Propose propose_;
  base::Lifetime lifetime_;
  SessionTimers timers_;
  LockDelays delays_;
  std::uint64_t endings_ = 0;
  std::uint64_t settled_ = 0;
  bool letting_go_ = false;
  Index buried_at_ = 0;  ///< the latest tombstone; 0: none since they were forgotten
  const std::unique_ptr<env::Timer> registering_, releasing_, reaping_;
  mesh::CertificateAuthority authority_;
  Upkeep upkeep_;
  std::optional<Membership> membership_;
  std::optional<CoordinateBatch> coordinates_;
  std::optional<Replication> replication_;
};

}  // namespace discovery::server
