#include "lib/cluster/peering/exported_rows.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "lib/cluster/peering/messages.h"
#include "lib/cluster/state/exports.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/spiffe.h"

namespace discovery::peering {
namespace {

std::string_view overall_status(const model::Checks& checks) {
  std::string_view worst = model::kPassing;
  for (const model::CheckPtr& check : checks) {
    if (check->check_id == "_node_maintenance" || check->check_id.view().starts_with("_service_maintenance:"))
      return model::kImportedMaintenance;
    if (check->status != model::kPassing &&
        (worst == model::kPassing || worst == model::kWarning || check->status == model::kCritical))
      worst = check->status.view();
  }
  return worst;
}

model::CheckServiceNode with_overall_check(model::NodePtr node, model::ServicePtr service,
                                           const model::Checks& checks) {
  model::CheckServiceNode row{std::move(node), std::move(service), {}};
  if (checks.empty()) return row;
  auto check = std::make_shared<model::HealthCheck>();
  check->node = row.node->name;
  check->check_id = row.service->id + ":overall-check";
  check->name = "overall-check";
  check->status = overall_status(checks);
  check->service_id = row.service->id;
  check->service_name = row.service->name;
  row.checks.push_back(std::move(check));
  return row;
}

/// Null if the service's chain is invalid or leads to the servers.
std::shared_ptr<const model::PeerMeta> peer_meta(const state::Snapshot& snapshot, const MeshExport& mesh,
                                                 const std::string& service) {
  const auto chain = model::compile_chain({service, mesh.datacenter, mesh.trust_domain},
                                          [&](std::string_view kind, std::string_view name) {
                                            return state::find_config_entry(snapshot, kind, name);
                                          });
  if (!chain.ok()) return nullptr;
  auto meta = std::make_shared<model::PeerMeta>();
  meta->protocol = chain->protocol;
  meta->sni = {service + ".default.default." + mesh.peer + ".external." + mesh.trust_domain};
  model::Names& ids = meta->spiffe_ids;
  ids = {model::service_uri(mesh.trust_domain, mesh.datacenter, service),
         "spiffe://" + mesh.trust_domain + "/gateway/mesh/dc/" + mesh.datacenter};
  // The gateway terminates TLS for HTTP. Other protocols pass through, so the targets themselves answer.
  const bool terminated =
      chain->protocol == "http" || chain->protocol == "http2" || chain->protocol == "grpc";
  for (const auto& [name, target] : chain->targets) {
    if (target.service == model::kConsulService) return nullptr;
    if (terminated || !target.peer.empty()) continue;
    std::string id = model::service_uri(mesh.trust_domain, target.datacenter, target.service);
    if (std::find(ids.begin(), ids.end(), id) == ids.end()) ids.push_back(std::move(id));
  }
  return meta;
}

}  // namespace

model::CheckServiceNode exported_row(const model::CheckServiceNode& row) {
  auto node = std::make_shared<model::Node>(*row.node);
  auto service = std::make_shared<model::ServiceInstance>(*row.service);
  node->index = service->index = {};
  service->proxy = nullptr;
  service->connect = {};
  service->ports.clear();
  service->tagged_addresses.erase(std::string(model::kVirtualTag));
  return with_overall_check(std::move(node), std::move(service), row.checks);
}

model::CheckServiceNodes exported_proxies(const state::Snapshot& snapshot, const MeshExport& mesh,
                                          const std::string& service) {
  if (mesh.gateways.empty() || mesh.trust_domain.empty() || !state::is_in_mesh(snapshot, service)) return {};
  const auto meta = peer_meta(snapshot, mesh, service);
  if (!meta) return {};
  model::CheckServiceNodes rows;
  for (const model::CheckServiceNode& gateway : mesh.gateways) {
    const std::string suffix = "-instance-" + std::to_string(rows.size());
    auto destination = std::make_shared<model::ConnectProxy>();
    destination->destination_service_name = service;
    destination->destination_service_id = service + suffix;
    auto proxy = std::make_shared<model::ServiceInstance>();
    proxy->kind = model::kConnectProxy;
    proxy->name = service + std::string(kProxySuffix);
    proxy->id = proxy->name.str() + suffix;
    proxy->address = gateway.service->address;
    proxy->tagged_addresses = gateway.service->tagged_addresses;
    proxy->port = gateway.service->port;
    proxy->weights = gateway.service->weights;
    proxy->proxy = std::move(destination);
    proxy->connect.peer_meta = meta;
    rows.push_back(with_overall_check(gateway.node, std::move(proxy), gateway.checks));
  }
  return rows;
}

}  // namespace discovery::peering
