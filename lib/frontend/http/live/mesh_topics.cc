#include "lib/frontend/http/live/mesh_topics.h"

#include <chrono>
#include <string>
#include <utility>

#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/http/v1/ui_summaries.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/discovery_chain.h"
#include "lib/model/mesh/intention.h"
#include "lib/model/mesh/topology.h"

namespace discovery::http::live {
namespace {

void fill_intentions(Table& table, const Source& source) {
  for (const model::IntentionPtr& intention : std::get<model::Intentions>(source.value)) {
    const model::Names key{intention->source_peer, intention->source, intention->destination};
    table.set(codec::to_json(key), codec::to_json(intention));
  }
}

/// Without the bodies, which can hold private keys.
void fill_config_entries(Table& table, const Source& source) {
  for (const model::ConfigEntryPtr& entry : std::get<model::ConfigEntries>(source.value)) {
    std::string* json = table.row(std::string(entry->kind->name) + "/" + entry->name, entry->index.modify);
    if (json == nullptr) continue;
    codec::JsonWriter writer(*json);
    writer.begin_object();
    writer.field("Kind", entry->kind->name);
    writer.field("Name", entry->name);
    writer.field("ModifyIndex", entry->index.modify);
    writer.end_object();
  }
}

void fill_chain(Table& table, const Source& source) {
  for (const model::DiscoveryChainPtr& chain : std::get<model::DiscoveryChains>(source.value))
    table.set("chain", codec::to_json(chain));
}

/// The argument is "kind/service"; the kind is empty except for gateways.
void ask_topology(const Scope& scope, model::Query& query, model::Read& /*read*/) {
  const std::size_t slash = scope.argument.find('/');
  const std::string kind = slash == std::string::npos ? "" : scope.argument.substr(0, slash);
  query = model::GetTopology{scope.argument.substr(slash + 1), kind, scope.datacenter, scope.default_allow};
}

void fill_topology(Table& table, const Source& source) {
  for (const model::TopologyPtr& topology : std::get<model::Topologies>(source.value)) {
    std::string json;
    codec::JsonWriter writer(json);
    v1::write_topology(writer, *topology, source.scope.datacenter);
    table.set("topology", std::move(json));
  }
}

void fill_gateway(Table& table, const Source& source) {
  for (const model::GatewayServicePtr& link : std::get<model::GatewayServices>(source.value))
    table.set(link->service + ":" + std::to_string(link->port), codec::to_json(link));
}

constexpr Duration kMeshPace = std::chrono::milliseconds(100);

constexpr Topic kMeshTopics[] = {
    {"intentions", [](const Scope&, model::Query& query, model::Read&) { query = model::ListIntentions{}; },
     fill_intentions, kMeshPace},
    {"config-entries",
     [](const Scope&, model::Query& query, model::Read&) { query = model::ListConfigEntries{}; },
     fill_config_entries, kMeshPace},
    {"chain",
     [](const Scope& scope, model::Query& query, model::Read&) {
       query = model::CompileChain{scope.argument, scope.datacenter};
     },
     fill_chain, kMeshPace},
    {"topology", ask_topology, fill_topology, kMeshPace},
    {"gateway",
     [](const Scope& scope, model::Query& query, model::Read&) {
       query = model::ListGatewayServices{scope.argument};
     },
     fill_gateway, kMeshPace},
};

}  // namespace

std::span<const Topic> mesh_topics() { return kMeshTopics; }

}  // namespace discovery::http::live
