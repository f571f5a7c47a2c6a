#include "lib/cluster/state/reads.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "lib/cluster/state/acl.h"
#include "lib/cluster/state/ca.h"
#include "lib/cluster/state/catalog.h"
#include "lib/cluster/state/cluster.h"
#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/import_reads.h"
#include "lib/cluster/state/kv.h"
#include "lib/cluster/state/kv_history.h"
#include "lib/cluster/state/mesh_reads.h"
#include "lib/cluster/state/peerings.h"
#include "lib/cluster/state/protection.h"
#include "lib/cluster/state/service_reads.h"
#include "lib/cluster/state/sessions.h"
#include "lib/cluster/state/txn.h"
#include "lib/cluster/state/usage.h"
#include "lib/model/cluster/autopilot.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/topology.h"

namespace discovery::state {
namespace {

using model::CheckPtr;
using model::HealthCheck;
using model::Labels;
using model::NodePtr;
using model::ServicePtr;

NodePtr find_node(const Snapshot& snapshot, std::string_view name) {
  const auto* leaf = snapshot.table<NodeTable>().find(lower(name));
  return leaf == nullptr ? nullptr : leaf->value();
}

Evaluation read(const model::GetKey& query, const Snapshot& snapshot) { return read_key(query, snapshot); }
Evaluation read(const model::ListKeysWithValues& query, const Snapshot& snapshot) {
  return read_entries(query, snapshot);
}
Evaluation read(const model::ListKeys& query, const Snapshot& snapshot) {
  return read_key_names(query, snapshot);
}
Evaluation read(const model::ListKeyVersions& query, const Snapshot& snapshot) {
  return read_versions(query, snapshot);
}
Evaluation read(const model::ListHistoryPolicies&, const Snapshot& snapshot) {
  return read_history_policies(snapshot);
}
Evaluation read(const model::ListProtections& query, const Snapshot& snapshot) {
  return read_protections(query, snapshot);
}

Evaluation read(const model::ListNodes& query, const Snapshot& snapshot) {
  Evaluation result{model::Nodes{}, {0, IndexRule::kNodes}, {}};
  auto& nodes = std::get<model::Nodes>(result.value);
  snapshot.table<NodeTable>().scan("", [&](const NodeTable::Leaf& leaf) {
    if (leaf.value()->meta.contains_all(query.node_meta)) nodes.push_back(leaf.value());
  });
  result.touched.add(Topic::kNodes);
  return result;
}

/// With metadata the nodes decide, so their services are walked; without, the summaries tell it all.
Evaluation read(const model::ListServices& query, const Snapshot& snapshot) {
  Evaluation result{model::ServiceTags{}, {0, IndexRule::kServices}, {}};
  auto& services = std::get<model::ServiceTags>(result.value);
  result.touched.add(Topic::kServices);
  if (query.node_meta.empty()) {
    snapshot.table<ServiceNameTable>().scan("", [&](const ServiceNameTable::Leaf& leaf) {
      auto& row = services.emplace_back(leaf.value()->name, model::Tags());
      for (const auto& [tag, count] : leaf.value()->tags) row.second.push_back(tag);
    });
    return result;
  }
  Evaluation instances = read_all_instances(query, snapshot);
  instances.value = tags_by_service(std::get<model::ServiceNodes>(instances.value));
  return instances;
}

}  // namespace

Evaluation read_all_instances(const model::ListServices& query, const Snapshot& snapshot) {
  if (!query.peer.empty()) return read_imported_instances(query, snapshot);
  Evaluation result{model::ServiceNodes{}, {0, IndexRule::kServices | IndexRule::kNodes}, {}};
  auto& rows = std::get<model::ServiceNodes>(result.value);
  snapshot.table<NodeTable>().scan("", [&](const NodeTable::Leaf& node) {
    if (!node.value()->meta.contains_all(query.node_meta)) return;
    snapshot.table<ServiceTable>().scan(table_key({node.key(), ""}), [&](const ServiceTable::Leaf& leaf) {
      rows.push_back({node.value(), leaf.value()});
    });
  });
  result.touched.add(Topic::kServices);
  result.touched.add(Topic::kNodes);
  return result;
}

model::ServiceTags tags_by_service(const model::ServiceNodes& instances) {
  std::map<model::Text, std::set<model::Text>> found;
  for (const model::ServiceNode& row : instances) {
    found[row.service->name].insert(row.service->tags.begin(), row.service->tags.end());
  }
  model::ServiceTags services;
  for (auto& [name, tags] : found) services.emplace_back(name, model::Tags(tags.begin(), tags.end()));
  return services;
}

namespace {

Evaluation read(const model::ListServiceInstances& query, const Snapshot& snapshot) {
  return read_instances(query, snapshot);
}
Evaluation read(const model::ListServiceHealth& query, const Snapshot& snapshot) {
  return read_health(query, snapshot);
}

Evaluation read(const model::GetNodeServices& query, const Snapshot& snapshot) {
  Evaluation result{model::NodeServices{}, {}, {}};
  auto& value = std::get<model::NodeServices>(result.value);
  result.touched.add(Topic::kNode, lower(query.node));
  value.node = find_node(snapshot, query.node);
  result.index.rows = IndexRule::kNodeExtinction;
  if (value.node) {
    result.index.name = lower(query.node);
    result.index.own = IndexRule::Own::kNode;
  } else if (may_be_id(query.node)) {  // which node has it may change with any node
    value.node = find_node_by_id(snapshot, query.node);
    result.index.rows |= IndexRule::kNodes;
    result.touched.add(Topic::kNodes);
    result.touched.add(Topic::kServices);
  }
  if (!value.node) return result;
  snapshot.table<ServiceTable>().scan(table_key({value.node->name, ""}), [&](const ServiceTable::Leaf& leaf) {
    value.services.push_back(leaf.value());
  });
  if (query.merged) merge_central_config(result, snapshot);
  return result;
}

Evaluation read(const model::ListNodeDetails& query, const Snapshot& snapshot) {
  Evaluation result{
      model::NodeDetails{}, {0, IndexRule::kNodes | IndexRule::kServices | IndexRule::kChecks}, {}};
  const auto take = [&](const NodePtr& node) {
    model::NodeDetail row{node, {}, {}};
    const std::string prefix = table_key({node->name, ""});
    snapshot.table<ServiceTable>().scan(
        prefix, [&](const ServiceTable::Leaf& leaf) { row.services.push_back(leaf.value()); });
    snapshot.table<CheckTable>().scan(
        prefix, [&](const CheckTable::Leaf& leaf) { row.checks.push_back(leaf.value()); });
    std::get<model::NodeDetails>(result.value).push_back(std::move(row));
  };
  if (!query.node.empty()) {
    if (const NodePtr node = find_node(snapshot, query.node)) take(node);
    result.touched.add(Topic::kNode, lower(query.node));
    result.touched.add(Topic::kNodeChecks, lower(query.node));
    return result;
  }
  snapshot.table<NodeTable>().scan("", [&](const NodeTable::Leaf& leaf) { take(leaf.value()); });
  for (const Topic topic : {Topic::kNodes, Topic::kServices, Topic::kChecks}) result.touched.add(topic);
  return result;
}

Evaluation read(const model::FindNodeByAddress& query, const Snapshot& snapshot) {
  Evaluation result{model::Nodes{}, {0, IndexRule::kNodes}, {}};
  snapshot.table<NodeTable>().scan("", [&](const NodeTable::Leaf& leaf) {
    if (leaf.value()->address != query.address) return true;
    std::get<model::Nodes>(result.value).push_back(leaf.value());
    return false;
  });
  result.touched.add(Topic::kNodes);
  return result;
}

Evaluation read(const model::FindServiceByAddress& query, const Snapshot& snapshot) {
  Evaluation result{model::ServiceNodes{}, {0, IndexRule::kNodes | IndexRule::kServices}, {}};
  snapshot.table<ServiceTable>().scan("", [&](const ServiceTable::Leaf& leaf) {
    if (leaf.value()->address != query.address) return true;
    const auto* node = snapshot.table<NodeTable>().find(node_part(leaf.key()));
    if (node == nullptr) return true;
    std::get<model::ServiceNodes>(result.value).push_back({node->value(), leaf.value()});
    return false;
  });
  result.touched.add(Topic::kServices);
  result.touched.add(Topic::kNodes);
  return result;
}

Evaluation read(const model::ListNodeChecks& query, const Snapshot& snapshot) {
  Evaluation result{model::Checks{}, {0, IndexRule::kChecks}, {}};
  snapshot.table<CheckTable>().scan(table_key({query.node, ""}), [&](const CheckTable::Leaf& leaf) {
    std::get<model::Checks>(result.value).push_back(leaf.value());
  });
  result.touched.add(Topic::kNodeChecks, lower(query.node));
  return result;
}

/// Whether the check's node has this metadata. An answer that is chosen so changes with the nodes, too: its
/// index is at least that of the latest change of one that was looked at.
bool node_matches(const Snapshot& snapshot, const HealthCheck& check, const Labels& wanted,
                  Evaluation& result) {
  if (wanted.empty()) return true;
  const NodePtr node = find_node(snapshot, check.node);
  if (!node) return false;
  result.index.fixed = std::max(result.index.fixed, node->index.modify);
  return node->meta.contains_all(wanted);
}

Evaluation read(const model::ListServiceChecks& query, const Snapshot& snapshot) {
  Evaluation result{model::Checks{}, {0, IndexRule::kChecks}, {}};
  auto& out = std::get<model::Checks>(result.value);
  const std::string prefix = table_key({query.service, ""});
  snapshot.table<InstanceTable>().scan(prefix, [&](const InstanceTable::Leaf& leaf) {
    std::vector<CheckPtr> checks;
    append_checks(snapshot, node_part(leaf.key().substr(prefix.size())), leaf.value()->id, checks);
    for (CheckPtr& check : checks) {
      if (node_matches(snapshot, *check, query.node_meta, result)) out.push_back(std::move(check));
    }
  });
  result.touched.add(Topic::kServiceChecks, lower(query.service));
  result.touched.add(Topic::kService, lower(query.service));
  if (!query.node_meta.empty()) result.touched.add(Topic::kNodes);
  return result;
}

Evaluation read(const model::ListChecksInState& query, const Snapshot& snapshot) {
  Evaluation result{model::Checks{}, {0, IndexRule::kChecks}, {}};
  if (!query.node_meta.empty()) result.touched.add(Topic::kNodes);
  auto& out = std::get<model::Checks>(result.value);
  const std::string state = lower(query.state);
  const auto take = [&](const CheckPtr& check) {
    if (node_matches(snapshot, *check, query.node_meta, result)) out.push_back(check);
  };
  if (state == "any") {
    snapshot.table<CheckTable>().scan("", [&](const CheckTable::Leaf& leaf) { take(leaf.value()); });
    result.touched.add(Topic::kChecks);
    return result;
  }
  result.touched.add(Topic::kCheckState, state);
  if (state == model::kPassing) {
    snapshot.table<CheckTable>().scan("", [&](const CheckTable::Leaf& leaf) {
      if (leaf.value()->status == model::kPassing) take(leaf.value());
    });
  } else {
    snapshot.table<FailingCheckTable>().scan(
        table_key({state, ""}), [&](const FailingCheckTable::Leaf& leaf) { take(leaf.value()); });
  }
  return result;
}

Evaluation read(const model::ReadTxn& query, const Snapshot& snapshot) {
  return evaluate_txn(query, snapshot);
}

Evaluation read(const model::ListCoordinates& query, const Snapshot& snapshot) {
  Evaluation result{model::Coordinates{}, {0, IndexRule::kCoordinates}, {}};
  const std::string prefix = query.node.empty() ? std::string() : table_key({query.node, ""});
  snapshot.table<CoordinateTable>().scan(prefix, [&](const CoordinateTable::Leaf& leaf) {
    if (query.segment && leaf.value()->segment != *query.segment) return;
    std::get<model::Coordinates>(result.value).push_back(leaf.value());
  });
  result.touched.add(Topic::kCoordinates);
  return result;
}

Evaluation read(const model::GetSession& query, const Snapshot& snapshot) {
  Evaluation result{model::Sessions{}, {0, IndexRule::kSessions}, {}};
  const auto key = model::SessionKey::parse(query.id);
  if (!key) return result;
  if (model::SessionPtr session = find_session(snapshot, *key)) {
    std::get<model::Sessions>(result.value).push_back(std::move(session));
  }
  result.touched.add(Topic::kSession, key->view());
  return result;
}

Evaluation read(const model::ListSessions&, const Snapshot& snapshot) {
  Evaluation result{model::Sessions{}, {0, IndexRule::kSessions}, {}};
  auto& sessions = std::get<model::Sessions>(result.value);
  snapshot.table<SessionTable>().scan(
      "", [&](const SessionTable::Leaf& leaf) { sessions.push_back(leaf.value()); });
  result.touched.add(Topic::kSessions);
  return result;
}

Evaluation read(const model::ListNodeSessions& query, const Snapshot& snapshot) {
  Evaluation result{model::Sessions{}, {0, IndexRule::kSessions}, {}};
  auto& sessions = std::get<model::Sessions>(result.value);
  // A session has a row for each of its checks.
  snapshot.table<SessionCheckTable>().scan(
      table_key({query.node, ""}),
      [&](const SessionCheckTable::Leaf& leaf) { sessions.push_back(leaf.value()); });
  std::sort(sessions.begin(), sessions.end(), [](const auto& a, const auto& b) { return a->id < b->id; });
  sessions.erase(std::unique(sessions.begin(), sessions.end()), sessions.end());
  result.touched.add(Topic::kNodeSessions, lower(query.node));
  return result;
}

Evaluation read(const model::ListLockedKeys&, const Snapshot& snapshot) {
  Evaluation result{model::KvEntries{}, {0, IndexRule::kKv | IndexRule::kTombstones}, {}};
  snapshot.table<HolderTable>().scan("", [&](const HolderTable::Leaf& leaf) {
    if (const model::KvEntry* entry = snapshot.table<KvTable>().find(leaf.key()); entry != nullptr)
      std::get<model::KvEntries>(result.value).push_back(model::KvEntryRef::share(entry));
  });
  result.touched.add(Topic::kKeyPrefix);
  return result;
}

Evaluation read(const model::CountRecords&, const Snapshot& snapshot) {
  constexpr std::uint16_t kAll = IndexRule::kNodes | IndexRule::kServices | IndexRule::kChecks |
                                 IndexRule::kKv | IndexRule::kTombstones | IndexRule::kSessions;
  Evaluation result{model::Counts{{"nodes", snapshot.table<NodeTable>().count()},
                                  {"services", snapshot.table<ServiceNameTable>().count()},
                                  {"instances", snapshot.table<ServiceTable>().count()},
                                  {"checks", snapshot.table<CheckTable>().count()},
                                  {"keys", snapshot.table<KvTable>().count()},
                                  {"sessions", snapshot.table<SessionTable>().count()}},
                    {0, kAll},
                    {}};
  auto& counts = std::get<model::Counts>(result.value);
  const model::Counts usage = usage_counts(snapshot, counts[2].number);
  counts.insert(counts.end(), usage.begin(), usage.end());
  for (const Topic topic :
       {Topic::kNodes, Topic::kServices, Topic::kChecks, Topic::kSessions, Topic::kKeyPrefix})
    result.touched.add(topic);
  return result;
}

/// Who was told nothing does as by default.
Evaluation read(const model::GetAutopilotConfig&, const Snapshot& snapshot) {
  model::AutopilotConfigPtr config = find_autopilot(snapshot);
  if (!config) config = std::make_shared<const model::AutopilotConfig>();
  Evaluation result{model::AutopilotConfigs{std::move(config)}, {0, IndexRule::kAutopilot}, {}};
  result.touched.add(Topic::kAutopilot);
  return result;
}

Evaluation read(const model::ListFederationStates& query, const Snapshot& snapshot) {
  Evaluation result{federation_states(snapshot, query.datacenter), {0, IndexRule::kFederation}, {}};
  result.touched.add(Topic::kFederation);
  return result;
}

Evaluation read(const model::GetAclRecord& query, const Snapshot& snapshot) {
  Evaluation result{get_acl_record(snapshot, query), {snapshot.index(acl_row(query.kind))}, {}};
  result.touched.add(Topic::kAcl);
  return result;
}

Evaluation read(const model::ListLoginMethods&, const Snapshot& snapshot) {
  Evaluation result{model::AclRecords{}, {snapshot.index(acl_row(model::AclKind::kAuthMethod))}, {}};
  for (const model::AclRecord& record : list_acl_records(snapshot, {.kind = model::AclKind::kAuthMethod})) {
    const model::AuthMethod& method = *std::get<model::AuthMethodPtr>(record);
    if (method.type != model::kOidc) continue;
    std::get<model::AclRecords>(result.value)
        .emplace_back(std::make_shared<const model::AuthMethod>(model::AuthMethod{
            .name = method.name, .type = method.type, .display_name = method.display_name}));
  }
  result.touched.add(Topic::kAcl);
  return result;
}

Evaluation read(const model::ListAclRecords& query, const Snapshot& snapshot) {
  Evaluation result{list_acl_records(snapshot, query), {snapshot.index(acl_row(query.kind))}, {}};
  result.touched.add(Topic::kAcl);
  return result;
}

/// One that is there has an index of its own.
Evaluation read(const model::ListPeerings& query, const Snapshot& snapshot) {
  Evaluation result{model::Peerings{}, {0, IndexRule::kPeerings}, {}};
  result.touched.add(Topic::kPeerings);
  if (query.name.empty()) {
    result.value = list_peerings(snapshot);
  } else if (model::PeeringPtr peering = find_peering(snapshot, query.name)) {
    result.index = {peering->index.modify};
    result.value = model::Peerings{std::move(peering)};
  }
  return result;
}

Evaluation read(const model::GetAuthority&, const Snapshot& snapshot) {
  Evaluation result{model::Authorities{}, {0, IndexRule::kAuthority}, {}};
  if (model::AuthorityPtr authority = find_authority(snapshot)) {
    result.index.fixed = authority->config.index.modify;
    std::get<model::Authorities>(result.value).push_back(std::move(authority));
  }
  result.touched.add(Topic::kAuthority);
  return result;
}

}  // namespace

Index IndexRule::resolve(const Snapshot& snapshot) const {
  if (own == Own::kPeer) return std::max(fixed, absent_import_index(snapshot, name));
  if (!name.empty()) {
    Index index = snapshot.index(own == Own::kNode   ? node_row(name)
                                 : own == Own::kMesh ? mesh_row(name)
                                                     : service_row(name));
    if (index == 0 && own != Own::kNode) index = snapshot.index(kExtinctionRow);
    if (index == 0 && own == Own::kMesh) index = snapshot.index(service_row(name));
    if (index != 0) return std::max(fixed, index);
  }
  static constexpr std::pair<Rows, std::string_view> kRows[] = {{kNodes, kNodesRow},
                                                                {kServices, kServicesRow},
                                                                {kChecks, kChecksRow},
                                                                {kKv, kKvRow},
                                                                {kTombstones, kTombstonesRow},
                                                                {kCoordinates, kCoordinatesRow},
                                                                {kSessions, kSessionsRow},
                                                                {kNodeExtinction, kNodeExtinctionRow},
                                                                {kAuthority, kAuthorityRow},
                                                                {kConfig, kConfigRow},
                                                                {kQueries, kQueriesRow},
                                                                {kAutopilot, kAutopilotRow},
                                                                {kFederation, kFederationRow},
                                                                {kPeerings, kPeeringRow},
                                                                {kVirtualAddresses, kVirtualAddressRow},
                                                                {kGateways, kGatewayRow}};
  Index index = fixed;
  for (const auto& [bit, row] : kRows) {
    if ((rows & bit) != 0) index = std::max(index, snapshot.index(row));
  }
  return index;
}

std::optional<Evaluation> evaluate(const model::Query& query, const Snapshot& snapshot) {
  return std::visit(
      [&](const auto& asked) -> std::optional<Evaluation> {
        if constexpr (requires { read_imported(asked, snapshot); }) {
          if (!asked.peer.empty()) return read_imported(asked, snapshot);
        }
        if constexpr (requires { read(asked, snapshot); }) {
          return read(asked, snapshot);
        } else {
          return evaluate_mesh(query, snapshot);
        }
      },
      query);
}

bool may_be_id(std::string_view name) {
  return name.size() > 1 && name.find_first_not_of("0123456789abcdefABCDEF-") == std::string_view::npos;
}

NodePtr find_node_by_id(const Snapshot& snapshot, std::string_view beginning) {
  NodePtr found;
  bool ambiguous = false;
  snapshot.table<NodeIdTable>().scan(lower(beginning), [&](const NodeIdTable::Leaf& leaf) {
    ambiguous = found != nullptr;
    found = leaf.value();
    return !ambiguous;
  });
  return ambiguous ? nullptr : found;
}

model::CoordinatePtr find_coordinate(const Snapshot& snapshot, std::string_view node) {
  const auto* leaf = snapshot.table<CoordinateTable>().find(table_key({node, ""}));
  return leaf == nullptr ? nullptr : leaf->value();
}

}  // namespace discovery::state
