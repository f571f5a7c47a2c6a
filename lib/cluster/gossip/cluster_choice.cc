#include "lib/cluster/gossip/cluster_choice.h"

#include <utility>

#include "lib/cluster/gossip/consul_pool.h"
#include "lib/foundation/base/strings.h"

namespace discovery::gossip {
namespace {

std::string describe_foreign(std::string_view name, const std::string& theirs, const std::string& ours) {
  return "server " + base::go_quote(name) + " belongs to cluster " + base::go_quote(theirs) +
         ", not to cluster " + base::go_quote(ours);
}

}  // namespace

std::vector<Member> ClusterChoice::update(const Member& member) {
  const std::string name = member.name.str();
  servers_.erase(name);
  const auto agent = read_server(member);
  if (!agent) return {member};
  const LiveServer server{member, agent->datacenter, agent->cluster};
  const bool alive = member.status == Member::Status::kAlive;
  if (alive) servers_.emplace(name, server);
  std::vector<Member> changed = choose(server.datacenter);
  std::erase_if(changed, [&](const Member& each) { return each.name == member.name; });
  changed.push_back(alive ? shown(server) : member);
  return changed;
}

std::vector<Member> ClusterChoice::set_own(const std::string& datacenter, const std::string& cluster) {
  own_datacenter_ = datacenter;
  own_cluster_ = cluster;
  return choose(datacenter);
}

std::vector<Member> ClusterChoice::choose(const std::string& datacenter) {
  std::map<std::string, int> sizes;
  for (const auto& [name, server] : servers_)
    if (server.datacenter == datacenter && !server.cluster.empty()) ++sizes[server.cluster];
  const std::string previous = chosen(datacenter);
  std::string best = previous;
  sizes.emplace(best, 0);
  for (const auto& [cluster, size] : sizes)
    if (size > sizes.at(best)) best = cluster;
  if (datacenter == own_datacenter_ && !own_cluster_.empty()) best = own_cluster_;
  std::vector<Member> changed;
  if (best == previous) return changed;
  chosen_[datacenter] = best;
  for (const auto& [name, server] : servers_)
    if (server.datacenter == datacenter && !server.cluster.empty()) changed.push_back(shown(server));
  return changed;
}

std::string ClusterChoice::chosen(const std::string& datacenter) const {
  const auto found = chosen_.find(datacenter);
  return found == chosen_.end() ? std::string() : found->second;
}

bool ClusterChoice::is_foreign(const LiveServer& server) const {
  return !server.cluster.empty() && server.cluster != chosen(server.datacenter);
}

Member ClusterChoice::shown(const LiveServer& server) const {
  Member member = server.member;
  if (is_foreign(server)) member.status = Member::Status::kFailed;
  return member;
}

Status ClusterChoice::admit(std::span<const Node> nodes) const {
  Status status;
  if (own_cluster_.empty()) return status;
  for (const Node& node : nodes) {
    const auto agent = read_server(Member{.name = node.name, .meta = node.meta});
    if (!agent || agent->datacenter != own_datacenter_ || agent->cluster.empty()) continue;
    if (agent->cluster == own_cluster_) return {};
    if (node.gone()) continue;
    const auto live = servers_.find(node.name.view());
    if (live != servers_.end() && live->second.member.address == node.address) return {};
    status = {Code::kPermissionDenied,
              describe_foreign(node.name, agent->cluster, own_cluster_) + ". " + std::string(kRemedy)};
  }
  return status;
}

std::string ClusterChoice::conflict(const std::string& datacenter) const {
  for (const auto& [name, server] : servers_) {
    if (server.datacenter == datacenter && is_foreign(server))
      return describe_foreign(name, server.cluster, chosen(datacenter));
  }
  return {};
}

}  // namespace discovery::gossip
