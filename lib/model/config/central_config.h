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

}  // namespace discovery::model
