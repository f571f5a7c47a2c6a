#pragma once

/// \file
/// What datacenters say of how they are reached: through their mesh gateways
/// (https://developer.hashicorp.com/consul/docs/connect/gateways/mesh-gateway/wan-federation-via-mesh-gateways).

#include <string>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/catalog/records.h"

namespace discovery::model {

/// One datacenter's word.
struct FederationState {
  std::string datacenter;
  std::vector<CheckServiceNode> mesh_gateways;
  std::string updated_at;          ///< RFC 3339, UTC
  Index primary_modify_index = 0;  ///< where it was changed last in the datacenter that leads all others
  RaftIndexes index;
};

/// A gateway that is read; what is written goes by the list beside the record.
template <class Archive>
void describe(Archive& archive, CheckServiceNode& row) {
  archive.field("Node", row.node);
  archive.field("Service", row.service);
  archive.field("Checks", row.checks);
}

template <class Archive, codec::Described<FederationState> R>
void describe(Archive& archive, R& state) {
  archive.field("Datacenter", state.datacenter);
  archive.field("MeshGateways", state.mesh_gateways, {.omit_empty = true});
  archive.time("UpdatedAt", state.updated_at);
  archive.field("PrimaryModifyIndex", state.primary_modify_index);
  archive.field("CreateIndex", state.index.create);
  archive.field("ModifyIndex", state.index.modify);
}

}  // namespace discovery::model
