#pragma once

/// \file
/// What proxy-defaults and service-defaults say of a service's proxies, as if these had been registered so
/// (https://developer.hashicorp.com/consul/api-docs/health#merge-central-config).

#include "lib/model/catalog/records.h"
#include "lib/model/config/config_entry.h"

namespace discovery::model {

/// Whether the entries say anything about an instance: it is a proxy, or a gateway.
bool takes_central_config(const ServiceInstance& service);

/// The instance with what the entries say where it says nothing itself. REQUIRES: takes_central_config().
/// Pure.
ServicePtr merge_central_config(const ServiceInstance& service, const FindEntry& find);

/// What the entries say of an instance, for an agent that merges it itself: of upstreams their names and
/// their configuration. REQUIRES: takes_central_config(). Pure.
ConnectProxy central_config(const ServiceInstance& service, const FindEntry& find);

/// The MutualTLSMode of a service's proxies; empty if no entry sets it.
inline std::string mutual_tls_mode(std::string_view service, const FindEntry& find) {
  for (const ConfigEntryPtr& entry : {find(kServiceDefaults, service), find(kProxyDefaults, "global")}) {
    if (entry && entry->root().has("MutualTLSMode")) return std::string(entry->root().text("MutualTLSMode"));
  }
  return {};
}

}  // namespace discovery::model
