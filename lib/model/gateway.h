#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "lib/codec/describe.h"
#include "lib/model/forward.h"
#include "lib/model/records.h"
#include "lib/model/shape.h"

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
  constexpr codec::FieldOptions kOmitted{.omit_empty = true};
  ServiceKey gateway{row.gateway}, service{row.service};
  archive.field("Gateway", gateway);
  archive.field("Service", service);
  if constexpr (!std::is_const_v<R>) {
    row.gateway = std::move(gateway.name);
    row.service = std::move(service.name);
  }
  archive.field("GatewayKind", row.gateway_kind);
  archive.field("Port", row.port, kOmitted);
  archive.field("Protocol", row.protocol, kOmitted);
  archive.field("Hosts", row.hosts, kOmitted);
  archive.field("CAFile", row.ca_file, kOmitted);
  archive.field("CertFile", row.cert_file, kOmitted);
  archive.field("KeyFile", row.key_file, kOmitted);
  archive.field("SNI", row.sni, kOmitted);
  archive.field("FromWildcard", row.from_wildcard, kOmitted);
  archive.field("ServiceKind", row.service_kind, kOmitted);
  archive.field("CreateIndex", row.index.create);
  archive.field("ModifyIndex", row.index.modify);
}

}  // namespace discovery::model
