#pragma once

/// \file
/// Who speaks to whom in the mesh, as web interfaces draw it.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/records.h"
#include "lib/model/config/shape.h"
#include "lib/model/query.h"

namespace discovery::model {

/// A service that a gateway stands for, and how
/// (https://developer.hashicorp.com/consul/api-docs/catalog#list-services-for-gateway).
struct GatewayService {
  std::string gateway;
  std::string service;
  std::string gateway_kind;
  std::int64_t port = 0;
  std::string protocol;
  std::vector<std::string> hosts;
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  std::string sni;
  bool from_wildcard = false;
  std::string service_kind;  ///< "service", or "destination" outside of the mesh; empty: not known
  RaftIndexes index;
};

template <class Archive, codec::Described<GatewayService> R>
void describe(Archive& archive, R& row) {
  const codec::FieldOptions optional{.omit_empty = true};
  ServiceKey gateway{row.gateway}, service{row.service};
  archive.field("Gateway", gateway);
  archive.field("Service", service);
  if constexpr (!std::is_const_v<R>) {
    row.gateway = std::move(gateway.name);
    row.service = std::move(service.name);
  }
  archive.field("GatewayKind", row.gateway_kind);
  archive.field("Port", row.port, optional);
  archive.field("Protocol", row.protocol, optional);
  archive.field("Hosts", row.hosts, optional);
  archive.field("CAFile", row.ca_file, optional);
  archive.field("CertFile", row.cert_file, optional);
  archive.field("KeyFile", row.key_file, optional);
  archive.field("SNI", row.sni, optional);
  archive.field("FromWildcard", row.from_wildcard, optional);
  archive.field("ServiceKind", row.service_kind, optional);
  archive.field("CreateIndex", row.index.create);
  archive.field("ModifyIndex", row.index.modify);
}

/// Whether intentions let one service connect to another.
struct IntentionDecision {
  bool allowed = false;
  bool has_permissions = false;  ///< requests are told apart, so that nobody can say
  std::string external_source{};
  bool has_exact = false;      ///< an intention names both
  bool default_allow = false;  ///< what counts where no intention says otherwise
};

/// Why a name is a neighbour that only leads to others.
inline constexpr std::string_view kRoutingSource = "routing-config";

struct Neighbour {
  /// Why it is one: kRoutingSource, "proxy-registration", "specific-intention", "wildcard-intention" or
  /// "default-allow".
  std::string source{};
  IntentionDecision intention{};
};

struct Neighbours {
  std::map<std::string, Neighbour> by_name{};
  CheckServiceNodes instances{};  ///< of these services, and of their proxies
};

/// A service, or a gateway, and its neighbours.
struct Topology {
  std::string protocol{};
  bool is_transparent = false;  ///< all its proxies take the connections of any program
  Neighbours upstreams{};
  Neighbours downstreams{};
  bool filtered = false;  ///< some of them are left out for want of rights
};

template <class Archive, codec::Described<IntentionDecision> R>
void describe(Archive& archive, R& decision) {
  archive.field("Allowed", decision.allowed);
  archive.field("HasPermissions", decision.has_permissions);
  archive.field("ExternalSource", decision.external_source);
  archive.field("HasExact", decision.has_exact);
  archive.field("DefaultAllow", decision.default_allow);
}

}  // namespace discovery::model
