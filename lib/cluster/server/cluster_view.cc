#include "lib/cluster/server/cluster_view.h"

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
  return servers;
}

}  // namespace discovery::server
