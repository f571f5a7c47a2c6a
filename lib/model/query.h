#pragma once

/// \file
/// Everything that anybody can ask, as values, and what the answers look like. A Query is evaluated on one
/// immutable snapshot of the state; front ends differ only in how they spell a Query and show its Answer.

#include <concepts>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <discovery/kv_history.h>
#include <discovery/protection.h>
#include <discovery/types.h>

#include "lib/foundation/base/large_variant.h"
#include "lib/model/acl/identity.h"
#include "lib/model/catalog/records.h"
#include "lib/model/forward.h"
#include "lib/model/kv/key_version.h"
#include "lib/model/kv/kv_entry.h"
#include "lib/model/kv/session.h"
#include "lib/model/kv/txn.h"
#include "lib/model/load_control.h"

namespace discovery::model {

/// One key. Answer: KvEntries with at most one.
struct GetKey {
  std::string key;
};
/// A part of a listing of keys, in their order. The default is all of it.
struct KeyPage {
  std::string after{};    ///< only keys that sort after this one
  std::size_t limit = 0;  ///< at most so many of those that the caller may read; 0: no limit

  bool operator==(const KeyPage&) const = default;
};
/// All keys below a prefix, with values. Answer: KvEntries.
struct ListKeysWithValues {
  std::string prefix;
  KeyPage page{};
};
/// The names of keys below a prefix, cut behind the first separator past it. Answer: Names.
struct ListKeys {
  std::string prefix;
  std::string separator;  ///< empty: not cut
  KeyPage page{};
};

/// As the peer of ListNodeDetails, or of ListServiceHealth with ServiceRole::kAny: this cluster, then all
/// peers.
inline constexpr std::string_view kAllClusters = "*";

/// All nodes that carry the metadata. Answer: Nodes.
struct ListNodes {
  Labels node_meta;
  std::string peer{};  ///< the cluster that they are imported from; empty: this one
};
/// All service names with the union of their tags. Answer: ServiceTags.
struct ListServices {
  Labels node_meta;
  std::string peer{};  ///< the cluster that they are imported from; empty: this one
};

/// Which instances count as a service's.
enum class ServiceRole : std::uint8_t {
  kPlain,    ///< those registered under its name
  kConnect,  ///< those that speak for it in the mesh: its proxies, and native instances
  kIngress,  ///< the ingress gateways that expose it
  kAny,      ///< every instance of every service, whichever service is named
};

/// The instances of a service. `tags` must all be there; without regard to case, as the service's name.
/// Answer: ServiceNodes.
struct ListServiceInstances {
  std::string service;
  std::vector<std::string> tags;
  Labels node_meta;
  ServiceRole role = ServiceRole::kPlain;
  bool merged = false;  ///< with what configuration entries say of each
  std::string peer{};   ///< the cluster that they are imported from; empty: this one
};
/// The instances of a service with their health. Answer: CheckServiceNodes.
struct ListServiceHealth {
  std::string service;
  std::vector<std::string> tags;
  Labels node_meta;
  bool passing_only = false;
  ServiceRole role = ServiceRole::kPlain;
  bool merged = false;            ///< with what configuration entries say of each
  std::string peer{};             ///< the cluster that they are imported from; empty: this one
  bool without_critical = false;  ///< omits instances with a critical check; `passing_only` implies it
};
/// A node and its instances. Answer: NodeServices; its node is null where there is none.
struct GetNodeServices {
  std::string node;
  bool merged = false;  ///< with what configuration entries say of each
  std::string peer{};   ///< the cluster that it is imported from; empty: this one
};
/// All nodes, or the one of that name, each with all that is on it. Answer: NodeDetails.
struct ListNodeDetails {
  std::string node{};  ///< empty: all
  std::string peer{};  ///< the cluster that they are imported from; empty: this one
};
/// A node found by its address, for reverse lookups. Answer: Nodes with at most one.
struct FindNodeByAddress {
  std::string address;
};
/// An instance found by its own (not its node's) address, for reverse lookups. Answer: ServiceNodes with at
/// most one.
struct FindServiceByAddress {
  std::string address;
};

/// The checks of a node. Answer: Checks.
struct ListNodeChecks {
  std::string node;
  std::string peer{};  ///< the cluster that they are imported from; empty: this one
};
/// The checks of all instances of a service. Answer: Checks.
struct ListServiceChecks {
  std::string service;
  Labels node_meta;
  std::string peer{};  ///< the cluster that they are imported from; empty: this one
};
/// All checks in a state; "any" is all of them. Answer: Checks.
struct ListChecksInState {
  std::string state;
  Labels node_meta;
  std::string peer{};  ///< the cluster that they are imported from; empty: this one
};

/// The known datacenters, this one first. Answer: Names.
struct ListDatacenters {};
/// Where the leader listens for RPC, or nothing. Answer: Names with at most one.
struct GetLeader {};
/// Where the servers listen for RPC. Answer: Names.
struct ListPeers {};
/// The network coordinates of all nodes, or of one, in all segments, or in one. Answer: Coordinates.
struct ListCoordinates {
  std::string node{};  ///< empty: all
  std::optional<std::string> segment{};
};

/// A transaction of operations that only read. Answer: TxnResults.
struct ReadTxn {
  TxnOperations operations;
};

/// One session. Answer: Sessions with at most one. kInvalidArgument if the id is none (SessionKey).
struct GetSession {
  std::string id;
};
/// All sessions, by id. Answer: Sessions.
struct ListSessions {};
/// The sessions of a node, by id. Answer: Sessions.
struct ListNodeSessions {
  std::string node;
};

/// The keys that sessions hold, with their values. Answer: KvEntries.
struct ListLockedKeys {};

/// How many records of each kind there are. Answer: Counts.
struct CountRecords {};

/// Whom the mesh trusts. Where there is a state, its authority is made when it is first asked for. Answer:
/// Authorities with one.
struct GetAuthority {
  bool with_configuration = false;  ///< how it is run, which is for operators
};

/// One configuration entry. Answer: ConfigEntries with at most one.
struct GetConfigEntry {
  std::string kind;
  std::string name;
};
/// All of a kind, or of all kinds, by kind and name. Answer: ConfigEntries.
struct ListConfigEntries {
  std::string kind;  ///< empty: all
};
/// Where requests to a service go, by what configuration entries say of it. Answer: DiscoveryChains with one.
/// kFailedPrecondition if these contradict each other.
struct CompileChain {
  std::string service;
  std::string datacenter;  ///< as seen from there; empty: from here
  /// \name What counts instead of what the entries say, if it says anything
  /// @{
  std::string protocol{};
  std::string mesh_gateway{};
  Duration connect_timeout{};
  /// @}
};

/// All intentions, or one, the most exact first. Answer: Intentions.
struct ListIntentions {
  std::string id{};      ///< of one that was made by its ID
  std::string source{};  ///< with `destination`: the one between these
  std::string destination{};
  std::string source_peer{};  ///< whose service the source is; empty: this cluster's
  std::string gateway{};      ///< only those about services behind it, each ID once
};
/// Which intentions speak of services, the most exact first. Answer: IntentionLists, one for each name.
struct MatchIntentions {
  /// What somebody wants them for, who needs another right for each.
  enum class Purpose : std::uint8_t { kShow, kJudge, kConnect };
  bool by_source = false;  ///< else by destination
  std::vector<std::string> names;
  Purpose purpose = Purpose::kShow;
};

/// The services that a gateway stands for. Answer: GatewayServices.
struct ListGatewayServices {
  std::string gateway;
};
/// The same with all instances. Answer: GatewayInstances.
struct ListGatewayInstances {
  std::string gateway;
};
/// Whom a service speaks to in the mesh, and who speaks to it. Answer: Topologies with one.
struct GetTopology {
  std::string service;
  std::string kind;  ///< empty, or the kind of gateway that it is
  std::string datacenter;
  bool default_allow = true;  ///< what counts where no intention says otherwise
};
/// What intentions let a service connect to, be it registered to do so or not: what a transparent proxy must
/// know the way to. Answer: Names.
struct ListUpstreams {
  enum class Among : std::uint8_t {
    kServices,
    kDestinations,  ///< outside of the mesh, behind terminating gateways
  };
  std::string service{};
  Among among = Among::kServices;
  bool default_allow = true;  ///< what counts where no intention says otherwise
};
/// The address that stands for a service in the mesh. Answer: Names with at most one.
struct GetVirtualAddress {
  std::string service;
  std::string peer{};  ///< the cluster that it is imported from; empty: this one
};
/// The services that another cluster is shown. Answer: Names.
struct ListExportedServices {
  std::string peer;
};

/// The mesh services that cross cluster boundaries. Answer: PeeredServices, by peer and service.
struct ListPeeredServices {
  bool exported = false;  ///< those exported to each peer; else the imported ones that have a virtual address
  /// The list for operators instead of proxies: exports to every peer that the entry names, whether or not
  /// the peering exists, or all imported services.
  bool inventory = false;
};
/// The trust bundle of one peer, of the peers that a service is exported to, or for a mesh gateway of all
/// peers. Answer: TrustBundles, by peer.
struct ListTrustBundles {
  std::string peer{};
  std::string service{};     ///< instead of `peer`
  bool for_gateway = false;  ///< `service` is a mesh gateway
};

/// One prepared query, by its ID. Answer: PreparedQueries with at most one. kInvalidArgument if it is none.
struct GetPreparedQuery {
  std::string id;
};
/// All of them, by ID. Answer: PreparedQueries.
struct ListPreparedQueries {};
/// What a prepared query finds, by its ID, its name, or a name that its template takes. Answer:
/// QueryExecutions with one; kNotFound.
struct ExecutePreparedQuery {
  std::string id_or_name;
  std::size_t limit = 0;     ///< of instances; 0: none
  bool connect = false;      ///< those that speak for the service in the mesh
  std::string agent{};       ///< the node that "_agent" stands for
  std::string client{};      ///< the address that "_ip" stands for
  PreparedQueryPtr given{};  ///< instead of one that is kept here: that of a datacenter which fails over
};
/// The query that would be executed, with its template filled in. Answer: PreparedQueries with one;
/// kNotFound.
struct ExplainPreparedQuery {
  std::string id_or_name;
  std::string agent{};
};

/// How the servers are looked after. Answer: AutopilotConfigs with one.
struct GetAutopilotConfig {};
/// What datacenters say of their gateways. Answer: FederationStates, by datacenter.
struct ListFederationStates {
  std::string datacenter{};  ///< empty: all
};
/// What is known of other clusters. Answer: Peerings, by name.
struct ListPeerings {
  std::string name{};  ///< empty: all
};

/// One of those records that say who may do what. Answer: AclRecords with at most one; with `expanded`, what
/// a token refers to follows it: its policies, its roles, and their policies.
struct GetAclRecord {
  AclKind kind{};
  std::string id{};      ///< kInvalidArgument if it is none
  std::string name{};    ///< instead, of a policy or a role
  std::string secret{};  ///< instead, of a token: who knows it may see it
  bool expanded = false;
};
/// All of a kind. Answer: AclRecords, by name, or by ID where they have none.
struct ListAclRecords {
  AclKind kind{};
  std::string policy_id{};         ///< only what refers to it
  std::string role_id{};           ///< likewise
  std::string auth_method{};       ///< only what came from it, or belongs to it
  std::string service{};           ///< only tokens with the identity of this service
  bool global_only = false;        ///< only tokens that count in all datacenters
  std::vector<std::string> ids{};  ///< only these, and whole, which in other lists they need not be
};
/// Who the caller is, and what he may do. Answer: Identities with one; none if everybody may do everything.
struct GetIdentity {};

/// The current state of a key and its earlier versions. Answer: KeyVersions, by key and newest first.
/// kInvalidArgument if history is not enabled for it.
struct ListKeyVersions {
  std::string key;
  bool prefix = false;     ///< all keys that start with `key` and have history
  bool keys_only = false;  ///< only the current state, without its value
};
/// Answer: HistoryPolicies, by prefix.
struct ListHistoryPolicies {};
/// Answer: Protections, by service.
struct ListProtections {
  std::string service{};  ///< empty: all
};

/// The OIDC auth methods that a login page offers, with only their name, type and display name. Answer:
/// AclRecords, by name.
struct ListLoginMethods {};

using QueryVariant =
    std::variant<GetKey, ListKeysWithValues, ListKeys, ListNodes, ListServices, ListServiceInstances,
                 ListServiceHealth, GetNodeServices, FindNodeByAddress, ListNodeChecks, ListServiceChecks,
                 ListChecksInState, ListDatacenters, GetLeader, ListPeers, ListCoordinates,
                 FindServiceByAddress, ReadTxn, GetSession, ListSessions, ListNodeSessions, GetAuthority,
                 ListNodeDetails, ListLockedKeys, CountRecords, GetConfigEntry, ListConfigEntries,
                 CompileChain, ListIntentions, MatchIntentions, ListGatewayServices, ListGatewayInstances,
                 GetTopology, GetVirtualAddress, ListExportedServices, GetPreparedQuery, ListPreparedQueries,
                 ExecutePreparedQuery, ExplainPreparedQuery, GetAutopilotConfig, ListFederationStates,
                 ListPeerings, GetAclRecord, ListAclRecords, GetIdentity, ListUpstreams, ListPeeredServices,
                 ListTrustBundles, ListKeyVersions, ListHistoryPolicies, ListProtections, ListLoginMethods>;
struct Query : base::LargeVariant<QueryVariant> {
  using LargeVariant::LargeVariant;
};

/// Lets a visitor handle several named alternatives alike, without a default that would accept new ones.
template <class T, class... Alternatives>
concept OneOf = (std::same_as<T, Alternatives> || ...);

using KvEntries = std::vector<KvEntryRef>;
using Names = std::vector<std::string>;
using Nodes = std::vector<NodePtr>;
using Checks = std::vector<CheckPtr>;
using ServiceNodes = std::vector<ServiceNode>;
using Coordinates = std::vector<CoordinatePtr>;
using Sessions = std::vector<SessionPtr>;
using Authorities = std::vector<AuthorityPtr>;
using NodeDetails = std::vector<NodeDetail>;
/// How many there are of what, in Consul's words: "nodes", "services", "instances", "checks", "keys",
/// "sessions".
struct Count {
  std::string_view of;
  std::size_t number = 0;
};
using Counts = std::vector<Count>;
using ConfigEntries = std::vector<ConfigEntryPtr>;
using DiscoveryChains = std::vector<DiscoveryChainPtr>;
using Intentions = std::vector<IntentionPtr>;
using IntentionLists = std::vector<std::pair<std::string, Intentions>>;
using GatewayServices = std::vector<GatewayServicePtr>;
/// A service behind a gateway, and its instances.
struct ServedService {
  GatewayServicePtr row;
  CheckServiceNodes instances;
};
using GatewayInstances = std::vector<ServedService>;
using Topologies = std::vector<TopologyPtr>;
using PreparedQueries = std::vector<PreparedQueryPtr>;
using QueryExecutions = std::vector<QueryExecutionPtr>;
using AutopilotConfigs = std::vector<AutopilotConfigPtr>;
using FederationStates = std::vector<FederationStatePtr>;
using Peerings = std::vector<PeeringPtr>;
using TrustBundles = std::vector<TrustBundlePtr>;
struct PeeredService {
  std::string peer;
  std::string service;
  bool named = false;  ///< the exported-services entry names it. Set only for the ACL filter of an inventory.
  auto operator<=>(const PeeredService&) const = default;
};
using PeeredServices = std::vector<PeeredService>;
using KeyVersions = std::vector<KeyVersion>;
using HistoryPolicies = std::vector<KvHistoryUsage>;
using Rollbacks = std::vector<KvRollbackResult>;
using Protections = std::vector<ProtectionStatus>;
using AclRecords = std::vector<AclRecord>;
using Identities = std::vector<acl::IdentityPtr>;
/// Service names in order, each with its distinct tags in order.
using ServiceTags = std::vector<std::pair<Text, Tags>>;
/// A node and its instances by id.
struct NodeServices {
  NodePtr node;
  std::vector<ServicePtr> services;
};

/// What an answer holds; which one follows from the query.
using ValueVariant =
    std::variant<KvEntries, Names, Nodes, ServiceTags, ServiceNodes, CheckServiceNodes, NodeServices, Checks,
                 Coordinates, TxnResults, Sessions, Authorities, NodeDetails, Counts, ConfigEntries,
                 DiscoveryChains, Intentions, IntentionLists, GatewayServices, GatewayInstances, Topologies,
                 PreparedQueries, QueryExecutions, AutopilotConfigs, FederationStates, Peerings, AclRecords,
                 Identities, PeeredServices, TrustBundles, KeyVersions, HistoryPolicies, Rollbacks,
                 Protections>;
struct Value : base::LargeVariant<ValueVariant> {
  using LargeVariant::LargeVariant;
};

/// How a query is to be answered.
struct Read {
  Index min_index = 0;  ///< wait until the answer's index is beyond this; 0: answer at once
  Duration
      wait{};  ///< for at most this (plus up to a sixteenth, at random); 0: the instance's default, 5 minutes
  Consistency consistency = Consistency::kDefault;
  std::string near;    ///< sort by the estimated round trip from this node
  std::string filter;  ///< a filter expression on each row
  /// What was last seen will do where nobody can be asked; its Meta says that it is not live. Backends that
  /// hold the state themselves have nothing older to show.
  bool accept_last_known = false;
  /// The caller compares rows, so it wants the result after a change of server even if the index is the same.
  bool compares_rows = false;
  /// A lock depends on the result, so it must not wait behind the program's other requests.
  bool for_lock = false;
  /// Of a watch: answers come at most so often; who reads the latest only has nothing of those in between.
  Duration pace{};
  /// Who asks: rows that he may not see are left out, and only those who may see the same share an answer.
  /// Whoever authorises the call sets it; null: he may see everything.
  acl::IdentityPtr viewer{};
  Call call{};
};

/// A spelling of the query and of what shapes its result (filter, near, visibility), equal for equal
/// questions: what shared evaluations are found by.
std::string canonical(const Query& query, const Read& read);

/// How a server handles a query. Declared in lib/model/queries.
struct Serving {
  enum class Needs : std::uint8_t { kNothing, kConnect, kCa };

  LoadControl load = LoadControl::kRateLimited;
  bool is_public = false;       ///< answered without resolving the caller's token
  bool follower_reads = false;  ///< a follower may answer in any mode, after a read-index round
  bool cached = false;          ///< a serving loop may answer from its ReadCache
  Needs needs = Needs::kNothing;
};
Serving serving_of(const Query& query);

/// Whether an instance with these checks meets the health condition of a query.
bool meets_health(const ListServiceHealth& query, const Checks& checks);

/// Whether a query failed because its filter exceeds a limit. Also recognises the error after an RPC.
bool exceeds_filter_limit(const Status& failure);

}  // namespace discovery::model
