#include "lib/cluster/server/cluster_view.h"

#include <set>
#include <utility>

#include "lib/cluster/gossip/consul_pool.h"

namespace discovery::server {

bool is_foreign(const Neighbours& neighbours, const gossip::PoolAgent& server) {
  const std::string own = neighbours.cluster_id();
  return !own.empty() && !server.cluster.empty() && server.cluster != own;
}

std::vector<KnownServer> known_servers(const Neighbours& neighbours, std::string_view datacenter) {
  std::vector<KnownServer> servers;
  for (const auto& [name, member] : neighbours.members()) {
    auto agent = gossip::read_server(member);
    if (!agent || agent->datacenter != datacenter || is_foreign(neighbours, *agent)) continue;
    env::Endpoint at = gossip::to_endpoint(member.address);
    at.port = agent->port;
    servers.push_back({*std::move(agent), member.status, at.to_string()});
  }
  // Gossip still lists a renamed server under its previous name.
  std::set<std::string> live;
  for (const KnownServer& server : servers)
    if (server.status == gossip::Member::Status::kAlive) live.insert(server.agent.id);
  std::erase_if(servers, [&](const KnownServer& server) {
    return server.status != gossip::Member::Status::kAlive && live.contains(server.agent.id);
  });
  return servers;
}

}  // namespace discovery::server
