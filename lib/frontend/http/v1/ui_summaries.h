#pragma once

/// \file
/// Service summaries for the /v1/internal/ui endpoints.

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/foundation/codec/json_writer.h"
#include "lib/model/catalog/overview.h"
#include "lib/model/mesh/topology.h"
#include "lib/model/query.h"

namespace discovery::http::v1 {

/// A service, summed up over its instances.
struct ServiceSummary {
  std::string kind{};
  std::string datacenter{};
  std::set<std::string> nodes{};
  std::set<std::string> tags{};
  std::set<std::string> external_sources{};
  std::size_t instances = 0;
  std::map<std::pair<std::string, std::string>, std::string> checks{};  ///< by node and id: their states
  std::size_t proxies = 0;                                              ///< that speak for it
  std::size_t transparent_proxies = 0;
  bool connect_native = false;
  std::vector<std::string> addresses{};  ///< where an ingress gateway offers it
  std::size_t services_behind = 0;       ///< of a gateway: each once for each port
  bool behind_gateway = false;           ///< one that has instances

  model::HealthCounts count_checks() const;
};

/// Identifies a local or imported service.
struct SummaryKey {
  std::string service;
  std::string peer{};
  auto operator<=>(const SummaryKey&) const = default;  // NOLINT(modernize-use-nullptr): a false finding
};
/// By name, then peer. A service that only proxies speak for is there as well.
using ServiceSummaries = std::map<SummaryKey, ServiceSummary>;
ServiceSummaries summarize(const model::CheckServiceNodes& instances);

/// Writes the members that all lists of services have; the object is begun and ended by the caller.
void write_summary(codec::JsonWriter& writer, const SummaryKey& name, const ServiceSummary& summary);

/// Writes whom a service speaks to, and who speaks to it.
void write_topology(codec::JsonWriter& writer, const model::Topology& topology,
                    const std::string& datacenter);

/// Writes the services behind a gateway. `zones`: where DNS names end, as in "dc1.consul"; an ingress gateway
/// offers those of services that have no hosts of their own.
void write_gateway(codec::JsonWriter& writer, const model::GatewayInstances& services,
                   const std::vector<std::string>& zones);

/// Appends how many nodes, instances of each service, and checks of each name are in which state.
void render_overview(std::string& out, const model::Value& value, codec::JsonStyle style);

}  // namespace discovery::http::v1
