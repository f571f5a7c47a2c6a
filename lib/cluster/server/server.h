#pragma once

#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "lib/cluster/query/engine.h"
#include "lib/cluster/server/acl/access_control.h"
#include "lib/cluster/server/acl/logins.h"
#include "lib/cluster/server/history.h"
#include "lib/cluster/server/leader/leader.h"
#include "lib/cluster/server/lock_delays.h"
#include "lib/cluster/server/log/archive_receiver.h"
#include "lib/cluster/server/log/replicated_log.h"
#include "lib/cluster/server/log/state_machine.h"
#include "lib/cluster/server/published_state.h"
#include "lib/cluster/server/requests/acquire_gate.h"
#include "lib/cluster/server/requests/leader_route.h"
#include "lib/cluster/server/requests/request_metrics.h"
#include "lib/cluster/server/server_checks.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/env/env.h"
#include "lib/model/agent/agent_control.h"
#include "lib/model/agent/server_view.h"
#include "lib/model/answer.h"
#include "lib/model/backend.h"
#include "lib/model/config/envoy_checks.h"

namespace discovery::server {

class ReadRounds;
struct CheckedImage;

/// What a server is told about itself.
struct ServerOptions {
  std::string datacenter = "dc1";
  model::Node node;               ///< its own entry in the catalog
  std::uint16_t rpc_port = 8300;  ///< the port that the service "consul" shows
  std::string rpc_address{};      ///< where others reach it, as its log says it
  model::Labels service_meta;     ///< of the service "consul"
  query::Limits query_limits;
  Duration session_ttl_min = model::kMinSessionTtl;  ///< a session may not ask for a shorter TTL
  bool connect_enabled = true;                       ///< whether there is a mesh
  std::string ca_cluster_id;                         ///< of its trust domain; empty: by chance
  model::ConfigEntries config_entries;               ///< that a new cluster begins with
  codec::Opaque ca_config;                           ///< of its authority; empty: as in a fresh cluster
  AclOptions acl;                                    ///< who is let in
  model::AutopilotConfigPtr autopilot{};             ///< that a new cluster begins with; null: the usual

  /// \name Of one of several servers
  /// @{
  LeaderRoute::Dial dial{};          ///< the way to the others; none: it is alone
  RaftLog* raft_log = nullptr;       ///< its log
  Neighbours* neighbours = nullptr;  ///< outlives it
  /// The way to other datacenters, from start() on.
  std::function<model::Backend&()> wan{};
  Duration hold_timeout = std::chrono::seconds(7);  ///< how long a request waits for a leader
  /// @}

  model::OverrideCheck check_override{};
  metrics::Registry* metrics = nullptr;  ///< outlives the server; null: nothing is measured
  http1::ProxySettings proxies{};        ///< for requests to identity providers and Vault
  std::string primary{};                 ///< the datacenter to replicate from; empty: this is the primary
  std::string data_dir{};                ///< where entries are saved before replication replaces them
  bool peering_enabled = true;
  std::string ca_provider{};  ///< of `ca_config`; empty: the built-in one
};

/// The Backend that holds the state itself: commands go through its log into its state machine, queries are
/// evaluated on snapshots of its state. What takes a leader goes to whoever leads. Threads: apply(), query()
/// and watch() any; the rest the loop's. It must end on the loop, before its env.
class Server final : public model::Backend, private ReplicatedLog::Consumer {
 public:
  Server(env::Env& env, ServerOptions options, std::unique_ptr<ReplicatedLog> log);
  ~Server() override;
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Takes part in the log, and has a Leader whenever it leads.
  Status start();

  Async<model::Outcome> apply(model::Command command, Call call) override;
  Async<model::Answer> query(model::Query query, model::Read read) override;
  Async<model::SessionPtr> renew_session(std::string id, Call call) override;
  std::unique_ptr<model::WatchHandle> watch(model::Query query, model::Read read, model::Sink& sink) override;

  /// As model::AgentControl says. Threads: the loop's.
  /// Saves this server's own state, as current as a consistent or a stale read, and checks no permission.
  /// kNotLeader: only the leader can do that now.
  Async<model::SavedState> save_state(const Call& call, bool stale = false);
  Async<state::LeftOut> restore_state(model::IncomingArchive archive, const Call& call);

  /// Who may do what, and the ways to a token. Threads: the loop's.
  AccessControl& access() noexcept { return access_; }
  Logins& logins() noexcept { return logins_; }
  /// Who has a token, as AccessControl::resolve() says. Threads: the loop's.
  Async<acl::IdentityPtr> identify(const std::string& secret);

  /// Asks this server's own state for the agent's own figures: nobody's rights are looked at, and no other
  /// server is asked, except by a blocking query while this one lags. Threads: the loop's.
  Async<model::Answer> ask_itself(model::Query query, model::Read read = {});
  /// An entry of this server's own state, whoever asks; null if there is none. Threads: any.
  model::KvEntryRef find_key(std::string_view key) const {
    return model::KvEntryRef::share(machine_.store().snapshot().table<state::KvTable>().find(key));
  }
  /// Valid as long as the server.
  model::ServerView view();
  /// After a reload: the metadata with which this server registers itself as the leader. Threads: the loop's.
  void set_node_meta(const model::Labels& meta) {
    options_.node.meta = meta;
    if (leader_) leader_->set_node_meta(meta);
  }

  /// \name For ServerChecks. Threads: the loop's.
  /// @{
  /// Before start(), and with null before `checks` is destroyed.
  void set_checks(ServerChecks* checks) noexcept { checks_ = checks; }
  const state::Store& store() const noexcept { return machine_.store(); }
  /// Null for a server that is alone.
  Neighbours* neighbours() const noexcept { return options_.neighbours; }
  /// Completes once store() has every write that was committed before. Waits for a leader. kUnavailable.
  Async<Unit> catch_up(std::stop_token stop = {});
  /// Logs a valid command, which is neither authorized nor forwarded.
  Async<model::Outcome> propose(const model::Command& command, const Call& call);
  /// See PublishedState::caught_up.
  bool has_caught_up() const noexcept { return published_.caught_up; }
  void freeze_health(query::FrozenHealth::Scope scope, Duration since) {
    engine_.freeze_health(scope, since);
  }
  /// @}

  /// How the log stands. Threads: the loop's.
  const ReplicatedLog& log() const noexcept { return *log_; }
  /// Null: the mesh has no CA yet. Threads: the loop's.
  model::AuthorityPtr authority() const;
  /// Null: it does not lead. Threads: the loop's.
  const Leader* leader() const noexcept { return leader_.get(); }
  /// The servers that agree with each other; null: it is alone. Threads: the loop's.
  const model::ClusterState* cluster() { return autopilot_ ? &autopilot_->cluster() : nullptr; }
  /// See Autopilot::voting_status(); always ok for a server that is alone. Threads: the loop's.
  Status voting_status() const { return autopilot_ ? autopilot_->voting_status() : Status(); }
  /// The same, but it also fails until this server can answer stale reads from its own state.
  Status readiness() const;
  /// Something has happened to a member of the datacenter's pool. Threads: the loop's.
  void on_member(std::string_view name) {
    if (leader_) leader_->on_member(name);
    changed();  // the leader's address may be another
  }
  /// When things happened here. Threads: any.
  std::shared_ptr<const model::Chronicle> chronicle() const noexcept { return chronicle_; }
  /// How many changes were refused since there was no memory for them. Threads: the loop's.
  std::uint64_t refused_for_memory() const noexcept { return refused_for_memory_; }
  query::Statistics query_statistics() const noexcept { return engine_.statistics(); }
  /// See state::Store::pending_garbage(). Threads: the loop's.
  std::size_t pending_garbage() const noexcept { return machine_.store().pending_garbage(); }

 private:
  friend class ReadCache;
  class Watch;
  class Applying;
  struct BlockedQuery;
  /// Whether the state keeps up with the leader's; see model::kMaxLag.
  enum class Contact : std::uint8_t {
    kCurrent,
    kLagging,  ///< it does not, though the leader is heard: stale reads go there
    kCutOff    ///< no leader is heard: stale reads report their age, and block only briefly
  };
  struct RunningRollback;
  /// What a worker has made of a slow entry or an image.
  struct Drafting {
    StateMachine::Draft draft{};
    std::exception_ptr failure{};
  };
  /// `confirmed`: the request has passed a read barrier.
  Async<model::Outcome> apply_for_caller(model::Command&& command, const Call& call, bool confirmed = false);
  Async<model::Outcome> change_acls(model::AclCommand command, const Call& call);
  Async<model::Outcome> apply_as(const acl::IdentityPtr& who, model::Command command, const Call& call);
  Result<std::optional<model::Outcome>> refuse_operations(const acl::Identity& who, model::TxnCommand& txn);
  Status take_up(model::AclCommand& command, const Call& call);
  Async<model::Answer> query_on_loop(model::Query&& query, model::Read&& read);
  Async<model::Answer> query_as_follower(model::Query&& query, model::Read&& read);
  Async<model::Answer> query_for_caller(model::Query&& query, model::Read&& read);
  Async<model::Answer> ask_primary(model::Query query, model::Read read);
  Async<model::Answer> query_if_permitted(acl::IdentityPtr who, model::Query&& query, model::Read&& read);
  Async<model::Answer> read_txn_as(acl::IdentityPtr who, model::ReadTxn txn, model::Read read);
  Async<model::Answer> query_as(acl::IdentityPtr who, model::Query&& query, model::Read&& read);
  void await_while_permitted(std::unique_ptr<BlockedQuery> blocked, Async<model::Answer>::Callback done);
  /// `author`: the caller's accessor ID, for key history; empty without ACLs and for the server's own writes.
  /// `flushed`: all entries that were proposed before the command arrived have been applied.
  Async<model::Outcome> apply_here(model::Command&& command, const Call& call, std::string_view author = {},
                                   bool flushed = false);
  Async<model::Outcome> acquire(model::Command&& command, const Call& call, std::string_view author,
                                bool flushed);
  Async<model::Outcome> acquire_after_flush(model::Command command, const Call& call, std::string author);
  Async<model::Outcome> append_through_gate(const model::Command& command, const Call& call,
                                            std::string_view author);
  void flush_for_acquires();
  bool all_entries_applied();
  Async<model::Outcome> append_as(std::string_view author, const model::Command& command, const Call& call);
  /// Whether key history would record who made this change.
  bool records_author(const model::Command& command) const;
  /// `entry`: the command's encoding, if it is at hand.
  Async<model::Outcome> append(const model::Command& command, const Call& call, std::string entry = {});
  Async<model::Outcome> roll_back(const model::RollbackCommand& command, const Call& call,
                                  std::string_view author);
  Async<model::Outcome> plan_and_append(const model::RollbackCommand& command, const Call& call,
                                        const std::string& author);
  Async<model::Outcome> append_rollback(const std::shared_ptr<RunningRollback>& rollback);
  Async<model::Outcome> append_if_unchanged(model::RollbackRange range, const model::Command& kind,
                                            const Call& call, std::string entry);
  Async<model::Outcome> purge_history(model::HistoryCommand command, const Call& call);
  std::optional<peering::Context> peering_context();
  Async<model::Outcome> append_for_peering(const model::Command& command);
  Async<model::Answer> query_peerings(model::Query&& query, model::Read&& read);
  Async<model::Answer> query_state(model::Query&& query, model::Read&& read, const Meta& meta);
  Status prepare(model::Command& command);
  Result<std::optional<model::Outcome>> decide(model::Command& command);
  const model::ClusterServer* server_below(unsigned level);
  Status check_feature_level(const model::Command& command);
  Status check_vault_support();
  model::Text new_session_id();
  Async<model::SessionPtr> renew_here(const std::string& id, const Call& call, bool confirmed = false);
  Result<model::CommandResult> apply_entry(Index index, std::string_view entry) override;
  std::optional<Result<model::CommandResult>> try_apply(Index index, const base::Text& entry) override;
  Result<model::CommandResult> conclude_entry(Index index, std::string_view entry,
                                              Result<model::CommandResult>&& result);
  std::optional<Result<state::LeftOut>> try_restore(Index last_index, const base::Blob& image) override;
  Result<state::LeftOut> commit_image(Index last_index, StateMachine::Draft draft);
  bool begin_draft(const std::function<StateMachine::Draft()>& make);
  StateMachine::Draft take_draft();
  /// The same bytes, but reading them fails once the server stops.
  base::Blob until_stopped(const base::Blob& blob) const;
  bool stages_snapshots(const std::string& id) const override;
  state::Snapshot snapshot() const override { return machine_.store().snapshot(); }
  Result<state::LeftOut> restore(Index last_index, const base::Blob& image) override;
  Async<model::SavedState> archive_state();
  /// Empty if the server has no data directory.
  std::string temporary_path();
  Async<Unit> await_feature_levels(const FeatureUse& use);
  Async<state::LeftOut> restore_archive(const base::Blob& archive);
  Async<state::LeftOut> replace_state(CheckedImage image);
  void lead(bool leads) override;
  void changed() override;
  void set_lease(Duration until) override;
  std::string leader_address() const;
  void on_commit(Index index, const state::Touched& touched, const state::Aftermath& aftermath);
  void tidy_in(Duration pause);
  /// `own_state`: a stale read is answered here even if this server has not caught up, or lags.
  Async<model::Answer> query_here(model::Query&& query, model::Read&& read, bool own_state = false);
  Async<model::Answer> query_behind(Async<Unit> barrier, model::Query query, model::Read read);
  Async<model::Answer> query_with_authority(model::Query query, model::Read read);
  Async<model::Answer> evaluate_confirmed(model::Query query, model::Read read);
  Async<model::Answer> forward(model::Query query, model::Read read, Duration hold);
  Async<model::Answer> query_while_lagging(model::Query query, model::Read read);
  Meta current_meta() const;
  /// Gives a local answer after a read round the metadata of a forwarded one. Threads: any.
  void mark_current(model::Answer& answer) const;
  query::Engine::Owner engine_owner();
  Contact measure_contact() const;
  void check_contact();
  /// Whether a barrier failed because leadership moved, so that the request is to be forwarded.
  bool deposed(const Status& barrier) const { return barrier.code() == Code::kNotLeader && !leader_; }
  static Status stopped() { return {Code::kCancelled, "the server has stopped"}; }
  static Status no_mesh() {
    return base::failure(Code::kInternal, base::Reason::kConnectDisabled,
                         "Connect must be enabled in order to use this endpoint");
  }
  static Status no_peering() {
    return base::failure(Code::kFailedPrecondition, base::Reason::kPeeringDisabled,
                         "peering must be enabled to use this endpoint");
  }
  bool is_secondary() const { return !options_.primary.empty() && options_.wan; }
  Status defers_writes() const;
  bool may_answer(Consistency consistency) const { return published_.may_answer(consistency, env_.clock()); }
  Duration stale_hold() const;
  Status check_catching_up() const;
  /// Runs `next` after a read barrier, or when this server has lost leadership instead.
  template <class T>
  Async<T> after_barrier(UniqueFunction<Async<T>()> next);
  bool is_local(const std::string& datacenter) const;

  env::Env& env_;
  ServerOptions options_;  ///< only `node.meta` changes
  RequestMetrics metrics_{options_.metrics};
  StateMachine machine_;
  ServerChecks* checks_ = nullptr;  ///< null without `agentless.enabled`
  Index applied_ = 0;
  int applying_ = 0;       ///< nesting depth
  bool stopping_ = false;  ///< the destructor has begun; callbacks that it runs must start no request
  PublishedState published_;
  query::Engine engine_;
  AccessControl access_;
  Logins logins_;
  const std::shared_ptr<Chronicle> chronicle_ = std::make_shared<Chronicle>();
  LockDelays delays_;
  AcquireGate acquires_;
  std::vector<UniqueFunction<void(const Status&)>> awaiting_flush_;  ///< they share the next one
  bool flushing_ = false;
  std::optional<Drafting> drafting_;
  std::weak_ptr<const void> write_hold_;  ///< callers' writes wait while it is alive
  const std::unique_ptr<env::Timer> tidying_;
  bool tidying_due_ = false;
  const std::unique_ptr<env::Workers> archivist_;
  const std::unique_ptr<env::Workers> archive_readers_;
  const std::shared_ptr<env::Workers> archive_enders_;  ///< shared: a download may outlive this
  const std::unique_ptr<env::Workers> drafter_;
  ArchiveReceiver uploads_{env_};
  static constexpr std::size_t kMaxPlannedRollbacks = 1024;
  const std::unique_ptr<env::Workers> planners_ = env_.make_workers(kMaxPlannedRollbacks);
  Index replayed_until_ = ~Index{0};  ///< entries up to here were in the log before this start
  std::uint64_t epoch_ = 1;           ///< changes when the state is replaced
  const Duration started_ = env_.clock().monotonic();
  std::size_t reported_fields_ = 0;  ///< of StateMachine::unknown_fields()
  std::uint64_t refused_for_memory_ = 0;
  Status unreadable_;  ///< why nothing more of the log is applied here
  const std::unique_ptr<env::Timer> stepping_down_;
  Contact contact_ = Contact::kCurrent;
  Duration waits_ended_at_{};  ///< by check_contact()
  const std::unique_ptr<env::Timer> contact_check_ = env_.make_timer();
  std::unique_ptr<Autopilot> autopilot_;     ///< null: it is alone
  std::unique_ptr<Leader> leader_;           ///< null: it does not lead
  std::unique_ptr<ReadRounds> read_rounds_;  ///< null: it is alone
  LeaderRoute route_;
  const std::unique_ptr<ReplicatedLog>
      log_;  ///< it answers those who wait for it when it goes, which is first
  base::Lifetime lifetime_;
};

template <class T>
Async<T> Server::after_barrier(UniqueFunction<Async<T>()> next) {
  return Async<T>::pending([this, next = std::move(next)](typename Async<T>::Callback done) mutable {
    if (!leader_) return next().then(std::move(done));
    log_->read_barrier().then(
        [this, next = std::move(next), done = std::move(done)](const Result<Unit>& passed) mutable {
          if (!passed.ok() && !deposed(passed.status())) return done(passed.status());
          next().then(std::move(done));
        });
  });
}

}  // namespace discovery::server
