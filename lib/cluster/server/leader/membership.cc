#include "lib/cluster/server/leader/membership.h"

#include <algorithm>
#include <utility>

#include "lib/cluster/gossip/cluster_choice.h"
#include "lib/cluster/gossip/consul_pool.h"
#include "lib/cluster/state/cluster.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/agentless.h"

namespace discovery::server {
namespace {

using gossip::Member;

}  // namespace

// --- membership --------------------------------------------------------------------------------------------

namespace {

/// What is looked at in one turn of the loop, and what is written at a time.
constexpr std::size_t kMembersPerTurn = 100;

model::HealthCheck serf_check(std::string_view node, bool alive) {
  model::HealthCheck check;
  check.node = node;
  check.check_id = model::kSerfHealth;
  check.name = "Serf Health Status";
  check.status = alive ? model::kPassing : model::kCritical;
  check.output = alive ? "Agent alive and reachable" : "Agent not live or unreachable";
  return check;
}

/// The service that stands for a server in the catalog.
model::ServiceInstance consul_service(const gossip::PoolAgent& server, const Member& member) {
  const auto flag = [](bool value) { return value ? "true" : "false"; };
  model::ServiceInstance service;
  service.id = model::kConsulService;
  service.name = model::kConsulService;
  service.port = server.port;
  service.meta = {{"non_voter", flag(!server.voter)},
                  {"raft_version", std::to_string(server.raft_version)},
                  {"read_replica", flag(!server.voter)},
                  {"serf_protocol_current", std::to_string(member.versions[2])},
                  {"serf_protocol_max", std::to_string(member.versions[1])},
                  {"serf_protocol_min", std::to_string(member.versions[0])},
                  {"version", server.build.substr(0, server.build.find(':'))}};
  if (server.grpc_port > 0) service.meta.set("grpc_port", std::to_string(server.grpc_port));
  if (server.grpc_tls_port > 0) service.meta.set("grpc_tls_port", std::to_string(server.grpc_tls_port));
  return service;
}

/// What is in the catalog of an agent.
struct Row {
  Row(const state::Snapshot& state, std::string_view name) {
    if (const auto* leaf = state.table<state::NodeTable>().find(state::lower(name))) node = leaf->value();
    const auto* check = state.table<state::CheckTable>().find(state::table_key({name, model::kSerfHealth}));
    if (check != nullptr) serf = check->value();
    const auto* own =
        state.table<state::ServiceTable>().find(state::table_key({name, model::kConsulService}));
    if (own != nullptr) service = own->value();
  }
  bool has_status(std::string_view status) const { return serf && serf->status == status; }

  model::NodePtr node;
  model::CheckPtr serf;
  model::ServicePtr service;
};

model::Command removal(std::string_view node, const std::string& datacenter) {
  model::DeregisterCommand command;
  command.datacenter = datacenter;
  command.node = node;
  return command;
}

model::Command node_failure(const model::Node& node, std::string_view name, const std::string& datacenter) {
  model::RegisterCommand command;
  command.datacenter = datacenter;
  command.node = name;
  command.id = node.id;
  command.address = node.address;
  command.check = serf_check(name, false);
  command.skip_node_update = true;
  return command;
}

/// Removing a node ends its sessions. The holder of a session with a TTL trusts its locks until that has
/// passed, even if it is cut off, so no automatic removal may end such a session early.
bool has_ttl_session(const state::Snapshot& state, std::string_view node) {
  bool found = false;
  state.table<state::SessionCheckTable>().scan(state::table_key({node, ""}), [&](const auto& leaf) {
    found = model::ttl_of(*leaf.value()) > Duration::zero();
    return !found;
  });
  return found;
}

std::optional<model::Command> settle_forgotten(const state::Snapshot& state, std::string_view name,
                                               const std::string& datacenter) {
  const Row row(state, name);
  if (!row.node || !row.serf) return std::nullopt;         // external nodes have no such check
  if (name == model::kAgentlessNode) return std::nullopt;  // any service could give its check that ID
  if (!has_ttl_session(state, name)) return removal(name, datacenter);
  if (row.has_status(model::kCritical)) return std::nullopt;
  return node_failure(*row.node, name, datacenter);
}

/// Two live members with one address or ID: gossip has yet to notice that one of them has failed.
bool is_disputed(const KnownServer& server, const std::vector<KnownServer>& known) {
  return std::any_of(known.begin(), known.end(), [&](const KnownServer& other) {
    return &other != &server && other.status == Member::Status::kAlive &&
           (other.address == server.address || other.agent.id == server.agent.id);
  });
}

/// A member of the Raft configuration, the leader included, that gossip knows at another address.
std::optional<raft::Change> next_move(const raft::Configuration& cluster,
                                      const std::vector<KnownServer>& known) {
  for (const KnownServer& server : known) {
    const raft::Server* const listed = cluster.find(server.agent.id);
    if (server.status != Member::Status::kAlive || listed == nullptr || listed->address == server.address)
      continue;
    if (is_disputed(server, known)) continue;
    return raft::Change{raft::Change::Kind::kMove, server.agent.id, server.address};
  }
  return std::nullopt;
}

constexpr Duration kRecentContact = std::chrono::seconds(2);

/// Why a server without this cluster's ID must not be added; empty if it can be. Only members get this
/// cluster's entries and hear its leader. The first entry is no more than an attempt to bootstrap.
std::string reason_to_exclude(const Result<model::LogStanding>& standing, bool was_member,
                              unsigned needed_level) {
  if (!standing.ok()) return standing.status().to_string();
  if (standing->feature_level < needed_level) {
    return "it has feature level " + std::to_string(standing->feature_level) +
           ", but the cluster has used level " + std::to_string(needed_level) + ". Upgrade it";
  }
  if (standing->index > 1 && !was_member) {
    return "it has Raft data without this cluster's ID, and is not known as a former member. " +
           std::string(gossip::ClusterChoice::kRemedy);
  }
  return standing->last_contact.value_or(kRecentContact) < kRecentContact ? "it has another leader" : "";
}

/// A server that was added while the first write of a higher level was not yet applied. Its
/// level is recorded first, in case it returns after an upgrade.
std::optional<raft::Change> outdated_non_voter(const raft::Configuration& cluster, const Autopilot& autopilot,
                                               const state::Snapshot& state) {
  for (const raft::Server& server : cluster.servers) {
    const bool has_known_level = autopilot.supports(server.id, {});
    if (!server.votes() && has_known_level &&
        autopilot.feature_level_of(server.id) < state::level_to_join(state) &&
        state::copy_level(state, server.id))
      return raft::Change{raft::Change::Kind::kRemove, server.id, {}};
  }
  return std::nullopt;
}

}  // namespace

std::optional<model::Command> fail_replaced_node(const state::Snapshot& state, std::string_view name,
                                                 std::string_view id, const std::string& datacenter) {
  const Row row(state, name);
  if (!row.serf || row.has_status(model::kCritical) || row.node->id.empty() || id.empty() ||
      base::equal_ignoring_case(row.node->id, id))
    return std::nullopt;
  return node_failure(*row.node, name, datacenter);
}

std::optional<model::Command> settle_member(const state::Snapshot& state, std::string_view name,
                                            const Member* member, const std::string& datacenter) {
  if (member == nullptr) return settle_forgotten(state, name, datacenter);
  const Row row(state, name);
  const base::Labels tags = member->tags();
  const auto tag = [&](std::string_view key) {
    const base::Text* const value = tags.find(key);
    return value == nullptr ? std::string() : value->str();
  };
  if ((tag("role") != "consul" && tag("role") != "node") || tag("dc") != datacenter) return std::nullopt;
  if (member->status == Member::Status::kLeft)
    return row.node ? std::optional(removal(name, datacenter)) : std::nullopt;
  model::RegisterCommand command;
  command.datacenter = datacenter;
  command.node = name;
  command.id = tag("id");
  command.address = gossip::to_endpoint(member->address).address;
  const bool same_address = row.node && row.node->address == command.address;
  if (member->status == Member::Status::kFailed) {
    if (!row.node || (same_address && row.has_status(model::kCritical))) return std::nullopt;
    command.check = serf_check(name, false);
    command.skip_node_update = true;
    return command;
  }
  // Gossip admits one live member per name, so another ID means that the node was replaced.
  if (auto failure = fail_replaced_node(state, name, command.id, datacenter)) return failure;
  const auto server = gossip::read_server(name, tags);
  if (server) command.service = consul_service(*server, *member);
  const bool same_service = !server || (row.service && row.service->meta == command.service->meta);
  if (same_address && same_service && row.has_status(model::kPassing)) return std::nullopt;
  command.check = serf_check(name, true);
  // The agent's own registration may come first in the log, with newer metadata and tagged addresses.
  command.skip_node_update = !row.node || (same_address && row.node->id == command.id);
  if (row.node) {
    command.tagged_addresses = row.node->tagged_addresses;
    command.node_meta = row.node->meta;
    command.locality = row.node->locality;
  } else {
    const std::string build = tag("build");
    command.node_meta = {{"consul-version", build.substr(0, build.find(':'))}};
  }
  return command;
}

std::optional<raft::Change> next_change(const raft::Configuration& cluster,
                                        const std::vector<KnownServer>& known, std::string_view self) {
  using Kind = raft::Change::Kind;
  if (auto move = next_move(cluster, known)) return move;
  const auto bootstraps = std::count_if(known.begin(), known.end(), [](const KnownServer& each) {
    return each.agent.bootstrap && each.status != Member::Status::kLeft;
  });
  for (const KnownServer& server : known) {
    const std::string& id = server.agent.id;
    if (id == self || id.empty()) continue;
    const raft::Server* const there = cluster.find(id);
    if (server.status == Member::Status::kLeft) {
      if (there != nullptr) return raft::Change{Kind::kRemove, id, {}};
      continue;
    }
    if (server.status != Member::Status::kAlive) continue;
    if (there != nullptr || is_disputed(server, known)) continue;
    if (server.agent.bootstrap && bootstraps > 1) continue;  // two clusters do not mix
    const auto same_address = std::find_if(
        cluster.servers.begin(), cluster.servers.end(),
        [&](const raft::Server& each) { return each.address == server.address && each.id != id; });
    // Somebody was there before him, and is no more.
    if (same_address != cluster.servers.end()) {
      if (same_address->id == self || (same_address->votes() && cluster.voters() < 3)) continue;
      return raft::Change{Kind::kRemove, same_address->id, {}};
    }
    return raft::Change{Kind::kAddNonVoter, id, server.address};
  }
  return std::nullopt;
}

Membership::Membership(env::Env& env, const state::Store& state, Parts parts, std::string datacenter,
                       std::string self, Propose propose)
    : env_(env),
      state_(state),
      parts_(parts),
      datacenter_(std::move(datacenter)),
      self_(std::move(self)),
      propose_(std::move(propose)),
      looked_at_servers_(env.clock().monotonic()),
      all_(env.make_timer()),
      timer_(env.make_timer()),
      servers_(env.make_timer()) {
  parts_.autopilot.on_refresh([this] {
    record_servers();
    settle_servers();
  });
}

Membership::~Membership() { parts_.autopilot.on_refresh(nullptr); }

// --- the catalog ------------------------------------------------------------------------------------------

void Membership::begin() {
  parts_.neighbours.announce_leader();
  record_servers();
  look_at_all();
}

void Membership::look_at_all() {
  all_->start(kInterval, [this] {
    knows_all_ = !parts_.neighbours.members().empty();
    look_at_all();
  });
  for (const auto& [name, member] : parts_.neighbours.members()) due_.insert(name.str());
  state_.snapshot().table<state::NodeTable>().scan(
      "", [&](const state::NodeTable::Leaf& leaf) { due_.insert(leaf.value()->name.str()); });
  look_soon({});
  settle_servers();
}

void Membership::on_member(std::string_view name) {
  due_.emplace(name);
  look_soon({});
  settle_servers();
}

void Membership::look_soon(Duration pause) {
  if (pending_ == 0 && !due_.empty()) timer_->start(pause, [this] { look(); });
}

void Membership::look() {
  // The leader's duties restart before a restore has ended, and the log refuses writes until then.
  constexpr Duration kRestorePoll = std::chrono::milliseconds(20);
  if (parts_.log.node().replacing()) return look_soon(kRestorePoll);
  const state::Snapshot state = state_.snapshot();
  const auto& members = parts_.neighbours.members();
  std::vector<std::pair<std::string, model::Command>> commands;
  for (std::size_t looked = 0; looked < kMembersPerTurn && !due_.empty(); ++looked) {
    const std::string name = std::move(due_.extract(due_.begin()).value());
    auto failed = failed_updates_.extract(name);
    const auto member = members.find(name);
    const auto server = member == members.end() ? std::nullopt : gossip::read_server(member->second);
    const bool foreign = server && is_foreign(parts_.neighbours, *server);
    const Member* const known = member == members.end() || foreign ? nullptr : &member->second;
    // Of this server another one says that it has gone, once it has.
    const bool gone = known == nullptr || known->status == Member::Status::kLeft;
    if (gone && base::equal_ignoring_case(name, self_)) continue;
    if (known == nullptr && !foreign && !knows_all_) continue;
    if (auto command = settle_member(state, name, known, datacenter_)) {
      commands.emplace_back(name, *std::move(command));
      failed_updates_.insert(std::move(failed));
    }
  }
  pending_ = commands.size() + 1;
  const auto end_one = [this] {
    if (--pending_ == 0) look_soon({});
  };
  for (auto& [name, command] : commands) {
    const auto* const entry = std::get_if<model::RegisterCommand>(&command);
    const auto member = members.find(name);
    // The node may still have another ID or address afterwards.
    const bool needs_recheck = entry != nullptr && entry->skip_node_update && member != members.end() &&
                               member->second.status == Member::Status::kAlive;
    propose_(std::move(command))
        .then([this, end_one, needs_recheck, name = name](const Result<model::Outcome>& outcome) {
          if (outcome.ok() && needs_recheck) due_.insert(name);
          if (outcome.ok()) {
            failed_updates_.erase(name);
          } else {
            failed_updates_.try_emplace(name, env_, "upkeep", "registering " + name)
                .first->second.report(outcome.status());
            env_.log().write(
                Level::kWarn, "leader",
                "failed to update member " + name + " in the catalog: " + outcome.status().to_string());
            // Comes again with all others, or when something happens to it.
          }
          end_one();
        });
  }
  end_one();
}

// --- the servers ------------------------------------------------------------------------------------------

/// One step at a time: each follows from what is true then.
void Membership::settle_servers() {
  if (changing_) return;
  const raft::Configuration& cluster = parts_.log.node().core().configuration();
  const Duration now = env_.clock().monotonic();
  std::vector<KnownServer> known = known_servers(parts_.neighbours, datacenter_);
  // Without its ID a deferred server is not added, but still claims its address.
  for (KnownServer& server : known) {
    const auto deferred = deferred_.find(server.agent.id);
    if (deferred != deferred_.end() && now < deferred->second.until) server.agent.id.clear();
  }
  const std::string& self = parts_.log.node().core().options().id;
  if (const auto step = next_change(cluster, known, self)) {
    // Every release with cluster IDs has this level, so such a server needs no check of its level.
    static_assert(model::kFeatureLevel == 7, "also check the level of servers that have the cluster's ID");
    const bool has_own_id = std::ranges::any_of(known, [&](const KnownServer& server) {
      return server.agent.id == step->id && !server.agent.cluster.empty() &&
             server.agent.cluster == parts_.neighbours.cluster_id();
    });
    return step->kind == raft::Change::Kind::kAddNonVoter && !has_own_id ? add_unless_foreign(*step)
                                                                         : change(*step);
  }
  if (const auto step = pruned_server(known)) return change(*step);
  if (const auto step = outdated_non_voter(cluster, parts_.autopilot, state_.snapshot()))
    return change(*step);
  if (const auto step = promotion()) return change(*step);
  if (now - looked_at_servers_ < kServerInterval || !parts_.autopilot.config().cleanup_dead_servers) return;
  if (const auto step = clean_up()) return change(*step);
  looked_at_servers_ = now;
  dismiss_removed(known);
}

void Membership::add_unless_foreign(const raft::Change& addition) {
  changing_ = true;
  parts_.neighbours.ask_standing(
      addition.address, lifetime_.guard([this, addition](const Result<model::LogStanding>& standing) {
        const std::string reason =
            reason_to_exclude(standing, parts_.log.node().core().log().was_member(addition.id),
                              state::level_to_join(state_.snapshot()));
        if (reason.empty()) {
          deferred_.erase(addition.id);
          return add_with_level(addition, standing->feature_level);
        }
        Deferred& deferred = deferred_[addition.id];
        deferred.until = env_.clock().monotonic() + kRecentContact;
        if (std::exchange(deferred.reason, reason) != reason) {
          env_.log().write(Level::kWarn, "leader",
                           "not adding server " + addition.id + " " + addition.address + ": " + reason);
        }
        changing_ = false;
        servers_->start({}, [this] { settle_servers(); });
      }));
}

/// An older server is recorded before it gets any data, because it may be upgraded before the next poll.
void Membership::add_with_level(const raft::Change& addition, unsigned level) {
  if (level >= state::copy_level(state_.snapshot(), addition.id).value_or(model::kFeatureLevel))
    return change(addition);
  propose_(model::SystemMetadataCommand{state::copy_level_key(addition.id), std::to_string(level)})
      .then([this](const Result<model::Outcome>& outcome) {
        changing_ = false;
        servers_->start(outcome.ok() ? Duration{} : kRetry, [this] { settle_servers(); });
      });
}

void Membership::record_servers() {
  if (recording_ > 0) return;
  std::vector<model::SystemMetadataCommand> commands = parts_.autopilot.record_updates();
  recording_ = commands.size();
  // A failed write is repeated after the next poll.
  for (model::SystemMetadataCommand& command : commands)
    propose_(std::move(command)).then([this](const Result<model::Outcome>&) { --recording_; });
}

/// A server that `force-leave -prune` has erased from gossip.
std::optional<raft::Change> Membership::pruned_server(const std::vector<KnownServer>& known) const {
  const raft::Core& core = parts_.log.node().core();
  for (const raft::Server& server : core.configuration().servers) {
    if (server.id == core.options().id || !parts_.neighbours.has_left(server.id)) continue;
    if (std::none_of(known.begin(), known.end(),
                     [&](const auto& each) { return each.agent.id == server.id; }))
      return raft::Change{raft::Change::Kind::kRemove, server.id, {}};
  }
  return std::nullopt;
}

void Membership::change(const raft::Change& change) {
  using Kind = raft::Change::Kind;
  const char* const what = change.kind == Kind::kRemove     ? "removing server "
                           : change.kind == Kind::kAddVoter ? "promoting server "
                           : change.kind == Kind::kMove     ? "updating the address of server "
                                                            : "adding server ";
  env_.log().write(Level::kInfo, "leader", what + change.id + " " + change.address);
  changing_ = true;
  parts_.log.node().change(change, [this, life = lifetime_.token()](const Status& changed) {
    if (life.expired()) return;
    changing_ = false;
    if (!changed.ok()) {
      env_.log().write(Level::kWarn, "leader",
                       "failed to update the Raft configuration: " + changed.message());
    }
    servers_->start(changed.ok() ? Duration{} : kRetry, [this] { settle_servers(); });
  });
}

/// Promotes a server that has been healthy for the stabilization time. A leader that has run for less than
/// that cannot have observed it, and promotes any healthy server.
std::optional<raft::Change> Membership::promotion() {
  const Duration wanted = parts_.autopilot.config().server_stabilization_time;
  const bool is_new = parts_.autopilot.running_for() < wanted;
  for (const model::ClusterServer& server : parts_.autopilot.cluster().servers) {
    if (server.votes || server.read_replica || !parts_.autopilot.supports_state(server.id)) continue;
    const auto stable = parts_.autopilot.stable_for(server.id);
    if (stable && (is_new || *stable >= wanted))
      return raft::Change{raft::Change::Kind::kAddVoter, server.id, server.address};
  }
  return std::nullopt;
}

/// The next dead server to remove. Those that gossip has forgotten go first, since failed ones may return.
/// A voter stays if too few would remain, or if the healthy ones are not a majority.
std::optional<raft::Change> Membership::clean_up() {
  const model::ClusterState& cluster = parts_.autopilot.cluster();
  const auto healthy = static_cast<std::size_t>(
      std::count_if(cluster.servers.begin(), cluster.servers.end(),
                    [](const model::ClusterServer& each) { return each.votes && each.healthy; }));
  const std::size_t voters = cluster.voters.size();
  const bool has_spare_voter = voters > parts_.autopilot.min_voters() && healthy > voters / 2;
  for (const Member::Status dead : {Member::Status::kNone, Member::Status::kFailed}) {
    if (dead == Member::Status::kNone && !knows_all_) continue;
    for (const model::ClusterServer& server : cluster.servers) {
      if (server.status == static_cast<int>(dead) && !server.leads && (!server.votes || has_spare_voter))
        return raft::Change{raft::Change::Kind::kRemove, server.id, {}};
    }
  }
  return std::nullopt;
}

/// Tells all agents that failed servers outside the Raft configuration have left, which deregisters them.
void Membership::dismiss_removed(const std::vector<KnownServer>& known) {
  const state::Snapshot state = state_.snapshot();
  for (const KnownServer& server : known) {
    const bool removed = parts_.log.node().core().configuration().find(server.agent.id) == nullptr;
    if (removed && server.status == Member::Status::kFailed && !has_ttl_session(state, server.agent.name))
      parts_.neighbours.force_leave(server.agent.name);
  }
}

}  // namespace discovery::server
