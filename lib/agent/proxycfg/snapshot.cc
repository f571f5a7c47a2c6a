#include "lib/agent/proxycfg/snapshot.h"

#include <algorithm>

#include "lib/model/mesh/discovery_chain.h"

namespace discovery::proxycfg {

std::string_view represented_service(const model::ServiceInstance& service) {
  if (service.kind == model::kConnectProxy && service.proxy) return service.proxy->destination_service_name;
  return service.name.view();
}

const InstancesPtr& unknown_instances() {
  static const InstancesPtr list = std::make_shared<const model::CheckServiceNodes>();
  return list;
}

bool Upstream::is_well_formed() const {
  if (!chain) return true;
  const auto is_target = [&](const std::string& id) {
    return chain->targets.contains(id) && targets.contains(id);
  };
  for (const auto& [key, node] : chain->nodes) {
    if (node.type == "resolver") {
      if (!is_target(node.target) || !std::all_of(node.failover.begin(), node.failover.end(), is_target))
        return false;
    } else if (node.branches.empty()) {
      return false;
    }
    for (const model::ChainBranch& branch : node.branches) {
      const auto next = chain->nodes.find(branch.next);
      if (next == chain->nodes.end()) return false;
      if (next->second.type != "resolver" && (node.type != "router" || next->second.type != "splitter"))
        return false;
    }
  }
  return chain->nodes.contains(chain->start);
}

std::string_view ProxyConfig::name() const { return represented_service(*service); }

model::ConfigEntryPtr ProxyConfig::entry(std::string_view kind, std::string_view entry_name) const {
  const auto found = entries.find({std::string(kind), std::string(entry_name)});
  return found == entries.end() ? nullptr : found->second;
}

std::string PeerTrust::pem() const {
  std::string text;
  for (const std::string& root : roots) text += root + '\n';
  return text;
}

}  // namespace discovery::proxycfg
