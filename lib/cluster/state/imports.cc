#include "lib/cluster/state/imports.h"

#include <optional>
#include <utility>
#include <vector>

#include "lib/cluster/state/catalog.h"
#include "lib/cluster/state/virtual_ips.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/catalog/validation.h"
#include "lib/model/mesh/peering.h"

namespace discovery::state {

bool has_imported_services(const Snapshot& snapshot, std::string_view peer, std::string_view node) {
  return snapshot.table<ImportedServiceTable>().any(imports::key(imports::By::kNode, {peer, node}));
}

model::NodePtr find_imported_node(const Snapshot& snapshot, std::string_view peer, std::string_view node) {
  return imports::find<ImportedNodeTable>(snapshot, imports::By::kNode, {peer, node});
}

namespace imports {
namespace {

using model::CheckPtr;
using model::HealthCheck;
using model::Node;
using model::NodePtr;
using model::ServiceInstance;
using model::ServicePtr;

/// Advances an index row and wakes its watches.
void advance(Transaction& tx, std::string_view peer, std::string_view local_row) {
  const std::string name = row(peer, local_row);
  tx.bump(name);
  tx.touched().add(Topic::kImported, name);
}

/// Every change advances the row of at least one table.
void advance_table(Transaction& tx, std::string_view peer, std::string_view local_row) {
  advance(tx, peer, local_row);
  tx.touched().add(Topic::kImported);
}

void advance_service(Transaction& tx, const ServiceInstance& service) {
  advance(tx, service.peer, service_row(service.name));
  if (const std::string_view destination = mesh_destination(service); !destination.empty())
    advance(tx, service.peer, mesh_row(destination));
}

void advance_node(Transaction& tx, std::string_view peer, std::string_view node) {
  advance_table(tx, peer, kNodesRow);
  advance(tx, peer, node_row(node));
}

std::vector<ServicePtr> instances_on(const Transaction& tx, std::string_view peer, std::string_view node) {
  std::vector<ServicePtr> found;
  tx.table<ImportedServiceTable>().scan(key(By::kNode, {peer, node}),
                                        [&](const auto& leaf) { found.push_back(leaf.value()); });
  return found;
}

ServicePtr instance_of(const Transaction& tx, const HealthCheck& check) {
  return find<ImportedServiceTable>(tx, By::kNode, {check.peer, check.node, check.service_id});
}

/// A node check counts for every service of the node.
void advance_check(Transaction& tx, const HealthCheck& check) {
  advance_table(tx, check.peer, kChecksRow);
  if (check.service_id.empty()) {
    for (const ServicePtr& service : instances_on(tx, check.peer, check.node)) advance_service(tx, *service);
  } else if (const ServicePtr service = instance_of(tx, check)) {
    advance_service(tx, *service);
  }
}

std::string key_by_service(const HealthCheck& check) {
  return key(By::kService, {check.peer, check.node, check.service_id, check.check_id});
}

void store_check(Transaction& tx, const CheckPtr& check) {
  const std::string primary = key(By::kNode, {check->peer, check->node, check->check_id});
  const auto* before = tx.table<ImportedCheckTable>().find(primary);
  if (before != nullptr && before->value()->service_id != check->service_id)
    tx.erase<ImportedCheckTable>(key_by_service(*before->value()));
  tx.put<ImportedCheckTable>(primary, check);
  tx.put<ImportedCheckTable>(key_by_service(*check), check);
}

void delete_checks_below(Transaction& tx, const std::string& prefix) {
  std::vector<CheckPtr> checks;
  tx.table<ImportedCheckTable>().scan(prefix, [&](const auto& leaf) { checks.push_back(leaf.value()); });
  for (const CheckPtr& check : checks) imports::delete_check(tx, check->peer, check->node, check->check_id);
}

void store_instance(Transaction& tx, std::string_view node, const ServicePtr& service) {
  const std::string_view peer = service->peer;
  tx.put<ImportedServiceTable>(key(By::kNode, {peer, node, service->id}), service);
  tx.put<ImportedServiceTable>(key(By::kService, {peer, service->name, node, service->id}), service);
  if (const std::string_view destination = mesh_destination(*service); !destination.empty())
    tx.put<ImportedServiceTable>(key(By::kDestination, {peer, destination, node, service->id}), service);
}

void remove_instance(Transaction& tx, std::string_view node, const ServiceInstance& service) {
  const std::string_view peer = service.peer;
  tx.erase<ImportedServiceTable>(key(By::kNode, {peer, node, service.id}));
  tx.erase<ImportedServiceTable>(key(By::kService, {peer, service.name, node, service.id}));
  tx.erase<ImportedServiceTable>(key(By::kDestination, {peer, mesh_destination(service), node, service.id}));
  advance_service(tx, service);
}

/// Drops the index rows that only this removed instance used.
void drop_unused_rows(Transaction& tx, const ServiceInstance& service) {
  const auto drop = [&](By order, std::string_view name, const std::string& local_row) {
    if (name.empty() || tx.table<ImportedServiceTable>().any(key(order, {service.peer, name}))) return;
    tx.drop(row(service.peer, local_row));
    tx.bump(row(service.peer, kExtinctionRow));
  };
  drop(By::kService, service.name, service_row(service.name));
  drop(By::kDestination, mesh_destination(service), mesh_row(mesh_destination(service)));
}

}  // namespace

std::string key(By order, std::initializer_list<std::string_view> names) {
  std::string out(1, static_cast<char>(order));
  for (const std::string_view name : names) {
    for (const char c : name) {
      if (c == '\0' || c == '\1') {
        out += c == '\0' ? "\1\1" : "\1\2";
      } else {
        out += base::to_lower(c);
      }
    }
    out += '\0';
  }
  return out;
}

std::string row(std::string_view peer, std::string_view local_row) {
  return std::string(kPeerRows).append(lower(peer)).append(":").append(local_row);
}

Status ensure_node(Transaction& tx, Node node) {
  node.peer = lower(node.peer);
  if (const Status status = model::check_peer_name(node.peer); !status.ok())
    return refused(std::string(status.message()));
  if (node.name.empty()) return refused("an imported node needs a name");
  const NodePtr namesake = find<ImportedNodeTable>(tx, By::kNode, {node.peer, node.name});
  NodePtr before = find<ImportedNodeTable>(tx, By::kId, {node.peer, node.id});
  if (!node.id.empty() && before != namesake) {
    const CheckPtr serf = find<ImportedCheckTable>(tx, By::kNode, {node.peer, node.name, model::kSerfHealth});
    if (Status status = check_name_holder(node, before != nullptr, namesake, serf); !status.ok())
      return status;
    if (before) imports::delete_node(tx, *before);
  }
  if (!before) before = namesake;
  if (before && before->same_content(node)) return {};
  node.index = {before ? before->index.create : tx.index(), tx.index()};
  advance_node(tx, node.peer, node.name);
  for (const ServicePtr& service : instances_on(tx, node.peer, node.name)) advance_service(tx, *service);
  imports::put_back(tx, std::move(node));
  return {};
}

void ensure_service(Transaction& tx, const Node& node, ServiceInstance service) {
  service.peer = node.peer;
  if (!model::validate_weights(service.weights).ok()) service.weights = {};
  if (const std::string_view destination = mesh_destination(service); !destination.empty()) {
    if (std::optional<std::string> address = assign_address(tx, destination, node.peer))
      service.tagged_addresses[std::string(model::kVirtualTag)] = {*std::move(address), service.port};
  }
  const ServicePtr before = find<ImportedServiceTable>(tx, By::kNode, {node.peer, node.name, service.id});
  if (before && before->same_content(service)) return;
  service.index = {before ? before->index.create : tx.index(), tx.index()};
  tx.share_texts(service);
  const auto stored = std::make_shared<const ServiceInstance>(std::move(service));
  if (before) remove_instance(tx, node.name, *before);
  store_instance(tx, node.name, stored);
  if (before) drop_unused_rows(tx, *before);
  // Its checks now belong to another service.
  if (before && before->name != stored->name) advance(tx, node.peer, kChecksRow);
  advance(tx, node.peer, kServicesRow);
  advance_node(tx, node.peer, node.name);
  advance_service(tx, *stored);
}

Status ensure_check(Transaction& tx, const Node& node, HealthCheck check) {
  check.peer = node.peer;
  if (!check.service_id.empty()) {
    const ServicePtr service = instance_of(tx, check);
    if (!service) return refused("Missing service registration");
    if (check.service_id == service->id) check.service_id = service->id;  // shares the bytes
    check.service_name = service->name;
    check.service_tags = service->tags;
  }
  const CheckPtr before = find<ImportedCheckTable>(tx, By::kNode, {node.peer, node.name, check.check_id});
  if (before && !is_change(*before, check)) return {};
  check.index = {before ? before->index.create : tx.index(), tx.index()};
  if (before && before->service_id != check.service_id) advance_check(tx, *before);
  advance_check(tx, check);
  tx.share_texts(check);
  store_check(tx, std::make_shared<const HealthCheck>(std::move(check)));
  return {};
}

void delete_check(Transaction& tx, std::string_view peer, std::string_view node, std::string_view check_id) {
  const CheckPtr check = find<ImportedCheckTable>(tx, By::kNode, {peer, node, check_id});
  if (!check) return;
  tx.erase<ImportedCheckTable>(key(By::kNode, {peer, node, check_id}));
  tx.erase<ImportedCheckTable>(key_by_service(*check));
  if (check->service_id.empty()) advance(tx, peer, kServicesRow);
  advance_check(tx, *check);
}

void delete_service(Transaction& tx, std::string_view node, const ServiceInstance& service) {
  delete_checks_below(tx, key(By::kService, {service.peer, node, service.id}));
  remove_instance(tx, node, service);
  drop_unused_rows(tx, service);
  release_imported_address(tx, service.name, service.peer);
  advance(tx, service.peer, kChecksRow);
  advance(tx, service.peer, kServicesRow);
  advance_node(tx, service.peer, node);
}

void delete_node(Transaction& tx, const Node& node) {
  for (const ServicePtr& service : instances_on(tx, node.peer, node.name))
    imports::delete_service(tx, node.name, *service);
  delete_checks_below(tx, key(By::kNode, {node.peer, node.name}));
  tx.erase<ImportedNodeTable>(key(By::kId, {node.peer, node.id}));
  tx.erase<ImportedNodeTable>(key(By::kNode, {node.peer, node.name}));
  advance_node(tx, node.peer, node.name);
  tx.drop(row(node.peer, node_row(node.name)));
  tx.bump(row(node.peer, kNodeExtinctionRow));
}

void put_back(Transaction& tx, Node node) {
  if (const NodePtr before = find<ImportedNodeTable>(tx, By::kNode, {node.peer, node.name}))
    tx.erase<ImportedNodeTable>(key(By::kId, {node.peer, before->id}));
  tx.share_texts(node);
  const auto stored = std::make_shared<const Node>(std::move(node));
  if (!stored->id.empty()) tx.put<ImportedNodeTable>(key(By::kId, {stored->peer, stored->id}), stored);
  tx.put<ImportedNodeTable>(key(By::kNode, {stored->peer, stored->name}), stored);
}

void put_back(Transaction& tx, const Node& node, std::shared_ptr<ServiceInstance> service) {
  if (find<ImportedServiceTable>(tx, By::kNode, {node.peer, node.name, service->id})) return;
  service->peer = node.peer;
  store_instance(tx, node.name, std::move(service));
}

void put_back(Transaction& tx, const Node& node, std::shared_ptr<HealthCheck> check) {
  check->peer = node.peer;
  store_check(tx, std::move(check));
}

}  // namespace imports
}  // namespace discovery::state
