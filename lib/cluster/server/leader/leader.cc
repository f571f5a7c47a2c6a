#include "lib/cluster/server/leader/leader.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/cluster/server/log/raft_log.h"
#include "lib/cluster/server/replication/replicas.h"
#include "lib/cluster/state/protection.h"
#include "lib/cluster/state/sessions.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/go_time.h"
#include "lib/foundation/base/snapshot_tar.h"
#include "lib/model/config/config_entry.h"

namespace discovery::server {

Leader::Leader(env::Env& env, const state::Store& state, Options options, Propose propose)
    : env_(env),
      state_(state),
      options_(std::move(options)),
      propose_(std::move(propose)),
      timers_(env, [this](const model::SessionKey& key) { expire(key); }),
      registering_(env.make_timer()),
      releasing_(env.make_timer()),
      reaping_(env.make_timer()),
      authority_(env, state,
                 {.datacenter = options_.self.datacenter,
                  .cluster_id = options_.ca_cluster_id,
                  .config = options_.ca_config,
                  // Consul's servers, which may be among the others, know no such thing.
                  .as_of = options_.cluster ? 0 : std::max<Index>(options_.began_after, 1),
                  .primary = options_.primary ? options_.primary->primary : "",
                  .provider = options_.ca_provider,
                  .enabled = options_.connect_enabled,
                  .proxies = options_.proxies,
                  .sign_in_primary = std::bind_front(&Leader::sign_in_primary, this)},
                 [this](model::AuthorityChange change) {
                   return this->propose(model::AuthorityCommand{
                       std::make_shared<const model::AuthorityChange>(std::move(change))});
                 }),
      state_limit_(
          env, state, [log = options_.raft_log] { return log != nullptr ? log->node().replay_bytes() : 0; },
          base::SnapshotTar::kMaxState),
      upkeep_(env, state, options_.self.datacenter, options_.acl, options_.autopilot,
              [this](model::Command command) { return this->propose(std::move(command)); }) {
  if (options_.primary) start_replication();
  if (!options_.primary && options_.wan)
    pruner_.emplace(env_, state_, options_.wan, std::bind_front(&Leader::propose, this));
  if (options_.peering) peerings_ = std::make_unique<peering::Manager>(*options_.peering);
  if (options_.cluster) {
    coordinates_.emplace(env_, options_.cluster->log);
    membership_.emplace(env_, state_, *options_.cluster, options_.self.datacenter, options_.self.node,
                        [this](model::Command command) { return this->propose(std::move(command)); });
  }
}

void Leader::start_replication() {
  const auto start = [this](std::unique_ptr<Replica> replica, std::vector<Replication::Table> tables) {
    return &replications_.emplace_back(env_, state_, *options_.primary,
                                       std::bind_front(&Leader::propose, this), std::move(replica),
                                       std::move(tables));
  };
  if (options_.acl.enabled) {
    std::vector<Replication::Table> tables{{"acl-tokens"}, {"acl-roles"}, {"acl-policies"}};
    if (!options_.acl.token_replication) tables.erase(tables.begin());
    acl_replication_ = start(make_acl_replica(options_.acl.token_replication), std::move(tables));
  }
  start(make_config_replica(options_.data_dir), {{.name = "config-entries"}});
  federation_replication_ =
      start(make_federation_replica(options_.self.datacenter), {{.name = "federation-state"}});
  if (options_.connect_enabled) ca_replication_ = start(make_ca_replica(authority_), {{.name = "ca-roots"}});
}

model::ReplicationStatus Leader::replication() const {
  if (acl_replication_ == nullptr) return {};
  const Replication::Progress& progress = acl_replication_->progress();
  model::ReplicationStatus status{true, true, options_.primary->primary,
                                  options_.acl.token_replication ? "tokens" : "policies"};
  auto table = progress.tables.begin();
  if (options_.acl.token_replication) status.token_index = (table++)->replicated;
  status.role_index = (table++)->replicated;
  status.policy_index = table->replicated;
  if (progress.last_success != Duration::zero())
    status.last_success = base::format_timestamp(progress.last_success);
  if (progress.last_error != Duration::zero())
    status.last_error = base::format_timestamp(progress.last_error);
  status.last_error_message = progress.last_error_message;
  return status;
}

Status Leader::ca_health() const {
  if (ca_replication_ == nullptr || !ca_replication_->progress().failing) return authority_.health();
  return {Code::kUnavailable, "cannot follow the CA of " + options_.primary->primary + ": " +
                                  ca_replication_->progress().last_error_message};
}

model::Protections Leader::active_protections() const { return state::active_protections(state_.snapshot()); }

std::uint64_t Leader::history_bytes() const {
  std::uint64_t bytes = 0;
  state_.snapshot().table<state::HistoryPolicyTable>().scan(
      "", [&](const state::HistoryPolicyTable::Leaf& leaf) { bytes += leaf.value().bytes; });
  return bytes;
}

void Leader::begin() {
  upkeep_.begin();
  write_first_entries();
  register_self();
  if (membership_) membership_->begin();
  const state::Snapshot snapshot = state_.snapshot();
  snapshot.table<state::SessionTable>().scan(
      "", [&](const state::SessionTable::Leaf& leaf) { timers_.add(*leaf.value()); });
  snapshot.table<state::TombstoneTable>().scan("", [&](const state::TombstoneTable::Leaf& leaf) {
    reap_later(leaf.value());
    return false;
  });
  let_go();
  key_timers_.begin();
}

void Leader::on_commit(Index index, const state::Touched& touched, const state::Aftermath& aftermath) {
  upkeep_.on_commit(touched);
  clock_.on_commit(touched);
  protections_.on_commit(touched);
  key_timers_.on_commit(index, aftermath);
  for (const state::Aftermath::Eviction& eviction : aftermath.evictions) evictions_.report(index, eviction);
  if (peerings_) peerings_->on_commit(touched);
  if (options_.primary) {
    for (const state::Subject& subject : touched) {
      if (subject.topic == state::Topic::kFederation) federation_replication_->wake();
      if (subject.topic == state::Topic::kAuthority && ca_replication_ != nullptr) ca_replication_->wake();
    }
  }
  for (const model::SessionPtr& session : aftermath.made) timers_.add(*session);
  for (const model::SessionPtr& session : aftermath.ended) timers_.remove(*session);
  if (!aftermath.ended.empty()) session_task_.report({});
  if (aftermath.buried) reap_later(index);
  if (aftermath.keys_left && !std::exchange(letting_go_, true))
    releasing_->start(Duration::zero(), [this] { let_go(); });
}

Async<model::Outcome> Leader::propose(model::Command command) {
  return guarded(propose_(std::move(command)));
}

Async<std::string> Leader::sign_in_primary(std::string request) {
  auto change = std::make_shared<model::AuthorityChange>();
  change->verb = model::AuthorityVerb::kSignIntermediate;
  change->request = std::move(request);
  const Replication::Source& source = *options_.primary;
  Call call{.token = source.options.replication_token, .datacenter = source.primary};
  return base::and_then<std::string>(
      guarded(source.everywhere.apply(model::AuthorityCommand{std::move(change)}, std::move(call))),
      [](const model::Outcome& outcome) { return std::get<model::Names>(outcome.details->value()).at(0); });
}

/// Its result is dropped if it comes after this has gone.
Async<model::Outcome> Leader::guarded(Async<model::Outcome> operation) {
  auto proposal = std::make_unique<Async<model::Outcome>>(std::move(operation));
  if (proposal->ready()) return std::move(*proposal);
  return Async<model::Outcome>::pending(
      [alive = lifetime_.token(), proposal = std::move(proposal)](auto done) mutable {
        proposal->then([alive, done = std::move(done)](Result<model::Outcome> outcome) mutable {
          if (!alive.expired()) done(std::move(outcome));
        });
      });
}

void Leader::register_self() {
  if (options_.raft_log != nullptr && options_.raft_log->node().replacing())  // it refuses writes meanwhile
    return registering_->start(kRetry, [this] { register_self(); });
  // A restored node may hold this name. With gossip, Membership replaces it.
  std::optional<model::Command> failure =
      membership_ ? std::nullopt
                  : fail_replaced_node(state_.snapshot(), options_.self.node, options_.self.id,
                                       options_.self.datacenter);
  if (failure)
    propose(*std::move(failure)).then([](const Result<model::Outcome>&) {});  // the next one reports
  propose(options_.self).then([this](const Result<model::Outcome>& outcome) {
    registration_task_.report(outcome.status());
    if (outcome.ok()) return;
    env_.log().write(Level::kWarn, "leader",
                     "failed to register this server in the catalog: " + outcome.status().to_string());
    registering_->start(kRetry, [this] { register_self(); });
  });
}

/// Those that there are already stay as they are.
void Leader::write_first_entries() {
  if (options_.primary && !options_.config_entries.empty())
    return env_.log().write(
        Level::kWarn, "leader",
        "config_entries.bootstrap is not applied: entries are replicated from " + options_.primary->primary);
  const state::Snapshot snapshot = state_.snapshot();
  for (const model::ConfigEntryPtr& entry : options_.config_entries) {
    if (state::find_config_entry(snapshot, entry->kind->name, entry->name)) continue;
    propose(model::ConfigEntryCommand{model::ConfigVerb::kSetIfIndex, entry})
        .then([this, entry](const Result<model::Outcome>& outcome) {
          if (outcome.ok()) return;
          env_.log().write(
              Level::kError, "leader",
              "the config entry " + std::string(entry->kind->name) + "/" + entry->name +
                  " of config_entries.bootstrap was not written: " + outcome.status().to_string());
        });
  }
}

void Leader::reap_later(Index index) {
  if (std::exchange(buried_at_, index) != 0) return;
  reaping_->start(kKeepTombstones, [this] {
    const Index up_to = std::exchange(buried_at_, 0);
    propose(model::ReapTombstonesCommand{up_to}).then([this, up_to](const Result<model::Outcome>& outcome) {
      tombstone_task_.report(outcome.status());
      if (!outcome.ok()) reap_later(up_to);
    });
  });
}

/// A session was not renewed. If this fails, its timer comes again.
void Leader::expire(const model::SessionKey& key) {
  const model::SessionPtr session = state::find_session(state_.snapshot(), key);
  if (!session) return;
  model::SessionCommand command;
  command.verb = model::SessionVerb::kDestroy;
  command.session.id = session->id;
  propose(std::move(command)).then([this](const Result<model::Outcome>& outcome) {
    session_task_.report(outcome.status());
  });
}

/// Sessions that have ended with more keys than one command lets go of: a part of them a turn.
void Leader::let_go() {
  model::SessionCommand rest;
  rest.verb = model::SessionVerb::kDestroy;
  state_.snapshot().table<state::EndedSessionTable>().scan("",
                                                           [&](const state::EndedSessionTable::Leaf& leaf) {
                                                             rest.session.id = leaf.value()->id;
                                                             return false;
                                                           });
  letting_go_ = !rest.session.id.empty();
  if (!letting_go_) return;
  propose(std::move(rest)).then([this](const Result<model::Outcome>& outcome) {
    session_task_.report(outcome.status());
    releasing_->start(outcome.ok() ? Duration::zero() : kRetry, [this] { let_go(); });
  });
}

}  // namespace discovery::server
