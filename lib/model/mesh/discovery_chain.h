#pragma once

/// \file
/// Discovery chains: where requests to a service go in the mesh, by what configuration entries say of routes,
/// splits, subsets, redirects and failover
/// (https://developer.hashicorp.com/consul/docs/connect/l7-traffic/discovery-chain).

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/foundation/codec/describe.h"
#include "lib/model/catalog/describe_records.h"
#include "lib/model/config/config_entry.h"
#include "lib/model/config/shape.h"

namespace discovery::model {

/// A record of an entry that a chain shows; it holds the entry.
struct EntryPart {
  ConfigEntryPtr entry;
  Part part;
};
template <class Archive>
void describe(Archive& archive, const EntryPart& shown) {
  describe(archive, shown.part);
}

/// Instances that requests may go to.
struct ChainTarget {
  std::string id;
  std::string service;
  std::string subset;
  std::string datacenter;  ///< empty with a peer
  std::string peer;
  std::string mesh_gateway;  ///< the mode
  std::string filter;        ///< of the subset
  bool only_passing = false;
  bool dialed_directly = false;
  Duration connect_timeout{};
  bool external = false;
  std::string sni;
  std::string name;  ///< of the cluster that a proxy makes of it
};

/// One of several ways.
struct ChainBranch {
  EntryPart definition;
  double weight = 0;  ///< of a split, in percent
  std::string next;
};

/// Where requests are told apart (router), dealt out (splitter) or sent on (resolver).
struct ChainNode {
  std::string type;
  std::string name;
  std::vector<ChainBranch> branches{};
  /// \name Of a resolver
  /// @{
  bool is_default = false;  ///< nothing is said of the service
  Duration connect_timeout{};
  Duration request_timeout{};
  std::string target{};
  std::vector<std::string> failover{};
  EntryPart failover_policy{};
  /// @}
  EntryPart load_balancer{};

  std::string key() const { return type + ":" + name; }
};

/// The whole way from a service's name.
struct DiscoveryChain {
  std::string service;
  std::string datacenter;
  std::string customization;  ///< a digest of what was asked for besides, if it changed anything
  bool is_default = false;    ///< it leads to the service itself, and nothing is said of that
  std::string protocol;
  Labels meta;
  std::vector<EntryPart> extensions;
  std::string start;
  std::map<std::string, ChainNode> nodes;
  std::map<std::string, ChainTarget> targets;
  std::vector<std::string> virtual_addresses;
  std::vector<std::string> manual_addresses;
  bool has_virtual_address = false;
};

/// What a chain is compiled from.
struct ChainRequest {
  std::string service;
  std::string datacenter;
  std::string trust_domain;
  /// \name What counts instead of the entries, if it says anything
  /// @{
  std::string protocol{};
  std::string mesh_gateway{};
  Duration connect_timeout{};
  /// @}
};

/// Compiles a chain. kFailedPrecondition with Consul's text: the entries contradict each other. Pure.
Result<DiscoveryChain> compile_chain(const ChainRequest& request, const FindEntry& find);

/// The services that an entry names beside its own, by which chains hang together.
std::vector<std::string> linked_services(const ConfigEntry& entry);

/// \name How a chain is shown
/// @{
inline constexpr codec::FieldOptions kOmitEmpty{.omit_empty = true};

/// The subset's part of a target.
struct ShownSubset {
  const ChainTarget& target;
};
template <class Archive>
void describe(Archive& archive, const ShownSubset& subset) {
  archive.field("Filter", subset.target.filter, kOmitEmpty);
  archive.field("OnlyPassing", subset.target.only_passing, kOmitEmpty);
}

template <class Archive>
void describe(Archive& archive, const ChainTarget& target) {
  archive.duration("ConnectTimeout", target.connect_timeout, kOmitEmpty);
  archive.field("ID", target.id);
  archive.field("Service", target.service);
  archive.field("ServiceSubset", target.subset, kOmitEmpty);
  archive.field("Namespace", std::string_view("default"));
  archive.field("Partition", std::string_view("default"));
  archive.field("Datacenter", target.datacenter, kOmitEmpty);
  archive.field("Peer", target.peer, kOmitEmpty);
  archive.field("MeshGateway", MeshGateway{target.mesh_gateway});
  archive.field("Subset", ShownSubset{target});
  archive.field("TransparentProxy", TransparentProxy{0, target.dialed_directly});
  archive.field("External", target.external, kOmitEmpty);
  archive.field("SNI", target.sni, kOmitEmpty);
  archive.field("Name", target.name, kOmitEmpty);
}

template <class Archive>
void describe(Archive& archive, const ChainBranch& branch) {
  archive.field("Definition", branch.definition);
  archive.field("Weight", branch.weight, kOmitEmpty);
  archive.field("NextNode", branch.next);
}

/// The resolver's part of a node.
struct ShownResolver {
  const ChainNode& node;
};
struct ShownFailover {
  const ChainNode& node;
};
template <class Archive>
void describe(Archive& archive, const ShownFailover& failover) {
  archive.field("Targets", failover.node.failover);
  if (failover.node.failover_policy.part) archive.field("Policy", failover.node.failover_policy);
}
template <class Archive>
void describe(Archive& archive, const ShownResolver& resolver) {
  archive.duration("ConnectTimeout", resolver.node.connect_timeout, kOmitEmpty);
  archive.field("Default", resolver.node.is_default, kOmitEmpty);
  archive.field("RequestTimeout", std::int64_t{resolver.node.request_timeout.count()}, kOmitEmpty);
  archive.field("Target", resolver.node.target);
  if (!resolver.node.failover.empty()) archive.field("Failover", ShownFailover{resolver.node});
}

template <class Archive>
void describe(Archive& archive, const ChainNode& node) {
  archive.field("Type", node.type);
  archive.field("Name", node.name);
  if (node.type == "router") archive.field("Routes", node.branches);
  if (node.type == "splitter") archive.field("Splits", node.branches);
  if (node.type == "resolver") archive.field("Resolver", ShownResolver{node});
  if (node.load_balancer.part) archive.field("LoadBalancer", node.load_balancer);
}

template <class Archive>
void describe(Archive& archive, const DiscoveryChain& chain) {
  const codec::FieldOptions null_if_none{.null_if_empty = !chain.has_virtual_address};
  archive.field("ServiceName", chain.service);
  archive.field("Namespace", std::string_view("default"));
  archive.field("Partition", std::string_view("default"));
  archive.field("Datacenter", chain.datacenter);
  archive.field("CustomizationHash", chain.customization, kOmitEmpty);
  archive.field("Default", chain.is_default, kOmitEmpty);
  archive.field("Protocol", chain.protocol);
  archive.field("ServiceMeta", chain.meta, kOmitEmpty);
  archive.field("EnvoyExtensions", chain.extensions, kOmitEmpty);
  archive.field("StartNode", chain.start);
  archive.field("Nodes", chain.nodes);
  archive.field("Targets", chain.targets);
  archive.field("AutoVirtualIPs", chain.virtual_addresses, null_if_none);
  archive.field("ManualVirtualIPs", chain.manual_addresses, null_if_none);
}
/// @}

}  // namespace discovery::model
