#include "lib/cluster/gossip/cluster_choice.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "lib/cluster/raft/cluster_id.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"

namespace discovery::gossip {
namespace {

using raft::descends_from;

std::string describe_foreign(std::string_view name, const std::string& theirs, const std::string& ours) {
  const auto describe = [](const std::string& id) {
    return id.empty() ? "a cluster without an ID" : "cluster " + base::go_quote(id);
  };
  return "server " + base::go_quote(name) + " belongs to " + describe(theirs) + ", not to " + describe(ours);
}

}  // namespace

/// A server that could announce an ID but has none is waiting to be added, unless an older one may be its
/// leader.
bool ClusterChoice::counts(const Record& server) const {
  return !server.cluster.empty() || std::ranges::any_of(servers_, [&](const auto& entry) {
    const PoolAgent& other = entry.second.agent;
    return entry.second.cluster.empty() && other.datacenter == server.agent.datacenter &&
           (other.release.empty() || other.release.starts_with("0.3."));
  });
}

/// Whether a failed server has a successor at its address that is part of a cluster.
bool ClusterChoice::is_replaced(const Record& server) const {
  return !server.alive() && std::ranges::any_of(servers_, [&](const auto& entry) {
    return entry.second.alive() && entry.second.member.address == server.member.address &&
           counts(entry.second);
  });
}

Member ClusterChoice::Record::shown() const {
  Member result = member;
  if (foreign) result.status = Member::Status::kFailed;
  return result;
}

std::vector<Member> ClusterChoice::update(const Member& member) {
  const auto agent = read_server(member);
  const bool stays = member.status == Member::Status::kAlive || member.status == Member::Status::kFailed;
  if (!agent || !stays) {
    std::vector<Member> changed = forget(member.name);
    changed.push_back(member);
    return changed;
  }
  Record& server =
      servers_.try_emplace(member.name.str(), Record{.cluster = chosen(agent->datacenter)}).first->second;
  server.member = member;
  server.agent = *agent;
  std::vector<Member> changed = choose(agent->datacenter);
  std::erase_if(changed, [&](const Member& each) { return each.name == member.name; });
  changed.push_back(server.shown());
  return changed;
}

std::vector<Member> ClusterChoice::forget(std::string_view name) {
  const auto found = servers_.find(name);
  if (found == servers_.end()) return {};
  return choose(servers_.extract(found).mapped().agent.datacenter);
}

std::vector<Member> ClusterChoice::set_own(const std::string& datacenter, const std::string& cluster) {
  own_datacenter_ = datacenter;
  own_cluster_ = cluster;
  return choose(datacenter);
}

/// A cluster keeps its servers without an ID while no live server can announce its members.
std::string ClusterChoice::infer_cluster(const Record& server) const {
  if (!server.agent.cluster.empty()) return server.agent.cluster;
  std::map<std::string, bool> listed;  // by cluster
  for (const auto& [name, other] : servers_) {
    if (other.alive() && !other.agent.cluster.empty() && other.agent.datacenter == server.agent.datacenter)
      listed[other.agent.cluster] |= lists_member(other.agent, server.agent.id);
  }
  std::string result = listed.contains(server.cluster) ? std::string() : server.cluster;
  for (const auto& [cluster, is_member] : listed) {
    if (is_member && cluster == chosen(server.agent.datacenter)) return cluster;
    if (is_member) result = cluster;
  }
  return result;
}

/// In a server's own datacenter, Raft decides about servers without an ID.
bool ClusterChoice::is_left_to_raft(const Record& server) const {
  return server.agent.datacenter == own_datacenter_ && server.agent.cluster.empty();
}

std::string ClusterChoice::largest(const std::string& datacenter) const {
  const std::string current = chosen(datacenter);
  std::map<std::string, int> live{{current, 0}};
  std::set<std::string> rivals;
  int current_size = 0;
  for (const auto& [name, server] : servers_) {
    if (server.agent.datacenter != datacenter || is_left_to_raft(server)) continue;
    if (server.cluster == current && !is_replaced(server)) ++current_size;
    if (server.alive() && counts(server)) ++live[server.cluster];
    if (server.rival || descends_from(current, server.cluster)) rivals.insert(server.cluster);
  }
  const auto has_live_successor = [&](const std::string& cluster) {
    return std::ranges::any_of(
        live, [&](const auto& other) { return other.second > 0 && descends_from(other.first, cluster); });
  };
  std::string best = current;
  for (const auto& [cluster, size] : live) {
    if (superseded_.contains(cluster) && (current_size > 0 || has_live_successor(cluster))) continue;
    const bool is_rival = rivals.contains(cluster);
    if (is_rival && size <= current_size) continue;
    const bool wins_tie = size == live.at(best) && best != current && rivals.contains(best) && !is_rival;
    if (size > live.at(best) || wins_tie) best = cluster;
  }
  return best;
}

std::vector<Member> ClusterChoice::choose(const std::string& datacenter) {
  for (auto& [name, server] : servers_) {
    if (server.agent.datacenter != datacenter) continue;
    const std::string before = std::exchange(server.cluster, infer_cluster(server));
    server.rival &= server.cluster == before;
  }
  const bool is_own = datacenter == own_datacenter_ && !own_cluster_.empty();
  const std::string best = is_own ? own_cluster_ : largest(datacenter);
  const std::string previous = std::exchange(chosen_[datacenter], best);
  const auto survives = [&](const auto& entry) {
    return entry.second.alive() && entry.second.cluster == previous;
  };
  if (descends_from(best, previous) && std::ranges::none_of(servers_, survives)) superseded_.insert(previous);
  std::vector<Member> changed;
  for (auto& [name, server] : servers_) {
    if (server.agent.datacenter != datacenter) continue;
    const bool was_foreign =
        std::exchange(server.foreign, server.cluster != best && !is_left_to_raft(server));
    server.rival &= server.foreign;
    if (!server.foreign || !server.alive()) server.unopposed_since.reset();
    if (server.alive() && server.foreign != was_foreign) changed.push_back(server.shown());
  }
  return changed;
}

std::vector<ClusterChoice::Challenger> ClusterChoice::challengers() const {
  std::vector<Challenger> result;
  for (const auto& [name, server] : servers_) {
    const std::string& datacenter = server.agent.datacenter;
    if (server.alive() && server.foreign && counts(server) && !server.rival && datacenter != own_datacenter_)
      result.push_back({name, datacenter, chosen(datacenter)});
  }
  return result;
}

void ClusterChoice::confirm_rival(const Challenger& challenger) {
  const auto found = servers_.find(challenger.name);
  if (found != servers_.end() && chosen(challenger.datacenter) == challenger.chosen)
    found->second.rival = found->second.foreign;
}

std::vector<Member> ClusterChoice::note_no_leader(const Challenger& challenger, bool answered, Duration now) {
  constexpr Duration kLongElection = std::chrono::seconds(18);
  const auto found = servers_.find(challenger.name);
  if (found == servers_.end() || chosen(challenger.datacenter) != challenger.chosen) return {};
  Record& server = found->second;
  // A server that both clusters try to add may be counted for one that is already known as a rival.
  const bool is_rival = std::ranges::any_of(servers_, [&](const auto& entry) {
    return entry.second.rival && entry.second.cluster == server.cluster;
  });
  if (!server.alive() || is_rival || !descends_from(server.cluster, challenger.chosen)) return {};
  const Duration since = server.unopposed_since.value_or(now);
  server.unopposed_since = since;
  if (answered && now - since < kLongElection) return {};
  superseded_.insert(challenger.chosen);
  chosen_[challenger.datacenter] = server.cluster;
  return choose(challenger.datacenter);
}

std::string ClusterChoice::chosen(const std::string& datacenter) const {
  const auto found = chosen_.find(datacenter);
  return found == chosen_.end() ? std::string() : found->second;
}

Status ClusterChoice::admit(std::span<const Node> nodes) const {
  Status status;
  if (own_cluster_.empty()) return status;
  for (const Node& node : nodes) {
    const auto agent = read_server(Member{.name = node.name, .meta = node.meta});
    if (!agent || agent->datacenter != own_datacenter_ || agent->cluster.empty()) continue;
    if (agent->cluster == own_cluster_) return {};
    if (node.gone() || descends_from(own_cluster_, agent->cluster)) continue;
    const auto live = servers_.find(node.name.view());
    if (live != servers_.end() && live->second.alive() && live->second.member.address == node.address)
      return {};
    status = base::failure(
        Code::kPermissionDenied, base::Reason::kOtherCluster,
        describe_foreign(node.name, agent->cluster, own_cluster_) + ". " + std::string(kRemedy));
  }
  return status;
}

std::string ClusterChoice::conflict(const std::string& datacenter) const {
  for (const auto& [name, server] : servers_) {
    if (server.agent.datacenter != datacenter || !server.alive() || !server.foreign || !counts(server))
      continue;
    const std::string ours = chosen(datacenter);
    const bool ours_runs = server.rival || ours == own_cluster_;
    if (!descends_from(ours, server.cluster) && (ours_runs || !descends_from(server.cluster, ours)))
      return describe_foreign(name, server.cluster, ours);
  }
  return {};
}

}  // namespace discovery::gossip
