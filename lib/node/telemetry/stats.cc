#include "lib/node/telemetry/stats.h"

#include <vector>

#include "lib/cluster/server/server.h"
#include "lib/foundation/base/process.h"
#include "lib/foundation/os/host.h"
#include "lib/node/telemetry/host_facts.h"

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
          {"os", std::string(os::system_name())},
          {"version", "C++23"}};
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

}  // namespace discovery::node
