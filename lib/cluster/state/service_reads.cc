#include "lib/cluster/state/service_reads.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/mesh_reads.h"
#include "lib/cluster/state/protection.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/topology.h"

namespace discovery::state {
namespace {

/// An instance with its node, if it has the query's tags and node metadata.
template <class Query>
std::optional<model::ServiceNode> match_instance(const Query& query, std::string_view node_key,
                                                 const model::ServicePtr& instance,
                                                 const Snapshot& snapshot) {
  for (const std::string& tag : query.tags) {
    const auto is_tag = [&](const model::Text& own) { return base::equal_ignoring_case(own, tag); };
    if (std::none_of(instance->tags.begin(), instance->tags.end(), is_tag)) return std::nullopt;
  }
  const auto* node = snapshot.table<NodeTable>().find(node_key);
  if (node == nullptr || !node->value()->meta.contains_all(query.node_meta)) return std::nullopt;
  return model::ServiceNode{node->value(), instance};
}

struct Selection {
  std::vector<model::ServiceNode> rows;
  IndexRule index;
  Touched touched;
};

/// The instances that count as a service's in a role, with their nodes, in order of node and id.
template <class Query>
Selection select_instances(const Query& query, const Snapshot& snapshot, std::uint16_t rows_if_unknown) {
  Selection selection;
  const std::string service = lower(query.service);
  const auto take = [&](std::string_view node_key, const model::ServicePtr& instance) {
    if (auto row = match_instance(query, node_key, instance, snapshot))
      selection.rows.push_back(*std::move(row));
  };

  /// Takes the gateways that lead to the service.
  const auto take_gateways = [&](std::string_view kind) {
    selection.touched.add(Topic::kGatewaysTo);
    selection.touched.add(Topic::kGatewaysTo, service);
    Index& index = selection.index.fixed;
    index = std::max(index, snapshot.index(kGatewayExtinctionRow));
    std::string last;
    for (const model::GatewayServicePtr& row : rows_to_service(snapshot, service)) {
      if (row->gateway_kind != kind) continue;
      index = std::max(index, row->index.modify);
      const std::string gateway = lower(row->gateway);
      if (std::exchange(last, gateway) == gateway) continue;  // on another port
      const std::string prefix = table_key({gateway, ""});
      snapshot.table<InstanceTable>().scan(prefix, [&](const InstanceTable::Leaf& leaf) {
        take(node_part(leaf.key().substr(prefix.size())), leaf.value());
      });
      selection.touched.add(Topic::kService, gateway);
      const Index own = snapshot.index(service_row(gateway));
      index = std::max(index, own == 0 ? snapshot.index(kExtinctionRow) : own);
    }
  };

  selection.index = {0, rows_if_unknown, service};
  switch (query.role) {
    case model::ServiceRole::kPlain: {
      const std::string prefix = table_key({service, ""});
      snapshot.table<InstanceTable>().scan(prefix, [&](const InstanceTable::Leaf& leaf) {
        take(node_part(leaf.key().substr(prefix.size())), leaf.value());
      });
      selection.touched.add(Topic::kService, service);
      break;
    }
    case model::ServiceRole::kConnect: {
      const std::string prefix = table_key({service, ""});
      selection.index.own = IndexRule::Own::kMesh;
      std::set<std::string> names;
      snapshot.table<ConnectTable>().scan(prefix, [&](const ConnectTable::Leaf& leaf) {
        names.insert(lower(leaf.value()->name));
        take(node_part(leaf.key().substr(prefix.size())), leaf.value());
      });
      selection.touched.add(Topic::kMeshService, service);
      for (const std::string& name : names) {
        selection.touched.add(Topic::kService, name);
        selection.index.fixed = std::max(selection.index.fixed, snapshot.index(service_row(name)));
      }
      take_gateways(model::kTerminatingGateway);
      break;
    }
    case model::ServiceRole::kIngress:
      selection.index = {};
      take_gateways(model::kIngressGateway);
      break;
    case model::ServiceRole::kAny:
      snapshot.table<ServiceTable>().scan(
          "", [&](const ServiceTable::Leaf& leaf) { take(node_part(leaf.key()), leaf.value()); });
      selection.index.name.clear();
      // The list of all services shows which are behind gateways; for `*` that depends on their protocol.
      selection.index.rows |= IndexRule::kGateways;
      for (const model::GatewayServicePtr& any : rows_to_service(snapshot, "*")) {
        if (any->gateway_kind == model::kIngressGateway) selection.index.rows |= IndexRule::kConfig;
      }
      for (const Topic topic : {Topic::kNodes, Topic::kServices, Topic::kChecks, Topic::kGateway})
        selection.touched.add(topic);
      break;
  }
  return selection;
}

model::Checks checks_of_instance(const model::ServiceNode& row, const Snapshot& snapshot) {
  model::Checks checks;
  append_checks(snapshot, row.node->name, "", checks);
  append_checks(snapshot, row.node->name, row.service->id, checks);
  return checks;
}

}  // namespace

void append_checks(const Snapshot& snapshot, std::string_view node, std::string_view service_id,
                   std::vector<model::CheckPtr>& out) {
  snapshot.table<ServiceCheckTable>().scan(
      table_key({node, service_id, ""}),
      [&](const ServiceCheckTable::Leaf& leaf) { out.push_back(leaf.value()); });
}

Evaluation read_instances(const model::ListServiceInstances& query, const Snapshot& snapshot) {
  Selection selection = select_instances(query, snapshot, IndexRule::kNodes | IndexRule::kServices);
  Evaluation result{std::move(selection.rows), std::move(selection.index), std::move(selection.touched)};
  if (query.merged) merge_central_config(result, snapshot);
  return result;
}

Evaluation read_health(const model::ListServiceHealth& query, const Snapshot& snapshot) {
  Selection selection =
      select_instances(query, snapshot, IndexRule::kNodes | IndexRule::kServices | IndexRule::kChecks);
  std::vector<model::CheckServiceNode> rows;
  rows.reserve(selection.rows.size());
  ProtectedInstances protection(snapshot);
  const std::string service = lower(query.service);
  const bool protects_sidecars = query.role == model::ServiceRole::kConnect &&
                                 snapshot.table<ProtectionTable>().find(service) != nullptr;
  if (protects_sidecars) {
    selection.touched.add(Topic::kService, service);
    selection.index.fixed = std::max(selection.index.fixed, snapshot.index(service_row(service)));
  }
  for (model::ServiceNode& row : selection.rows) {
    model::Checks checks = checks_of_instance(row, snapshot);
    const bool passing = std::all_of(checks.begin(), checks.end(), [](const model::CheckPtr& check) {
      return check->status == model::kPassing;
    });
    const bool is_protected = !passing && (protection.contains(*row.service) ||
                                           (protects_sidecars && protection.contains_sidecar(row, checks)));
    if (!passing && !is_protected && !model::meets_health(query, checks)) continue;
    rows.push_back({std::move(row.node), std::move(row.service), std::move(checks), is_protected});
  }
  Evaluation result{model::CheckServiceNodes(std::move(rows)), std::move(selection.index),
                    std::move(selection.touched)};
  if (query.merged) merge_central_config(result, snapshot);
  return result;
}

bool has_independent_rows(const model::ListServiceHealth& query, std::string_view changed_service,
                          const Snapshot& snapshot) {
  const std::string service = lower(query.service);
  const auto policies = snapshot.table<ProtectionTable>();
  if (!query.peer.empty() || query.merged || policies.find(service) != nullptr ||
      policies.find(changed_service) != nullptr)
    return false;
  if (query.role != model::ServiceRole::kConnect) return query.role == model::ServiceRole::kPlain;
  const auto gateways = rows_to_service(snapshot, service);
  return std::none_of(gateways.begin(), gateways.end(), [](const model::GatewayServicePtr& row) {
    return row->gateway_kind == model::kTerminatingGateway;
  });
}

std::optional<model::CheckServiceNode> read_health_row(const model::ListServiceHealth& query,
                                                       std::string_view instance, const Snapshot& snapshot) {
  const std::string key = table_key({query.service, instance});
  const auto* leaf = query.role == model::ServiceRole::kConnect ? snapshot.table<ConnectTable>().find(key)
                                                                : snapshot.table<InstanceTable>().find(key);
  if (leaf == nullptr) return std::nullopt;
  std::optional<model::ServiceNode> row = match_instance(query, node_part(instance), leaf->value(), snapshot);
  if (!row) return std::nullopt;
  model::Checks checks = checks_of_instance(*row, snapshot);
  if (!model::meets_health(query, checks)) return std::nullopt;
  return model::CheckServiceNode{std::move(row->node), std::move(row->service), std::move(checks)};
}

}  // namespace discovery::state
