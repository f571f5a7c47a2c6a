#include "lib/cluster/server/server.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <new>
#include <optional>
#include <utility>
#include <variant>

#include "lib/cluster/server/leader/decisions.h"
#include "lib/cluster/server/requests/read_rounds.h"
#include "lib/cluster/state/acl.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/cluster/state/sessions.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/can_allocate.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/tree.h"
#include "lib/foundation/env/env.h"
#include "lib/model/acl/acl.h"
#include "lib/model/catalog/agentless.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/command_rules.h"
#include "lib/model/log/author.h"

namespace discovery::server {
namespace {

/// What is in the log must be applied: whether that can be is asked before, where it may take much.
constexpr std::size_t kLargeEntry = std::size_t{256} << 10;
/// Coordinates with longer names are not batched: the size of an entry is checked here, and that of a batch
/// is not.
constexpr std::size_t kMostBatched = 1024;

bool has_memory_for(const model::Command& command, std::size_t entry_size) {
  // As records of the state, and while it is read. A transaction is decoded without a tree.
  const std::size_t factor = std::holds_alternative<model::TxnCommand>(command) ? 6 : 16;
  return base::can_allocate(factor * entry_size);
}

/// How many snapshots are made or read at a time.
constexpr std::size_t kMaxArchives = 4;
constexpr std::size_t kMaxArchiveReaders = 64;

/// The server itself in the catalog.
model::RegisterCommand own_entry(const ServerOptions& options) {
  model::RegisterCommand self;
  self.datacenter = options.datacenter;
  self.id = options.node.id;
  self.node = options.node.name;
  self.address = options.node.address;
  self.tagged_addresses = options.node.tagged_addresses;
  self.node_meta = options.node.meta;
  model::ServiceInstance& service = self.service.emplace();
  service.id = model::kConsulService;
  service.name = model::kConsulService;
  service.port = options.rpc_port;
  service.meta = options.service_meta;
  model::HealthCheck& alive = self.check.emplace();
  alive.node = options.node.name;
  alive.check_id = model::kSerfHealth;
  alive.name = "Serf Health Status";
  alive.status = model::kPassing;
  alive.output = "Agent alive and reachable";
  return self;
}

Async<model::Outcome> hold_during(Async<model::Outcome> write, ServerChecks::Reservation held) {
  return Async<model::Outcome>::pending(
      [write = std::move(write), held = std::move(held)](auto done) mutable {
        std::move(write).then(
            [held = std::move(held), done = std::move(done)](Result<model::Outcome> outcome) mutable {
              held.reset();
              done(std::move(outcome));
            });
      });
}

/// A server that leads is well, and the first time that it does nobody else notes since when.
void note_own_health(const ServerOptions& options, Chronicle& chronicle, Chronicle::Time now) {
  const model::RegisterCommand self = own_entry(options);
  if (chronicle.changed_at(self.node, model::kSerfHealth)) return;
  state::Aftermath began;
  began.moved.push_back({nullptr, std::make_shared<const model::HealthCheck>(*self.check)});
  chronicle.note(began, now);
}

/// Each server would stop at an entry that it cannot read, and at each start again. So it is read here first,
/// unless it is of the kinds that come by the thousand, for which fuzz targets hold the same.
Status check_readable(const model::Command& command, std::string_view entry) {
  if (std::holds_alternative<model::KvOperation>(command) ||
      std::holds_alternative<model::TxnCommand>(command) ||
      std::holds_alternative<model::RegisterCommand>(command))
    return {};
  const Status status = model::decode_command(entry).status();
  if (status.code() != Code::kDataLoss) return {};
  return invalid_argument("this change is refused because it could not be decoded from the log: " +
                          status.message());
}

/// Which operations want a lock that is delayed.
void note_delayed(const model::TxnCommand& txn, const LockDelays& delays,
                  std::vector<model::TxnError>& errors) {
  for (std::size_t at = 0; at < txn.operations.size(); ++at) {
    if (!model::is_lock(txn.operations[at])) continue;
    const std::string& key = std::get<model::KvOperation>(txn.operations[at]).key;
    if (delays.holds(key))
      errors.push_back({at, "failed to lock key " + base::go_quote(key) + " due to lock delay"});
  }
  std::stable_sort(errors.begin(), errors.end(),
                   [](const auto& a, const auto& b) { return a.operation < b.operation; });
}

/// REQUIRES: the operation is valid.
void estimate_expiry(model::KvOperation& write, env::Env& env) {
  if (!write.expiry.is_set()) return;
  write.expiry.at = std::chrono::floor<std::chrono::milliseconds>(env.clock().wall().time_since_epoch() +
                                                                  write.expiry.after);
}

/// Fills in what a transaction leaves open. What is wrong with it is an outcome too; the log never sees it.
std::optional<model::Outcome> complete(model::TxnCommand& txn, const std::string& datacenter,
                                       const LockDelays& delays, env::Env& env) {
  txn.rollback.reset();  // not for callers
  for (model::TxnOperation& operation : txn.operations) {
    auto* node = std::get_if<model::NodeOperation>(&operation);
    if (node != nullptr && node->node.datacenter.empty()) node->node.datacenter = datacenter;
  }
  model::TxnResults results;
  results.errors = model::complete(txn.operations);
  note_delayed(txn, delays, results.errors);
  if (results.errors.empty()) {
    for (model::TxnOperation& operation : txn.operations) {
      if (auto* kv = std::get_if<model::KvOperation>(&operation)) estimate_expiry(*kv, env);
    }
    return std::nullopt;
  }
  return model::Outcome{.result = false,
                        .details = std::make_shared<const model::SharedAnswer>(std::move(results))};
}

/// Checks belong to the service that comes with them, or to one that the node has.
Status check_services_of_checks(const model::RegisterCommand& command, const state::Snapshot& snapshot) {
  for (const model::HealthCheck& check : command.checks) {
    const model::Text& id = check.service_id;
    if (id.empty() || (command.service && command.service->id == id)) continue;
    if (snapshot.table<state::ServiceTable>().find(state::table_key({command.node, id})) != nullptr) continue;
    return invalid_argument("Unknown service ID '" + id + "' for check ID '" + check.check_id + "'");
  }
  return {};
}

}  // namespace

Server::Server(env::Env& env, ServerOptions options, std::unique_ptr<ReplicatedLog> log)
    : env_(env),
      options_(std::move(options)),
      machine_([this](Index index, const state::Touched& touched,
                      const state::Aftermath& aftermath) { on_commit(index, touched, aftermath); },
               options_.neighbours == nullptr),
      engine_(env, machine_.store(), options_.query_limits),
      access_(env, machine_.store(), *this, options_.acl, options_.datacenter, options_.node.name.str()),
      logins_(
          env, machine_.store(), options_.datacenter,
          [this](model::Command command) { return apply_here(std::move(command), {}); }, options_.proxies),
      delays_(env, machine_.store(),
              [this](const model::Command& command) -> Async<model::Outcome> {
                if (!leader_) return model::no_leader();
                return append(command, {});
              }),
      tidying_(env.make_timer()),
      archivist_(env.make_background_workers(kMaxArchives)),
      archive_readers_(env.make_waiting_workers(kMaxArchiveReaders)),
      archive_enders_(env.make_background_workers(kMaxArchiveReaders)),
      drafter_(env.make_waiting_workers(1)),
      stepping_down_(env.make_timer()),
      route_(env, *this, options_.dial, options_.hold_timeout),
      log_(std::move(log)) {
  published_.caught_up = options_.raft_log == nullptr;
  engine_.set_owner(engine_owner());
}

Server::~Server() {
  stopping_ = true;
  read_rounds_.reset();
}

Status Server::start() {
  if (!options_.acl.primary.empty() && !options_.wan)
    return invalid_argument("primary_datacenter: a server without a data_dir cannot replicate ACLs from " +
                            options_.acl.primary + "; set data_dir");
  if (!options_.primary.empty() && !options_.wan)
    env_.log().write(
        Level::kWarn, "server",
        "primary_datacenter: a server without a data_dir replicates nothing from " + options_.primary);
  if (options_.raft_log != nullptr && options_.neighbours != nullptr) {
    access_.set_age_source([this] {
      if (stopping_) return Duration::max();  // the log is destroyed before pending lookups end
      if (leader_ || may_answer(Consistency::kStale)) return log_->last_contact();
      // The age of what was loaded from disk is unknown. A new cluster has only its first configuration.
      return options_.raft_log->node().core().last().index > 1 ? Duration::max() : Duration::zero();
    });
    autopilot_ = std::make_unique<Autopilot>(env_, machine_.store(), *options_.raft_log, *options_.neighbours,
                                             options_.datacenter);
  }
  Status status = log_->start(*this);
  if (status.ok())
    replayed_until_ =
        options_.raft_log != nullptr ? options_.raft_log->node().core().last().index : log_->last_index();
  if (status.ok() && autopilot_) {
    autopilot_->start();
    read_rounds_ = std::make_unique<ReadRounds>(env_, *options_.raft_log, *autopilot_);
    check_contact();
  }
  return status;
}

/// Of another server: one that is about to lead itself is nobody's leader yet.
std::string Server::leader_address() const {
  std::string address = log_->leader_address();
  return address == options_.rpc_address ? std::string() : address;
}

void Server::changed() {
  if (autopilot_) autopilot_->on_raft_change();
  route_.lead_to(leader_ != nullptr, leader_address());
}

void Server::set_lease(Duration until) {
  published_.lease_until = leader_ && unreadable_.ok() ? until : Duration::zero();
  if (options_.raft_log == nullptr) return;
  const raft::Node& node = options_.raft_log->node();
  route_.explain(node.obstacle());
  const bool follows =
      node.core().role() == raft::Role::kFollower && node.broken().ok() && node.leader() != nullptr;
  if (follows) {
    const Duration now = env_.clock().monotonic();
    published_.contact_at = now - log_->last_contact();
  }
  // The leader may have truncated the end of the log, or discarded a staged snapshot.
  replayed_until_ = std::min(replayed_until_, node.core().last().index);
  const bool replayed = node.applied() >= std::max<Index>(replayed_until_, 1) && !node.core().recovering() &&
                        node.core().current_at() > raft::Time{};
  if (leader_ || (follows && replayed)) published_.caught_up = true;
  published_.follows = follows && published_.caught_up && contact_ == Contact::kCurrent;
}

bool Server::stages_snapshots(const std::string& id) const {
  constexpr unsigned kStagingLevel = 4;
  return !autopilot_ || autopilot_->feature_level_of(id) >= kStagingLevel;
}

void Server::lead(bool leads) {
  published_.lease_until = Duration::zero();
  if (leads != (leader_ != nullptr))
    env_.log().write(Level::kInfo, "agent.server",
                     leads ? "cluster leadership acquired" : "cluster leadership lost");
  if (leader_)
    leader_->authority().set_end_cause(leads ? "a snapshot was restored before the CA finished the request"
                                             : "leadership lost before the CA finished the request");
  leader_.reset();
  delays_.lead(leads && unreadable_.ok());
  if (checks_ != nullptr) checks_->lead(leads && unreadable_.ok());
  if (!leads || !unreadable_.ok()) {
    contact_check_->start(Duration::zero(), [this] {
      engine_.reroute_unserved();
      check_contact();
    });
    return changed();
  }
  contact_ = Contact::kCurrent;
  access_.on_caught_up();
  std::optional<Membership::Parts> cluster;
  if (autopilot_) cluster.emplace(Membership::Parts{*options_.raft_log, *options_.neighbours, *autopilot_});
  std::optional<Replication::Source> primary;
  if (is_secondary())
    primary.emplace(Replication::Source{options_.wan(), options_.primary, access_.options()});
  const auto supports_expiry = [this] {
    return check_feature_level(
        model::KvOperation{.key = {}, .value = {}, .expiry = {model::kMinExpireAfter}});
  };
  leader_ = std::make_unique<Leader>(
      env_, machine_.store(),
      Leader::Options{options_.config_entries, own_entry(options_), options_.ca_cluster_id,
                      options_.ca_config, options_.acl, log_->last_index(), cluster, options_.autopilot,
                      primary, options_.connect_enabled, options_.data_dir, peering_context(), options_.wan,
                      options_.metrics, options_.ca_provider, options_.proxies, options_.raft_log,
                      supports_expiry},
      [this](model::Command command) { return apply_here(std::move(command), {}); });
  check_contact();
  leader_->begin();
  if (options_.raft_log == nullptr) set_lease(Duration::max());
  note_own_health(options_, *chronicle_, env_.clock().wall());
  changed();
}

/// Why this leader takes no writes for a while, if it does not.
Status Server::defers_writes() const {
  if (options_.raft_log == nullptr) return {};
  const raft::Node& node = options_.raft_log->node();
  if (leader_ && node.replacing()) return raft::restore_in_progress();
  if (leader_ && !write_hold_.expired())
    return {Code::kUnavailable, "a rollback waits for earlier writes to commit; nothing was changed"};
  return node.core().transferring() ? model::no_leader() : Status();
}

bool Server::is_local(const std::string& datacenter) const {
  return datacenter.empty() || datacenter == options_.datacenter;
}

Async<model::Outcome> Server::apply(model::Command command, Call call) {
  if (env_.on_loop()) return apply_for_caller(std::move(command), call);
  return env::on_loop<model::Outcome>(
      env_, lifetime_.token(), stopped(),
      [this, command = std::move(command), call = std::move(call)](auto done) mutable {
        apply_for_caller(std::move(command), call).then(std::move(done));
      });
}

Async<model::Outcome> Server::apply_here(model::Command&& command, const Call& call, std::string_view author,
                                         bool flushed) {
  if (stopping_) return stopped();
  if (!is_local(call.datacenter) || !is_local(datacenter_of(command))) return model::no_path();
  if (!leader_) {
    return route_.ask<model::Outcome>(
        [command = std::move(command), call](model::Backend& leader) { return leader.apply(command, call); },
        call.stop);
  }
  if (const auto* authority = std::get_if<model::AuthorityCommand>(&command);
      authority != nullptr && !model::is_logged(authority->change->verb)) {
    if (!options_.connect_enabled) return no_mesh();
    if (Status status = check_feature_level(command); !status.ok()) return status;
    return leader_->authority().carry_out(*authority->change);
  }
  if (const auto* peering = std::get_if<model::PeeringCommand>(&command)) {
    if (!options_.peering_enabled) return no_peering();
    if (peering->change->is_request()) return leader_->peerings()->carry_out(*peering->change);
  }
  if (Status status = prepare(command); !status.ok()) return status;
  if (const auto* agentless = std::get_if<model::AgentlessCommand>(&command)) {
    if (checks_ != nullptr) return checks_->carry_out(*agentless->change, call);
    return Status(Code::kFailedPrecondition,
                  "agentless.enabled is not set on the leader, " + options_.node.name);
  }
  if (const auto* rollback = std::get_if<model::RollbackCommand>(&command))
    return roll_back(*rollback, call, author);
  if (const auto* history = std::get_if<model::HistoryCommand>(&command);
      history != nullptr && history->verb >= model::HistoryVerb::kPurgeKey)
    return purge_history(*history, call);
  Decision early = decide(command);
  if (!early.ok()) return early.status();
  if (*early) return **std::move(early);
  auto reservation = checks_ != nullptr ? checks_->admit(command) : ServerChecks::Reservation();
  if (!reservation.ok()) return reservation.status();
  Async<model::Outcome> write = model::may_acquire_lock(command)
                                    ? acquire(std::move(command), call, author, flushed)
                                    : append_as(author, command, call);
  if (*reservation) return hold_during(std::move(write), *std::move(reservation));
  return write;
}

Async<model::Outcome> Server::propose(const model::Command& command, const Call& call) {
  if (!leader_) return model::no_leader();
  return append(command, call);
}

Async<model::Outcome> Server::append_as(std::string_view author, const model::Command& command,
                                        const Call& call) {
  if (author.empty() || !records_author(command)) return append(command, call);
  std::string entry = model::encode(command);
  model::add_author(entry, author);
  return append(command, call, std::move(entry));
}

/// REQUIRES: this server leads.
Async<model::Outcome> Server::append(const model::Command& command, const Call& call, std::string entry) {
  if (Status status = check_feature_level(command); !status.ok()) return status;
  if (entry.empty()) entry = model::encode(command);
  // No server could read it, and each would stop there.
  if (entry.size() > codec::kMaxTreeBytes)
    return base::failure(Code::kResourceExhausted, base::Reason::kTooLarge,
                         "the change is too large: " + std::to_string(entry.size()) + " bytes (limit " +
                             std::to_string(codec::kMaxTreeBytes) + ")");
  if (entry.size() >= kLargeEntry && !has_memory_for(command, entry.size())) {
    ++refused_for_memory_;
    return Status(Code::kResourceExhausted, "not enough memory for such a large change");
  }
  if (Status status = check_readable(command, entry); !status.ok()) return status;
  if (Status status = leader_->state_limit().admit(command, entry.size()); !status.ok()) return status;
  leader_->clock().stamp(command);
  const Duration began = env_.clock().monotonic();
  Async<model::Outcome> proposal = log_->propose(std::move(entry), call.timeout);
  return metrics_.time_write(command, began, std::move(proposal));
}

/// Checks a command, and decides what depends on chance or configuration.
Status Server::prepare(model::Command& command) {
  if (Status status = model::validate_command(command); !status.ok()) return status;
  if (auto* entity = std::get_if<model::RegisterCommand>(&command)) {
    entity->datacenter = options_.datacenter;
    if (Status status = check_services_of_checks(*entity, machine_.store().snapshot()); !status.ok())
      return status;
  }
  auto* session = std::get_if<model::SessionCommand>(&command);
  if (session == nullptr) return {};
  if (Status status = model::validate(*session, options_.session_ttl_min); !status.ok()) return status;
  if (session->verb == model::SessionVerb::kCreate) session->session.id = new_session_id();
  return {};
}

/// What is known before it comes to the log: what loses, what changes nothing, and what waits for its like.
Decision Server::decide(model::Command& command) {
  if (auto* kv = std::get_if<model::KvOperation>(&command)) {  // most writes: no snapshot for them
    estimate_expiry(*kv, env_);
    const bool delayed = kv->verb == model::Verb::kLock && delays_.holds(kv->key);
    return delayed ? std::optional(model::Outcome{.result = false}) : std::nullopt;
  }
  if (auto* txn = std::get_if<model::TxnCommand>(&command))
    return complete(*txn, options_.datacenter, delays_, env_);
  if (auto* places = std::get_if<model::UpdateCoordinatesCommand>(&command);
      places && leader_->coordinates() && model::encode(command).size() <= kMostBatched) {
    for (model::NodeCoordinate& update : places->updates) leader_->coordinates()->add(std::move(update));
    return std::optional(model::Outcome());
  }
  const state::Snapshot state = machine_.store().snapshot();
  const Deciding known{state, env_.clock().wall(), env_.random()};
  if (auto* entry = std::get_if<model::ConfigEntryCommand>(&command)) return complete(*entry, known);
  if (auto* intention = std::get_if<model::IntentionCommand>(&command)) return complete(*intention, known);
  if (auto* addresses = std::get_if<model::VirtualAddressCommand>(&command))
    return complete(*addresses, known);
  if (auto* query = std::get_if<model::PreparedQueryCommand>(&command)) return complete(*query, known);
  if (auto* acl = std::get_if<model::AclCommand>(&command)) return complete(*acl, known);
  return std::optional<model::Outcome>();
}

/// A member that is not known to have a feature level, or null.
const model::ClusterServer* Server::server_below(unsigned level) {
  if (level == 0 || !autopilot_) return nullptr;
  for (const model::ClusterServer& server : autopilot_->cluster().servers) {
    if (server.log.feature_level < level) return &server;
  }
  return nullptr;
}

/// An earlier release would store the configuration, but could sign nothing once it leads.
Status Server::check_vault_support() {
  if (!autopilot_) return {};
  for (const model::ClusterServer& server : autopilot_->cluster().servers) {
    if (autopilot_->supports(server.id, {.vault_ca = true})) continue;
    return invalid_argument("the Vault CA provider needs Consul or feature level " +
                            std::to_string(kVaultLevel) + ", which the server at " + server.address +
                            " has not reported: upgrade, start or remove that server first");
  }
  return {};
}

Status Server::check_feature_level(const model::Command& command) {
  if (const auto* ca = std::get_if<model::AuthorityCommand>(&command)) {
    const std::optional<model::CaConfig>& config = ca->change->config;
    if (!config || config->provider != model::kVaultProvider) return {};
    const model::AuthorityPtr stored = authority();
    return stored && stored->config.provider == model::kVaultProvider ? Status() : check_vault_support();
  }
  const model::ClusterServer* const old = server_below(model::feature_of(command).level);
  return old == nullptr ? Status() : model::feature_level_missing(command, old->address);
}

model::Text Server::new_session_id() {
  while (true) {
    std::string id = env::random_uuid(env_.random());
    const auto key = model::SessionKey::parse(id);
    if (key && !state::find_session(machine_.store().snapshot(), *key)) return id;
  }
}

Async<model::SessionPtr> Server::renew_session(std::string id, Call call) {
  if (env_.on_loop()) return renew_here(id, call);
  return env::on_loop<model::SessionPtr>(env_, lifetime_.token(), stopped(),
                                         [this, id = std::move(id), call = std::move(call)](auto done) {
                                           renew_here(id, call).then(std::move(done));
                                         });
}

Async<model::SessionPtr> Server::renew_here(const std::string& id, const Call& call, bool confirmed) {
  if (stopping_) return stopped();
  if (!is_local(call.datacenter)) return model::no_path();
  if (!leader_) {
    return route_.ask<model::SessionPtr>(
        [id, call](model::Backend& leader) { return leader.renew_session(id, call); }, call.stop);
  }
  // A successor may have ended the session.
  if (!confirmed && !may_answer(Consistency::kDefault))
    return after_barrier<model::SessionPtr>([this, id, call] { return renew_here(id, call, true); });
  const auto key = model::SessionKey::parse(id);
  model::SessionPtr session = key ? state::find_session(machine_.store().snapshot(), *key) : nullptr;
  // Where this is said before the token is looked at, one that is unknown tells which sessions there are.
  if (!session && !options_.acl.conceal) return model::session_not_found(id);
  return base::and_then_at_once<model::SessionPtr>(
      identify(call.token),
      [this, id, key,
       session = std::move(session)](const acl::IdentityPtr& who) -> Result<model::SessionPtr> {
        if (!session) return model::session_not_found(id);
        if (Status status = who ? access_.permit(*who, *session, id) : Status(); !status.ok()) return status;
        if (!leader_) return model::no_leader();
        if (!leader_->renew(*key)) return model::session_not_found(session->id.str());
        return session;
      });
}

}  // namespace discovery::server
