#include "lib/node/control.h"

#include <chrono>
#include <utility>
#include <vector>

#include <discovery/version.h>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/go_format.h"
#include "lib/foundation/base/process.h"
#include "lib/foundation/base/strings.h"
#include "lib/net/dial/dial.h"
#include "lib/node/gauges.h"
#include "lib/node/identity.h"
#include "lib/node/settings.h"

namespace discovery::node {
namespace {

using Group = std::map<std::string, std::string>;

Group agent_group(model::LocalAgent& agent) {
  std::size_t services = 0;
  std::size_t checks = 0;
  std::size_t ttls = 0;
  agent.services({}, {}).then([&](const Result<std::vector<model::AgentService>>& all) {
    if (all.ok()) services = all->size();
  });
  agent.checks({}, {}).then([&](const Result<std::vector<model::CheckPtr>>& all) {
    if (!all.ok()) return;
    checks = all->size();
    for (const model::CheckPtr& check : *all) ttls += check->type == "ttl" ? 1U : 0U;
  });
  return {{"check_monitors", std::to_string(checks - ttls)},
          {"check_ttls", std::to_string(ttls)},
          {"checks", std::to_string(checks)},
          {"services", std::to_string(services)}};
}

/// The servers of a cluster, as hashicorp/raft writes them.
std::string configuration_text(const std::vector<raft::Server>& servers) {
  std::string text;
  for (const raft::Server& server : servers) {
    text += (text.empty() ? "{Suffrage:" : " {Suffrage:") +
            std::string(server.votes() ? "Voter" : "Nonvoter") + " ID:" + server.id +
            " Address:" + server.address + "}";
  }
  return "[" + text + "]";
}

Group raft_group(const agent::AgentIdentity& identity, const server::ReplicatedLog& log,
                 const ClusterMember* cluster) {
  const std::string index = std::to_string(log.last_index());
  const std::string term = std::to_string(log.term());
  Group group = {{"applied_index", index},
                 {"commit_index", index},
                 {"fsm_pending", "0"},
                 {"last_contact", "0"},
                 {"last_log_index", index},
                 {"last_log_term", term},
                 {"last_snapshot_index", "0"},
                 {"last_snapshot_term", "0"},
                 {"latest_configuration",
                  configuration_text({{raft::Server::kVoter, identity.self.node_id, log.leader_address()}})},
                 {"latest_configuration_index", "0"},
                 {"num_peers", "0"},
                 {"protocol_version", "3"},
                 {"protocol_version_max", "3"},
                 {"protocol_version_min", "0"},
                 {"snapshot_version_max", "1"},
                 {"snapshot_version_min", "0"},
                 {"state", "Leader"},
                 {"term", term}};
  if (cluster == nullptr) return group;
  const raft::Core& core = cluster->core();
  const model::LogStanding standing = cluster->standing();
  const auto& servers = core.configuration().servers;
  const std::size_t others =
      core.configuration().voters() - (core.configuration().votes(core.options().id) ? 1 : 0);
  group["commit_index"] = std::to_string(core.commit());
  group["last_contact"] = core.role() == raft::Role::kLeader ? "0"
                          : standing.last_contact ? base::format_go_duration(*standing.last_contact)
                                                  : "never";
  group["last_log_index"] = std::to_string(standing.index);
  group["last_log_term"] = std::to_string(standing.term);
  group["last_snapshot_index"] = std::to_string(core.snapshot_index());
  group["last_snapshot_term"] = std::to_string(core.log().term(core.snapshot_index()).value_or(0));
  group["latest_configuration"] = configuration_text(servers);
  group["latest_configuration_index"] = std::to_string(core.log().configuration_index());
  group["num_peers"] = std::to_string(others);
  group["state"] = core.role() == raft::Role::kLeader     ? "Leader"
                   : core.role() == raft::Role::kFollower ? "Follower"
                                                          : "Candidate";
  return group;
}

/// A pool whose only member is this agent.
Group pool_group() {
  return {{"coordinate_resets", "0"}, {"encrypted", "false"}, {"event_queue", "0"},
          {"event_time", "1"},        {"failed", "0"},        {"health_score", "0"},
          {"intent_queue", "0"},      {"left", "0"},          {"member_time", "1"},
          {"members", "1"},           {"query_queue", "0"},   {"query_time", "1"}};
}

Group runtime_group() {
  const std::string processors = std::to_string(base::usable_processors());
  return {{"arch", architecture()},
          {"cpu_count", processors},
          {"goroutines", std::to_string(process_facts().threads)},
          {"max_procs", processors},
          {"os", "linux"},
          {"version", "C++20"}};
}

}  // namespace

model::AgentStats collect_stats(const agent::AgentIdentity& identity, model::LocalAgent& agent,
                                const server::Server* server, const ClusterMember* cluster,
                                const Pools* pools) {
  model::AgentStats stats;
  stats["agent"] = agent_group(agent);
  stats["build"] = {{"discoveryd", std::string(version())},
                    {"prerelease", ""},
                    {"revision", ""},
                    {"version", identity.self.version}};
  stats["consul"] = {{"acl", "disabled"}, {"server", server != nullptr ? "true" : "false"}};
  if (server != nullptr) {
    stats["consul"].insert(
        {{"bootstrap", cluster == nullptr || cluster->bootstraps() ? "true" : "false"},
         {"known_datacenters", std::to_string(pools == nullptr ? 1 : pools->nearest_datacenters().size())},
         {"leader", server->leader() != nullptr ? "true" : "false"},
         {"leader_addr", server->log().leader_address()}});
    stats["raft"] = raft_group(identity, server->log(), cluster);
  }
  stats["runtime"] = runtime_group();
  if (pools != nullptr) {
    pools->add_stats(stats);
  } else {
    stats["serf_lan"] = pool_group();
    if (identity.wan_member) stats["serf_wan"] = pool_group();
  }
  return stats;
}

namespace {

Status without_gossip() {
  return {Code::kFailedPrecondition, "this agent was started without gossip: it is in no pool"};
}

}  // namespace

Async<Unit> Control::reload(Call) {
  return Async<Unit>::pending([this](Async<Unit>::Callback done) mutable { begin_reload(std::move(done)); });
}

void Control::begin_reload(Async<Unit>::Callback done) {
  if (std::exchange(reloading_, true)) {
    return done(Status(Code::kFailedPrecondition, "a reload is under way already"));
  }
  parts_.env.log().write(Level::kInfo, "agent", "Reloading configuration...");
  const auto finish = [](Async<Unit>::Callback& callback, const Status& status) {
    if (!status.ok()) return callback(status);
    callback(Unit{});
  };
  if (!parts_.host.load_config) return finish(done, take_over(parts_.config));
  const auto shared = std::make_shared<Async<Unit>::Callback>(std::move(done));
  parts_.host.load_config(
      [env = &parts_.env, this, alive = lifetime_.token(), shared, finish](Result<agent::Config> fresh) {
        env->post([this, alive, shared, finish, fresh = std::move(fresh)]() mutable {
          if (alive.expired()) return;
          finish(*shared, take_over(std::move(fresh)));
        });
      });
}

Status Control::take_over(Result<agent::Config> fresh) {
  reloading_ = false;
  Status status = fresh.ok() ? parts_.apply(std::move(*fresh)) : fresh.status();
  if (!status.ok()) {
    parts_.env.log().write(Level::kError, "agent",
                           "the configuration stays as it was: " + std::string(status.message()));
    return {Code::kInternal, std::string(status.message())};
  }
  if (parts_.host.reloaded) parts_.host.reloaded(parts_.config);
  return status;
}

Async<Unit> Control::leave(Call) {
  parts_.env.log().write(Level::kInfo, "agent", "leaving the pool: the agent was asked to");
  return Async<Unit>::pending([this](Async<Unit>::Callback done) {
    auto end = [this, done = std::move(done)]() mutable {
      done(Unit{});
      if (parts_.host.left) parts_.host.left();
    };
    if (parts_.pools == nullptr) return end();
    if (parts_.cluster == nullptr) return parts_.pools->leave(std::move(end));
    parts_.cluster->hand_over([this, end = std::move(end)]() mutable {
      parts_.pools->leave(
          [this, end = std::move(end)]() mutable { parts_.cluster->await_removal(std::move(end)); });
    });
  });
}

Async<Unit> Control::join(std::string address, bool wan, Call) {
  if (parts_.pools == nullptr) return without_gossip();
  return parts_.pools->join(std::move(address), wan);
}

Async<Unit> Control::force_leave(std::string node, bool prune, bool wan, Call) {
  if (parts_.pools == nullptr) return without_gossip();
  Status status = parts_.pools->force_leave(node, prune, wan);
  return status.ok() ? Async<Unit>(Unit{}) : Async<Unit>(std::move(status));
}

Async<std::vector<model::KeyringReport>> Control::change_keys(model::KeyOrder order, Call call) {
  if (parts_.servers != nullptr) return parts_.servers->change_keys(std::move(order), std::move(call));
  if (parts_.pools == nullptr) return without_gossip();
  return parts_.pools->change_keys(std::move(order));
}

/// A server that is alone is its own cluster.
Async<model::ClusterState> Control::cluster(Call call) {
  if (parts_.servers != nullptr) return parts_.servers->cluster(std::move(call));
  if (!call.datacenter.empty() && call.datacenter != parts_.config.datacenter) return server::no_path();
  const server::ReplicatedLog& log = parts_.server->log();
  const model::AgentSelf& self = parts_.identity.self;
  model::ClusterServer server{.id = self.node_id, .name = self.node_name, .address = log.leader_address()};
  server.version = self.version;
  server.raft_version = "3";
  server.status = static_cast<int>(gossip::Member::Status::kAlive);
  server.leads = server.votes = server.healthy = true;
  server.log = {Duration{}, log.term(), log.last_index()};
  server.meta = self.node_meta;
  if (const auto since = parts_.server->chronicle()->changed_at(self.node_name, model::kSerfHealth))
    server.stable_since = *since;
  return model::ClusterState{{std::move(server)}, {self.node_id}};
}

Async<Unit> Control::remove_server(std::string id, std::string address, Call call) {
  if (parts_.servers != nullptr)
    return parts_.servers->remove_server(std::move(id), std::move(address), std::move(call));
  if (id == parts_.identity.self.node_id || address == parts_.server->log().leader_address())
    return Status(Code::kFailedPrecondition, "the only server cannot be removed: stop it instead");
  return not_in_cluster(id, address);
}

Async<Unit> Control::transfer_leadership(std::string id, Call call) {
  if (parts_.servers != nullptr) return parts_.servers->transfer_leadership(std::move(id), std::move(call));
  if (id.empty()) return Status(Code::kFailedPrecondition, "cannot find peer");
  return cannot_lead(id, parts_.identity.self.node_id);
}

Async<model::ReplicationStatus> Control::replication(Call call) {
  return parts_.servers != nullptr ? parts_.servers->replication(std::move(call))
                                   : model::ReplicationStatus();
}

Async<acl::Uses> Control::learn(Duration duration, Call call) {
  std::vector<Async<acl::Uses>> lessons;
  if (parts_.cluster == nullptr) lessons.push_back(parts_.identities.learn(duration));
  if (parts_.servers != nullptr) lessons.push_back(parts_.servers->learn(duration, false, std::move(call)));
  return base::concatenate(std::move(lessons));
}

model::Coordinate Control::coordinate() {
  return parts_.pools != nullptr ? parts_.pools->coordinate() : parts_.identity.self.coordinate;
}

Async<std::vector<model::DatacenterPlaces>> Control::datacenters() {
  if (parts_.servers != nullptr) return parts_.servers->datacenters();
  if (parts_.pools != nullptr) return parts_.pools->datacenters();
  return std::vector<model::DatacenterPlaces>{
      {parts_.config.datacenter, {{parts_.config.node_name, "", coordinate()}}}};
}

Async<model::SavedState> Control::save_state(Call call, bool stale) {
  return parts_.servers != nullptr ? parts_.servers->save_state(std::move(call), stale)
                                   : parts_.server->save_state(call);
}

Async<std::map<std::string, std::size_t>> Control::restore_state(std::string archive, Call call) {
  if (parts_.server == nullptr)
    return base::and_then<state::LeftOut>(parts_.servers->restore_state(std::move(archive), std::move(call)),
                                          [](Unit) { return state::LeftOut(); });
  return parts_.cluster != nullptr ? parts_.cluster->restore_archive(std::move(archive), std::move(call))
                                   : parts_.server->restore_state(std::move(archive), call);
}

std::string Control::runtime_config() { return runtime_config_json(parts_.config, parts_.identity); }

std::string Control::host() { return host_facts_json(parts_.env.clock().wall()); }

Status Control::set_token(std::string_view name, std::string token) {
  agent::AclTokensConfig fresh = parts_.config.acl.tokens;
  std::string* place = find_token(fresh, name);
  if (place == nullptr) return {Code::kNotFound, "Token " + base::go_quote(name) + " is unknown"};
  *place = std::move(token);
  return parts_.apply_tokens(std::move(fresh));
}

// --- backups -----------------------------------------------------------------------------------------------

namespace {

constexpr const char* kSuffix = ".snap";

/// Deletes all but the newest files whose names begin so; their order is that of their ages.
void remove_old(env::Files& files, const std::string& directory, const std::string& prefix) {
  auto names = files.list(directory);
  if (!names.ok()) return;
  std::erase_if(
      *names, [&](const std::string& name) { return !name.starts_with(prefix) || !name.ends_with(kSuffix); });
  for (std::size_t at = 0; at + Backups::kKept < names->size(); ++at)
    (void)files.remove(directory + "/" + (*names)[at]);
}

}  // namespace

Backups::Backups(env::Env& env, model::AgentControl& control, std::string directory,
                 const std::string& datacenter)
    : env_(env),
      control_(control),
      directory_(std::move(directory)),
      prefix_("discovery-" + datacenter + "-"),
      timer_(env.make_timer()),
      disk_(env.make_waiting_workers(1)) {}

Status Backups::start() {
  if (directory_.empty()) return {};
  if (Status made = env_.files().make_directory(directory_); !made.ok())
    return {made.code(), "snapshot_dir: " + std::string(made.message())};
  wait();
  return {};
}

void Backups::wait() {
  timer_->start(kInterval, [this] { save(); });
}

struct Backups::Copy {
  model::SavedState saved;  ///< with the piece that is written next
  std::string path;
  std::unique_ptr<env::File> file{};
  Status status{};
};

void Backups::save() {
  control_.save_state({}, /*stale=*/false)
      .then([this, alive = lifetime_.token()](Result<model::SavedState> saved) {
        if (alive.expired()) return;
        if (saved.ok() && saved->index != saved_) {
          const auto seconds =
              std::chrono::duration_cast<std::chrono::seconds>(env_.clock().wall().time_since_epoch());
          std::string path = directory_ + "/" + prefix_ + std::to_string(seconds.count()) + kSuffix;
          return write(std::make_shared<Copy>(Copy{*std::move(saved), std::move(path)}));
        }
        if (!saved.ok()) {
          env_.log().write(Level::kError, "agent",
                           "no snapshot could be made: " + std::string(saved.status().message()));
        }
        wait();
      });
}

void Backups::write(const std::shared_ptr<Copy>& copy) {
  const Status begun =
      disk_->run([this, copy] { copy->status = write_piece(*copy); }, [this, copy] { go_on(copy); });
  if (!begun.ok()) wait();
}

/// On the worker's thread. The file gets its name with the last piece, and goes after a failure.
Status Backups::write_piece(Copy& copy) {
  env::Files& files = env_.files();
  const std::string unfinished = directory_ + "/" + prefix_ + "unfinished.tmp";
  Status status = copy.status;
  if (!copy.file) {
    auto file = files.open(unfinished, env::Files::Access::kWrite);
    if (!file.ok()) return file.status();
    copy.file = *std::move(file);
    status = copy.file->truncate(0);
  }
  if (status.ok()) status = copy.file->append(copy.saved.archive);
  if (status.ok() && copy.saved.more) {
    copy.file->give_way();
    return {};
  }
  if (status.ok()) status = copy.file->sync();
  if (status.ok()) status = files.rename(unfinished, copy.path);
  status.ok() ? remove_old(files, directory_, prefix_) : void(files.remove(unfinished));
  copy.file.reset();
  return status;
}

void Backups::go_on(const std::shared_ptr<Copy>& copy) {
  if (copy->file) {
    return copy->saved.more().then([this, alive = lifetime_.token(), copy](Result<std::string> piece) {
      copy->status = piece.status();
      copy->saved.archive = piece.ok() ? *std::move(piece) : std::string();
      if (copy->saved.archive.empty()) copy->saved.more = nullptr;
      if (!alive.expired()) write(copy);
    });
  }
  if (copy->status.ok()) {
    saved_ = copy->saved.index;
    env_.log().write(Level::kInfo, "agent", "the state was saved to " + copy->path);
  } else {
    env_.log().write(Level::kError, "agent", "the state was not saved: " + copy->status.message());
  }
  wait();
}

}  // namespace discovery::node
