#pragma once

/// \file
/// Catalog records as a peer may see them: no mesh settings, no indexes, and one check without output. Pure.

#include <string>

#include "lib/cluster/state/store.h"
#include "lib/model/query.h"

namespace discovery::peering {

model::CheckServiceNode exported_row(const model::CheckServiceNode& row);

/// What the mesh endpoints of all services that are exported to one peer have in common.
struct MeshExport {
  std::string peer;
  std::string datacenter;
  std::string trust_domain{};
  model::CheckServiceNodes gateways{};  ///< results of exported_row()
};

/// The mesh gateways, presented as the proxies of a service; none if it is not in the mesh.
model::CheckServiceNodes exported_proxies(const state::Snapshot& snapshot, const MeshExport& mesh,
                                          const std::string& service);

}  // namespace discovery::peering
