#pragma once

/// \file
/// What Consul's RPC methods call the parts of questions: for each kind of question one list of names, from
/// which arguments are read and written.

#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/prepared_query.h"
#include "lib/model/query.h"

namespace discovery::rpc {

/// Who asks, as those who sort by distance want to know.
struct Source {
  std::string node;
  std::string address;
  std::string datacenter{};  ///< distances from a node of another one are not known
  bool operator==(const Source&) const = default;
};
template <class Archive, codec::Described<Source> R>
void describe(Archive& archive, R& source) {
  archive.field("Node", source.node);
  archive.field("Ip", source.address);
  archive.field("Datacenter", source.datacenter);
}

/// What all reads have.
struct ReadOptions {
  std::string datacenter{};
  std::string token{};
  std::string filter{};
  Index min_index = 0;
  Duration wait{};
  bool stale = false;
  bool consistent = false;
  Source source{};
};
template <class Archive, codec::Described<ReadOptions> R>
void describe(Archive& archive, R& options) {
  constexpr codec::FieldOptions kOmitted{.omit_empty = true};
  archive.field("AllowStale", options.stale, kOmitted);
  archive.field("Datacenter", options.datacenter, kOmitted);
  archive.field("Filter", options.filter, kOmitted);
  archive.duration("MaxQueryTime", options.wait, kOmitted);
  archive.field("MinQueryIndex", options.min_index, kOmitted);
  archive.field("RequireConsistent", options.consistent, kOmitted);
  archive.field("Source", options.source, kOmitted);
  archive.field("Token", options.token, kOmitted);
}

template <class Archive, codec::Described<model::GetKey> R>
void describe_question(Archive& archive, R& query) {
  archive.field("Key", query.key);
}

template <class Archive, codec::Described<model::ListKeysWithValues> R>
void describe_question(Archive& archive, R& query) {
  archive.field("Key", query.prefix);
}

template <class Archive, codec::Described<model::ListKeys> R>
void describe_question(Archive& archive, R& query) {
  archive.field("Prefix", query.prefix);
  archive.field("Seperator", query.separator);  // sic
}

template <class Archive, class R>
requires codec::Described<R, model::ListNodes> || codec::Described<R, model::ListServices>
void describe_question(Archive& archive, R& query) {
  archive.field("NodeMetaFilters", query.node_meta, {.omit_empty = true});
}

template <class Archive, class R>
requires codec::Described<R, model::ListServiceInstances> || codec::Described<R, model::ListServiceHealth>
void describe_question(Archive& archive, R& query) {
  bool connect = query.role == model::ServiceRole::kConnect;
  bool ingress = query.role == model::ServiceRole::kIngress;
  bool by_tags = !query.tags.empty();
  archive.field("Connect", connect, {.omit_empty = true});
  archive.field("Ingress", ingress, {.omit_empty = true});
  archive.field("MergeCentralConfig", query.merged, {.omit_empty = true});
  archive.field("NodeMetaFilters", query.node_meta, {.omit_empty = true});
  archive.field("PeerName", query.peer, {.omit_empty = true});
  archive.field("ServiceName", query.service);
  archive.field("ServiceTags", query.tags, {.omit_empty = true});
  archive.field("TagFilter", by_tags, {.omit_empty = true});
  if constexpr (!std::is_const_v<R>) {
    std::string tag;  // what older agents send, who know one only
    archive.field("ServiceTag", tag);
    if (!by_tags) query.tags.clear();
    if (by_tags && query.tags.empty()) query.tags = {std::move(tag)};
    if (connect) query.role = model::ServiceRole::kConnect;
    if (ingress) query.role = model::ServiceRole::kIngress;
  }
}

template <class Archive, codec::Described<model::FindServiceByAddress> R>
void describe_question(Archive& archive, R& query) {
  archive.field("ServiceAddress", query.address);
}

template <class Archive, codec::Described<model::GetNodeServices> R>
void describe_question(Archive& archive, R& query) {
  archive.field("Node", query.node);
  archive.field("MergeCentralConfig", query.merged, {.omit_empty = true});
}

template <class Archive, class R>
requires codec::Described<R, model::ListNodeChecks> || codec::Described<R, model::ListNodeSessions> ||
    codec::Described<R, model::ListNodeDetails> || codec::Described<R, model::ListCoordinates>
void describe_question(Archive& archive, R& query) {
  archive.field("Node", query.node, {.omit_empty = true});
}

template <class Archive, codec::Described<model::ListServiceChecks> R>
void describe_question(Archive& archive, R& query) {
  archive.field("ServiceName", query.service);
  archive.field("NodeMetaFilters", query.node_meta, {.omit_empty = true});
}

template <class Archive, codec::Described<model::ListChecksInState> R>
void describe_question(Archive& archive, R& query) {
  archive.field("State", query.state);
  archive.field("NodeMetaFilters", query.node_meta, {.omit_empty = true});
}

template <class Archive, class R>
requires codec::Described<R, model::ListDatacenters> || codec::Described<R, model::GetLeader> ||
    codec::Described<R, model::ListPeers> || codec::Described<R, model::ListSessions> ||
    codec::Described<R, model::GetAuthority> || codec::Described<R, model::ListPreparedQueries> ||
    codec::Described<R, model::GetAutopilotConfig> || codec::Described<R, model::CountRecords> ||
    codec::Described<R, model::ListLockedKeys>
void describe_question(Archive&, R&) {}

/// Agents say it twice.
template <class Archive, codec::Described<model::GetSession> R>
void describe_question(Archive& archive, R& query) {
  archive.field("SessionID", query.id);
  archive.field("Session", query.id);
}

/// Two services between which there is an intention.
struct Ends {
  std::string source;
  std::string destination;
  std::string peer;
};
template <class Archive, codec::Described<Ends> R>
void describe(Archive& archive, R& ends) {
  archive.field("SourceName", ends.source);
  archive.field("DestinationName", ends.destination);
  archive.field("SourcePeer", ends.peer, {.omit_empty = true});
}

struct MatchedName {
  std::string name;
};
template <class Archive, codec::Described<MatchedName> R>
void describe(Archive& archive, R& entry) {
  archive.field("Name", entry.name);
}
struct Match {
  std::string type = "destination";
  std::vector<MatchedName> entries;
};
template <class Archive, codec::Described<Match> R>
void describe(Archive& archive, R& match) {
  archive.field("Type", match.type);
  archive.field("Entries", match.entries);
}

template <class Archive, codec::Described<model::ListIntentions> R>
void describe_question(Archive& archive, R& query) {
  std::optional<Ends> exact;
  if (!query.destination.empty()) exact = {query.source, query.destination, query.source_peer};
  archive.field("IntentionID", query.id, {.omit_empty = true});
  archive.field("Exact", exact, {.omit_empty = true});
  std::optional<Match> gateway;
  if (!query.gateway.empty()) {
    gateway.emplace().type = "destination";
    gateway->entries.push_back({query.gateway});
  }
  archive.field("Match", gateway, {.omit_empty = true});
  if constexpr (!std::is_const_v<R>) {
    if (gateway && !gateway->entries.empty()) query.gateway = std::move(gateway->entries.front().name);
    if (!exact) return;
    query.source = std::move(exact->source);
    query.destination = std::move(exact->destination);
    query.source_peer = std::move(exact->peer);
  }
}

template <class Archive, codec::Described<model::MatchIntentions> R>
void describe_question(Archive& archive, R& query) {
  std::optional<Match> match;
  if constexpr (std::is_const_v<R>) {
    match.emplace().type = query.by_source ? "source" : "destination";
    for (const std::string& name : query.names) match->entries.push_back({name});
  }
  archive.field("Match", match);
  if constexpr (!std::is_const_v<R>) {
    if (!match) return;
    query.by_source = match->type == "source";
    for (MatchedName& entry : match->entries) query.names.push_back(std::move(entry.name));
  }
}

template <class Archive, codec::Described<model::CompileChain> R>
void describe_question(Archive& archive, R& query) {
  constexpr codec::FieldOptions kOmitted{.omit_empty = true};
  model::MeshGateway gateway{query.mesh_gateway};
  archive.field("Name", query.service);
  archive.field("EvaluateInDatacenter", query.datacenter, kOmitted);
  archive.field("OverrideProtocol", query.protocol, kOmitted);
  archive.field("OverrideMeshGateway", gateway, kOmitted);
  archive.duration("OverrideConnectTimeout", query.connect_timeout, kOmitted);
  if constexpr (!std::is_const_v<R>) query.mesh_gateway = std::move(gateway.mode);
}

template <class Archive, codec::Described<model::GetConfigEntry> R>
void describe_question(Archive& archive, R& query) {
  archive.field("Kind", query.kind);
  archive.field("Name", query.name);
}

template <class Archive, codec::Described<model::ListConfigEntries> R>
void describe_question(Archive& archive, R& query) {
  archive.field("Kind", query.kind, {.omit_empty = true});
}

template <class Archive, codec::Described<model::GetTopology> R>
void describe_question(Archive& archive, R& query) {
  archive.field("ServiceName", query.service);
  archive.field("ServiceKind", query.kind, {.omit_empty = true});
}

template <class Archive, class R>
requires codec::Described<R, model::ListGatewayServices> || codec::Described<R, model::ListGatewayInstances>
void describe_question(Archive& archive, R& query) { archive.field("ServiceName", query.gateway); }

template <class Archive, class R>
requires codec::Described<R, model::GetVirtualAddress> || codec::Described<R, model::ListUpstreams>
void describe_question(Archive& archive, R& query) { archive.field("ServiceName", query.service); }

template <class Archive, codec::Described<model::ListFederationStates> R>
void describe_question(Archive& archive, R& query) {
  archive.field("TargetDatacenter", query.datacenter, {.omit_empty = true});
}

template <class Archive, codec::Described<model::GetPreparedQuery> R>
void describe_question(Archive& archive, R& query) {
  archive.field("QueryID", query.id);
}

template <class Archive, codec::Described<model::ListPeerings> R>
void describe_question(Archive& archive, R& query) {
  archive.field("Name", query.name);
}

template <class Archive, codec::Described<model::ListExportedServices> R>
void describe_question(Archive& archive, R& query) {
  archive.field("PeerName", query.peer);
}

/// Where the question comes from is in ReadOptions.
template <class Archive, class R>
requires codec::Described<R, model::ExecutePreparedQuery> || codec::Described<R, model::ExplainPreparedQuery>
void describe_question(Archive& archive, R& query) {
  Source agent{query.agent, {}};
  archive.field("QueryIDOrName", query.id_or_name);
  archive.field("Agent", agent, {.omit_empty = true});
  if constexpr (requires { query.limit; }) {
    archive.field("Connect", query.connect, {.omit_empty = true});
    archive.field("Limit", query.limit, {.omit_empty = true});
    archive.field("Query", query.given, {.omit_empty = true});
  }
  if constexpr (!std::is_const_v<R>) query.agent = std::move(agent.node);
}

/// A question and how it is asked: what a read method takes. Either is const where it is written.
template <class Q, class O>
struct Arguments {
  Q& query;
  O& options;
};
template <class T>
inline constexpr bool kIsArguments = false;
template <class Q, class O>
inline constexpr bool kIsArguments<Arguments<Q, O>> = true;

template <class Archive, class R>
requires kIsArguments<std::remove_const_t<R>>
void describe(Archive& archive, R& arguments) {
  describe(archive, arguments.options);
  describe_question(archive, arguments.query);
}

}  // namespace discovery::rpc
