#include "lib/cluster/state/mesh_reads.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "lib/cluster/state/ca.h"
#include "lib/cluster/state/config_entries.h"
#include "lib/cluster/state/exports.h"
#include "lib/cluster/state/gateways.h"
#include "lib/cluster/state/import_reads.h"
#include "lib/cluster/state/peerings.h"
#include "lib/cluster/state/reads.h"
#include "lib/cluster/state/virtual_ips.h"
#include "lib/foundation/base/strings.h"
#include "lib/model/config/central_config.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/field_checks.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"

namespace discovery::state {
namespace {

using model::ConfigEntryPtr;
using model::checks::kAnyName;

/// Some answers have little to do with the entries that moved, but all of them are told at this index.
Evaluation about_config(model::Value value) {
  Evaluation result{std::move(value), {0, IndexRule::kConfig}, {}};
  return result;
}

model::Intentions intentions_about(const Snapshot& snapshot, bool by_source, const std::string& name) {
  model::Intentions found;
  for (const ConfigEntryPtr& entry : config_entries_of(snapshot, model::kServiceIntentions)) {
    const auto speaks_of = [&](std::string_view own) {
      return base::equal_ignoring_case(own, name) || own == kAnyName;
    };
    if (!by_source && !speaks_of(entry->name)) continue;
    for (model::IntentionPtr& intention : intentions_of(*entry)) {
      if (!by_source || (speaks_of(intention->source) && intention->source_peer.empty()))
        found.push_back(std::move(intention));
    }
  }
  sort_by_precedence(found);
  return found;
}

/// Beside each local source that matches, Consul lists the peers' sources of the same name and destination.
void add_peer_namesakes(const Snapshot& snapshot, model::Intentions& found) {
  for (const model::IntentionPtr& local : model::Intentions(found)) {
    for (model::IntentionPtr& other :
         intentions_of(*find_config_entry(snapshot, model::kServiceIntentions, local->destination))) {
      if (!other->source_peer.empty() && other->source == local->source) found.push_back(std::move(other));
    }
  }
  sort_by_precedence(found);
}

/// Whether service-defaults say that the name stands for something outside of the mesh.
bool is_destination(const Snapshot& snapshot, const std::string& name) {
  const ConfigEntryPtr defaults = find_config_entry(snapshot, model::kServiceDefaults, name);
  return defaults && defaults->root().has("Destination");
}

/// With an instance it is a service all the same.
bool is_only_destination(const Snapshot& snapshot, const std::string& name) {
  return is_destination(snapshot, name) && !snapshot.table<InstanceTable>().any(table_key({name, ""}));
}

/// All that came without an ID share the empty one, so that only the first of them is shown, as Consul does.
Evaluation read_behind_gateway(const std::string& gateway, const Snapshot& snapshot) {
  Evaluation result = read(model::ListGatewayServices{gateway}, snapshot);
  model::Intentions found;
  std::set<std::string> seen;
  for (const model::GatewayServicePtr& row : std::get<model::GatewayServices>(result.value)) {
    result.index.rows |= IndexRule::kConfig;
    for (model::IntentionPtr& one : intentions_about(snapshot, false, row->service)) {
      if (seen.insert(one->id).second) found.push_back(std::move(one));
    }
  }
  result.value = std::move(found);
  result.touched.add(Topic::kConfig, config_subject(model::kServiceIntentions));
  return result;
}

Evaluation read(const model::GetConfigEntry& query, const Snapshot& snapshot) {
  Evaluation result = about_config(model::ConfigEntries{});
  if (ConfigEntryPtr entry = find_config_entry(snapshot, query.kind, query.name))
    std::get<model::ConfigEntries>(result.value).push_back(std::move(entry));
  result.touched.add(Topic::kConfig, config_subject(query.kind, query.name));
  return result;
}

Evaluation read(const model::ListConfigEntries& query, const Snapshot& snapshot) {
  Evaluation result = about_config(config_entries_of(snapshot, query.kind));
  result.touched.add(Topic::kConfig, query.kind.empty() ? std::string() : config_subject(query.kind));
  return result;
}

/// Entries that contradict each other, which a log from elsewhere may hold, give no chain.
Evaluation read(const model::CompileChain& query, const Snapshot& snapshot) {
  Evaluation result = about_config(model::DiscoveryChains{});
  const model::AuthorityPtr authority = find_authority(snapshot);
  const model::ChainRequest request{
      query.service,  query.datacenter,   authority ? authority->trust_domain() : "",
      query.protocol, query.mesh_gateway, query.connect_timeout};
  // What an entry says may bring in another one: each that was looked for counts, there or not.
  const auto find = [&](std::string_view kind, std::string_view name) {
    result.touched.add(Topic::kConfig, config_subject(kind, name));
    return find_config_entry(snapshot, kind, name);
  };
  auto chain = model::compile_chain(request, find);
  if (!chain.ok()) return result;
  if (const VirtualAddress* const own = find_virtual_address(snapshot, query.service)) {
    chain->has_virtual_address = true;
    chain->virtual_addresses = {to_address(own->number)};
    chain->manual_addresses = own->manual;
  }
  result.touched.add(Topic::kVirtualAddress, lower(query.service));
  result.touched.add(Topic::kAuthority);
  std::get<model::DiscoveryChains>(result.value)
      .push_back(std::make_shared<const model::DiscoveryChain>(*std::move(chain)));
  return result;
}

Evaluation read(const model::ListIntentions& query, const Snapshot& snapshot) {
  if (!query.gateway.empty()) return read_behind_gateway(query.gateway, snapshot);
  Evaluation result = about_config(model::Intentions{});
  auto& found = std::get<model::Intentions>(result.value);
  result.touched.add(Topic::kConfig, config_subject(model::kServiceIntentions));
  for (const ConfigEntryPtr& entry : config_entries_of(snapshot, model::kServiceIntentions)) {
    for (model::IntentionPtr& one : intentions_of(*entry)) {
      const bool by_id = query.id.empty() || one->id == query.id;
      const bool by_names = query.destination.empty() ||
                            (one->source == query.source && one->source_peer == query.source_peer &&
                             one->destination == query.destination);
      if (by_id && by_names) found.push_back(std::move(one));
    }
  }
  sort_by_precedence(found);
  return result;
}

Evaluation read(const model::MatchIntentions& query, const Snapshot& snapshot) {
  Evaluation result = about_config(model::IntentionLists{});
  for (const std::string& name : query.names) {
    model::Intentions found = intentions_about(snapshot, query.by_source, name);
    if (query.by_source) add_peer_namesakes(snapshot, found);
    // Consul keeps those towards destinations apart.
    std::erase_if(found, [&](const model::IntentionPtr& one) {
      if (!query.by_source || !is_destination(snapshot, one->destination)) return false;
      result.index.rows |= IndexRule::kServices;
      return is_only_destination(snapshot, one->destination);
    });
    std::get<model::IntentionLists>(result.value).emplace_back(name, std::move(found));
  }
  result.touched.add(Topic::kConfig, config_subject(model::kServiceIntentions));
  if (query.by_source) {
    result.touched.add(Topic::kConfig, config_subject(model::kServiceDefaults));
    result.touched.add(Topic::kServices);
  }
  return result;
}

Evaluation read(const model::ListUpstreams& query, const Snapshot& snapshot) {
  using Among = model::ListUpstreams::Among;
  Evaluation result{model::Names{}, {}, {}};
  result.index.rows = IndexRule::kServices | IndexRule::kConfig;
  result.touched.add(Topic::kServices);
  result.touched.add(Topic::kConfig);

  const bool outside = query.among == Among::kDestinations;
  std::set<std::string> names;
  if (outside) {
    for (const ConfigEntryPtr& entry : config_entries_of(snapshot, model::kServiceDefaults)) {
      if (is_destination(snapshot, entry->name)) names.insert(entry->name);
    }
  } else {
    names = callable_names(snapshot);
  }
  model::Intentions about = intentions_about(snapshot, true, query.service);
  std::erase_if(about, [&](const model::IntentionPtr& one) {
    return one->destination != kAnyName && is_only_destination(snapshot, one->destination) != outside;
  });
  for (const std::string& name : names) {
    // Where permissions decide, some requests may pass.
    const model::Intention* const decisive = model::find_decisive_towards(about, name);
    const bool allowed = decisive == nullptr ? query.default_allow : decisive->action != model::kDeny;
    if (allowed && name != query.service) std::get<model::Names>(result.value).push_back(name);
  }
  return result;
}

Evaluation read(const model::ListGatewayInstances& query, const Snapshot& snapshot) {
  Evaluation result = read(model::ListGatewayServices{query.gateway}, snapshot);
  model::GatewayInstances found;
  for (const model::GatewayServicePtr& row : std::get<model::GatewayServices>(result.value)) {
    model::ListServiceHealth health;
    health.service = row->service;
    Evaluation instances = *evaluate(health, snapshot);
    result.index.fixed = std::max(result.index.fixed, instances.index.resolve(snapshot));
    found.push_back({row, std::get<model::CheckServiceNodes>(std::move(instances.value))});
  }
  result.value = std::move(found);
  for (const Topic topic : {Topic::kNodes, Topic::kServices, Topic::kChecks}) result.touched.add(topic);
  return result;
}

Evaluation read(const model::ListPeeredServices& query, const Snapshot& snapshot) {
  if (query.inventory)
    return query.exported ? read_export_inventory(snapshot) : read_import_inventory(snapshot);
  return query.exported ? read_all_exports(snapshot) : read_imported_upstreams(snapshot);
}

Evaluation read(const model::GetVirtualAddress& query, const Snapshot& snapshot) {
  Evaluation result{model::Names{}, {0, IndexRule::kVirtualAddresses}, {}};
  if (const VirtualAddress* const own = find_virtual_address(snapshot, query.service))
    std::get<model::Names>(result.value).push_back(to_address(own->number));
  result.touched.add(Topic::kVirtualAddress, lower(query.service));
  return result;
}

}  // namespace

Evaluation read(const model::ListGatewayServices& query, const Snapshot& snapshot) {
  Evaluation result{model::GatewayServices{}, {0, IndexRule::kGateways}, {}};
  result.touched.add(Topic::kGateway, lower(query.gateway));
  if (query.gateway.empty()) return result;
  for (model::GatewayServicePtr& row : rows_of_gateway(snapshot, query.gateway)) {
    if (row->from_wildcard && row->gateway_kind == model::kIngressGateway) {
      // Of all that `*` stands for, only what speaks as the listener does is shown.
      result.index.rows |= IndexRule::kConfig;
      if (protocol_of(snapshot, row->service) != row->protocol) continue;
    }
    if (row->service != kAnyName) std::get<model::GatewayServices>(result.value).push_back(std::move(row));
  }
  return result;
}

std::set<std::string> callable_names(const Snapshot& snapshot) {
  std::set<std::string> names;
  snapshot.table<ServiceTable>().scan("", [&](const ServiceTable::Leaf& leaf) {
    if (leaf.value()->kind.empty()) names.insert(leaf.value()->name.str());
  });
  snapshot.table<VirtualAddressTable>().scan(
      "", [&](const VirtualAddressTable::Leaf& leaf) { names.insert(leaf.value().service); });
  names.erase(std::string(model::kConsulService));
  return names;
}

void merge_central_config(Evaluation& evaluation, const Snapshot& snapshot) {
  const auto find = [&](std::string_view kind, std::string_view name) {
    evaluation.touched.add(Topic::kConfig, config_subject(kind, name));
    return find_config_entry(snapshot, kind, name);
  };
  bool any = false;
  const auto merge = [&](model::ServicePtr& service) {
    if (!model::takes_central_config(*service)) return false;
    service = model::merge_central_config(*service, find);
    return any = true;
  };
  if (auto* instances = std::get_if<model::ServiceNodes>(&evaluation.value)) {
    for (model::ServiceNode& row : *instances) {
      if (!merge(row.service)) continue;
      auto node = std::make_shared<model::Node>();  // Consul's own shows no more of it here
      node->name = row.node->name;
      node->peer = row.node->peer;
      row.node = std::move(node);
    }
  } else if (auto* healthy = std::get_if<model::CheckServiceNodes>(&evaluation.value)) {
    std::vector<model::CheckServiceNode> rows = healthy->to_vector();
    for (model::CheckServiceNode& row : rows) merge(row.service);
    *healthy = std::move(rows);
  } else if (auto* node = std::get_if<model::NodeServices>(&evaluation.value)) {
    for (model::ServicePtr& service : node->services) merge(service);
  }
  if (any) evaluation.index.fixed = std::max(evaluation.index.fixed, snapshot.index(kConfigRow));
}

std::optional<Evaluation> evaluate_mesh(const model::Query& query, const Snapshot& snapshot) {
  return std::visit(
      [&](const auto& asked) -> std::optional<Evaluation> {
        if constexpr (requires { read(asked, snapshot); }) {
          return read(asked, snapshot);
        } else {
          return std::nullopt;
        }
      },
      query);
}

}  // namespace discovery::state
