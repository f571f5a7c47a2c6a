#include "lib/cluster/peering/local_cluster.h"

#include <utility>

#include "lib/cluster/state/ca.h"
#include "lib/cluster/state/cluster.h"
#include "lib/cluster/state/reads.h"
#include "lib/foundation/base/go_number.h"
#include "lib/model/catalog/best_address.h"
#include "lib/model/cluster/federation.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/authority.h"

namespace discovery::peering {
namespace {

std::string host_and_port(std::string_view host, std::int64_t port) {
  const std::string name(host);
  return (name.find(':') == std::string::npos ? name : "[" + name + "]") + ":" + std::to_string(port);
}

model::Names gateway_addresses(const state::Snapshot& snapshot, const std::string& datacenter, bool wan) {
  model::Names addresses;
  for (const model::CheckServiceNode& gateway : mesh_gateways(snapshot, datacenter)) {
    const model::BestAddress best = model::best_address(gateway, wan);
    addresses.push_back(host_and_port(best.host, best.port));
  }
  return addresses;
}

model::Names server_addresses(const state::Snapshot& snapshot) {
  model::Names addresses;
  for (const model::CheckServiceNode& server : instances_of(snapshot, model::kConsulService)) {
    const model::Text* const text = server.service->meta.find("grpc_tls_port");
    const Result<std::int64_t> port = base::parse_go_atoi(text == nullptr ? "" : text->view());
    if (port.ok() && *port > 0)
      addresses.push_back(host_and_port(model::best_address(server, true).host, *port));
  }
  return addresses;
}

}  // namespace

std::optional<model::TrustBundle> own_bundle(const state::Snapshot& snapshot) {
  const model::AuthorityPtr authority = state::find_authority(snapshot);
  if (!authority || authority->roots.empty()) return std::nullopt;
  model::TrustBundle bundle;
  bundle.trust_domain = authority->trust_domain();
  for (const model::CaRoot& root : authority->roots)
    bundle.root_pems.push_back(root.root_cert + (root.root_cert.ends_with('\n') ? "" : "\n"));
  return bundle;
}

// The leader keeps them in its federation state, which saves a scan of the catalog.
model::CheckServiceNodes mesh_gateways(const state::Snapshot& snapshot, const std::string& datacenter) {
  const model::FederationStates states = state::federation_states(snapshot, datacenter);
  return states.empty() ? model::CheckServiceNodes() : states.front()->mesh_gateways;
}

bool peers_through_gateways(const state::Snapshot& snapshot) {
  const model::ConfigEntryPtr mesh = state::find_config_entry(snapshot, model::kMesh, model::kMesh);
  return mesh && mesh->root().record("Peering").flag("PeerThroughMeshGateways");
}

Result<model::Names> own_addresses(const state::Snapshot& snapshot, const std::string& datacenter) {
  const bool gateways = peers_through_gateways(snapshot);
  model::Names addresses =
      gateways ? gateway_addresses(snapshot, datacenter, true) : server_addresses(snapshot);
  if (!addresses.empty()) return addresses;
  return state::refused(gateways ? "PeerThroughMeshGateways is set, but no mesh gateway is registered"
                                 : "no server in the catalog has a gRPC TLS port: set ports.grpc_tls");
}

model::Names exit_addresses(const state::Snapshot& snapshot, const std::string& datacenter) {
  return peers_through_gateways(snapshot) ? gateway_addresses(snapshot, datacenter, false) : model::Names();
}

model::Names dial_addresses(const state::Snapshot& snapshot, const std::string& datacenter,
                            const model::Peering& peering) {
  model::Names addresses = exit_addresses(snapshot, datacenter);
  const model::Names& direct = peering.manual_server_addresses.empty() ? peering.peer_server_addresses
                                                                       : peering.manual_server_addresses;
  addresses.insert(addresses.end(), direct.begin(), direct.end());
  return addresses;
}

model::CheckServiceNodes instances_of(const state::Snapshot& snapshot, std::string_view service,
                                      std::string_view peer) {
  model::ListServiceHealth query;
  query.service = service;
  query.peer = peer;
  return std::get<model::CheckServiceNodes>(std::move(state::evaluate(query, snapshot)->value));
}

}  // namespace discovery::peering
