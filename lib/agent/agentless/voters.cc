#include "lib/agent/agentless/voters.h"

#include <algorithm>
#include <cstddef>

#include "lib/agent/agentless/policy.h"
#include "lib/agent/agentless/roster.h"
#include "lib/cluster/gossip/consul_pool.h"

namespace discovery::agentless {
namespace {

std::optional<bool> announces_setting(const server::Neighbours& neighbours, std::string_view name) {
  const auto member = neighbours.members().find(name);
  const auto agent =
      member != neighbours.members().end() ? gossip::read_server(member->second) : std::nullopt;
  return agent ? std::optional(agent->features.contains(kGossipFeature)) : std::nullopt;
}

}  // namespace

std::vector<Voter> list_voters(server::Server& server) {
  std::vector<Voter> voters;
  const model::ClusterState* const cluster = server.cluster();
  if (cluster == nullptr) return voters;
  for (const model::ClusterServer& each : cluster->servers) {
    if (!each.votes) continue;
    voters.push_back(
        {.id = each.id,
         .name = each.name,
         .leads = each.leads,
         .follows = !each.leads && each.log.last_contact.value_or(Duration::max()) < Roster::kGone,
         .is_healthy = each.healthy && each.status == static_cast<int>(gossip::Member::Status::kAlive),
         .has_setting = announces_setting(*server.neighbours(), each.name)});
  }
  return voters;
}

bool leader_lacks_setting(std::span<const Voter> voters) {
  const auto leader = std::ranges::find_if(voters, &Voter::leads);
  return leader != voters.end() && !leader->has_setting.value_or(true);
}

bool is_sole_checker(std::span<const Voter> voters) {
  std::size_t in_contact = 1;
  for (const Voter& voter : voters) {
    if (!voter.follows) continue;
    if (!voter.has_setting.value_or(true)) {
      ++in_contact;
    } else if (voter.is_healthy) {
      return false;
    }
  }
  return in_contact > voters.size() / 2;
}

std::vector<std::string> find_successors(std::span<const Voter> voters) {
  std::vector<std::string> ids;
  if (std::ranges::count_if(voters, &Voter::follows) <= std::ssize(voters) / 2) return ids;
  for (const Voter& voter : voters) {
    if (voter.follows && voter.has_setting.value_or(false)) ids.push_back(voter.id);
  }
  return ids;
}

}  // namespace discovery::agentless
