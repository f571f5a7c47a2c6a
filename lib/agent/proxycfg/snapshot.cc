#include "lib/agent/proxycfg/snapshot.h"

namespace discovery::proxycfg {

std::string_view represented_service(const model::ServiceInstance& service) {
  if (service.kind == model::kConnectProxy && service.proxy) return service.proxy->destination_service_name;
  return service.name.view();
}

std::string_view ProxyConfig::name() const { return represented_service(*service); }

model::ConfigEntryPtr ProxyConfig::entry(std::string_view kind, std::string_view entry_name) const {
  const auto found = entries.find({std::string(kind), std::string(entry_name)});
  return found == entries.end() ? nullptr : found->second;
}

}  // namespace discovery::proxycfg
