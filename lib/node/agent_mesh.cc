#include "lib/node/agent_mesh.h"

#include <string>

#include "lib/node/settings.h"

namespace discovery::node {
namespace {

proxycfg::AgentSettings mesh_settings(const agent::Config& config) {
  proxycfg::AgentSettings settings{
      .datacenter = config.datacenter,
      .node_name = config.node_name,
      .node_address = advertised_address(config),
      .default_allow = config.server ? std::optional(default_policies(config).intention_allow) : std::nullopt,
      .central_config = config.enable_central_service_config};
  for (std::string domain : {config.domain, config.alt_domain}) {
    if (domain.ends_with('.')) domain.pop_back();
    if (!domain.empty()) settings.dns_domains.push_back(std::move(domain));
  }
  return settings;
}

}  // namespace

AgentMesh::AgentMesh(env::Env& env, const agent::Config& config, model::Backend& backend,
                     model::LeafSource& leaves, agent::NodeAgent& agent)
    : manager_(env, backend, leaves, mesh_settings(config)), proxies_(env, agent, manager_, config) {}

}  // namespace discovery::node
