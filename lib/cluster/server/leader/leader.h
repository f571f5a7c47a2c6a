#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <discovery/async.h>
#include <discovery/types.h>

#include "lib/cluster/ca/authority.h"
#include "lib/cluster/peering/manager.h"
#include "lib/cluster/server/acl/access_control.h"
#include "lib/cluster/server/eviction_reporter.h"
#include "lib/cluster/server/leader/coordinate_batch.h"
#include "lib/cluster/server/leader/federation_pruner.h"
#include "lib/cluster/server/leader/key_timers.h"
#include "lib/cluster/server/leader/membership.h"
#include "lib/cluster/server/leader/protection_reporter.h"
#include "lib/cluster/server/leader/session_timers.h"
#include "lib/cluster/server/leader/upkeep.h"
#include "lib/cluster/server/log/log_clock.h"
#include "lib/cluster/server/replication/replication.h"
#include "lib/cluster/server/requests/state_limit.h"
#include "lib/cluster/state/commit_effects.h"
#include "lib/cluster/state/store.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/background_task.h"
#include "lib/foundation/env/env.h"
#include "lib/model/cluster/cluster.h"
#include "lib/model/command.h"
#include "lib/model/kv/session.h"

namespace discovery::server {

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
    std::optional<Replication::Source> primary{};  ///< nothing: this is the primary datacenter
    bool connect_enabled = true;                   ///< see ServerOptions
    std::string data_dir{};                        ///< likewise
    std::optional<peering::Context> peering{};     ///< nothing: peering is disabled
    std::function<model::Backend&()> wan{};        ///< see ServerOptions
    metrics::Registry* metrics = nullptr;          ///< likewise
    std::string ca_provider{};                     ///< likewise
    http1::ProxySettings proxies{};                ///< likewise
    const RaftLog* raft_log = nullptr;             ///< likewise
    KeyTimers::Supported supports_expiry{};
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

  /// Writes what the log lacks, registers the server itself, counts the time of all sessions and expiring
  /// keys anew, and goes on with what the last leader left.
  void begin();
  /// For a registration of the server that is still being retried.
  void set_node_meta(const model::Labels& meta) { options_.self.node_meta = meta; }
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
  /// Why the mesh's CA does not work, or does not follow the primary's.
  Status ca_health() const;
  StateLimit& state_limit() noexcept { return state_limit_; }
  const StateLimit& state_limit() const noexcept { return state_limit_; }
  state::Snapshot snapshot() const { return state_.snapshot(); }
  /// Null: peering is disabled.
  peering::Manager* peerings() const noexcept { return peerings_.get(); }
  LogClock& clock() noexcept { return clock_; }
  /// \name For metrics
  /// @{
  model::Protections active_protections() const;
  std::uint64_t history_bytes() const;
  /// @}
  /// The status of ACL replication.
  model::ReplicationStatus replication() const;
  /// Empty in the primary datacenter.
  const std::list<Replication>& replications() const noexcept { return replications_; }

 private:
  Async<model::Outcome> propose(model::Command command);
  Async<std::string> sign_in_primary(std::string request);
  Async<model::Outcome> guarded(Async<model::Outcome> operation);
  void start_replication();
  void register_self();
  void write_first_entries();
  void reap_later(Index index);
  void expire(const model::SessionKey& key);
  void let_go();

  env::Env& env_;
  env::BackgroundTask registration_task_{env_, "upkeep", "registering this server"};
  env::BackgroundTask session_task_{env_, "upkeep", "ending a session"};
  env::BackgroundTask tombstone_task_{env_, "upkeep", "removing tombstones"};
  const state::Store& state_;
  Options options_;
  const Propose propose_;
  base::Lifetime lifetime_;
  SessionTimers timers_;
  bool letting_go_ = false;
  Index buried_at_ = 0;  ///< the latest tombstone; 0: none since they were forgotten
  const std::unique_ptr<env::Timer> registering_, releasing_, reaping_;
  mesh::CertificateAuthority authority_;
  StateLimit state_limit_;
  Upkeep upkeep_;
  LogClock clock_{env_, state_, std::bind_front(&Leader::propose, this)};
  KeyTimers key_timers_{env_, state_, std::bind_front(&Leader::propose, this), options_.supports_expiry};
  EvictionReporter evictions_{env_, options_.metrics};
  ProtectionReporter protections_{env_, state_};
  std::optional<Membership> membership_;
  std::optional<CoordinateBatch> coordinates_;
  std::optional<FederationPruner> pruner_;
  std::list<Replication> replications_;
  /// Elements of that list, or null.
  Replication *acl_replication_ = nullptr, *federation_replication_ = nullptr, *ca_replication_ = nullptr;
  std::unique_ptr<peering::Manager> peerings_;
};

}  // namespace discovery::server
