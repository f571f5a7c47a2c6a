// What the built-in proxy reads: flags, its configuration, and the agent's responses about the mesh.

#include <cstdlib>

#include "lib/agent/remote_mesh/mesh_answers.h"
#include "lib/frontend/proxy/flag_service.h"
#include "lib/frontend/proxy/plan.h"
#include "lib/model/mesh/discovery_chain.h"

namespace discovery::proxy {
namespace {

void plan_with(const std::string& input) {
  (void)remote::decode_roots(input);
  (void)remote::decode_leaf(input);
  (void)remote::decode_intention_match(input);
  (void)remote::decode_default_decision(input);
  (void)remote::decode_config_entry(model::kMesh, input);
  (void)service_from_flags({"web", {input}});
  (void)service_from_flags({"web", {}, input, input});

  auto service =
      std::make_shared<model::ServiceInstance>(**service_from_flags({"web", {"db:1"}, ":2", ":3"}));
  auto proxy = std::make_shared<model::ConnectProxy>(*service->proxy);
  service->proxy = proxy;
  proxycfg::Upstream upstream{proxy->upstreams.front()};
  proxy->config.json = upstream.definition.config.json = input;
  if (const auto chains = remote::decode_chain(input); chains.ok()) {
    upstream.chain = chains->front();
    for (const auto& [id, target] : upstream.chain->targets) upstream.targets[id] = {};
  }
  proxycfg::Snapshot snapshot{std::make_shared<proxycfg::ProxyConfig>(
      proxycfg::ProxyConfig{.service = service, .upstreams = {upstream}})};
  snapshot.instances[{}] = std::make_shared<model::CheckServiceNodes>();
  EndpointCache cache;
  for (const auto& [address, listener] : make_plan(snapshot, cache).listeners) {
    if (!listener.local && listener.routes.empty() && listener.refusal.empty()) std::abort();
  }
}

}  // namespace
}  // namespace discovery::proxy

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  discovery::proxy::plan_with({reinterpret_cast<const char*>(data), size});
  return 0;
}
