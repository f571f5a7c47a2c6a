#pragma once

/// \file
/// Everything that one proxy, gateway or native service needs to know, as an immutable value.

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/model/config/config_entry.h"
#include "lib/model/mesh/leaf.h"
#include "lib/model/query.h"

namespace discovery::proxycfg {

inline constexpr std::string_view kMeshGateway = "mesh-gateway";

/// Who uses a snapshot, which decides what is fetched for it.
enum class Consumer : std::uint8_t {
  kEnvoy,       ///< a sidecar or a gateway: everything
  kBuiltIn,     ///< the built-in proxy or a native service: identity, explicit upstreams, the mesh entry
  kGrpcClient,  ///< explicit upstreams with their plain instances; no identity
};

/// Names a list of instances.
struct InstanceKey {
  enum class Source : std::uint8_t {
    kMesh,           ///< sidecars, native instances and terminating gateways of `service`
    kPlain,          ///< the instances of `service` itself
    kPreparedQuery,  ///< the mesh results of the query named `service`
    kMeshGateways,   ///< the mesh gateways of `datacenter`
    kNone,           ///< an empty list
  };
  Source source = Source::kMesh;
  std::string service{};
  std::string datacenter{};  ///< never empty, except for a peer
  std::string filter{};      ///< of a subset; already applied to the list
  std::string peer{};
  auto operator<=>(const InstanceKey&) const = default;  // NOLINT(modernize-use-nullptr): a false finding
};
/// Instances of any health. Proxies with the same token share one list, so the pointer can be a cache key.
using InstancesPtr = std::shared_ptr<const model::CheckServiceNodes>;

/// The empty list that stands for one that could not be read yet. A proxy keeps what it has instead.
const InstancesPtr& unknown_instances();

/// A service that the proxy connects to.
struct Upstream {
  /// With central configuration merged. Only upstreams that a sidecar names have a local address.
  model::Upstream definition{};
  /// Null for a prepared query or a peer's service, and if the token may not read the service.
  model::DiscoveryChainPtr chain{};
  /// By target ID, the instances of each target of the chain. A prepared query or a peer's service has one
  /// entry, with ID "".
  std::map<std::string, InstanceKey> targets{};
  /// By target ID, the mesh gateways to dial instead of the instances, if any.
  std::map<std::string, InstanceKey> gateways{};
  /// Whether all references in the chain, which may come from another server, can be followed.
  bool is_well_formed() const;
  bool operator==(const Upstream&) const = default;
};

/// The validated trust bundle of a cluster peer.
struct PeerTrust {
  std::string name{};
  std::string trust_domain{};
  std::string partition{};           ///< in its SPIFFE IDs; empty: the default one
  std::vector<std::string> roots{};  ///< PEM; not empty
  std::string pem() const;           ///< all of them
  bool operator==(const PeerTrust&) const = default;
};

/// How to call a peer's service. The names are validated and lie in the peer's trust domain.
struct ImportedService {
  std::string sni{};
  std::set<std::string> uris{};  ///< the identities that may answer; not empty
  std::string protocol{};
  std::string virtual_address{};
  bool operator==(const ImportedService&) const = default;
};

/// Where a mesh gateway forwards the peering streams for one cluster.
struct PeeringServers {
  bool is_local = false;
  std::vector<model::ServiceAddress> addresses{};  ///< the hosts are not validated
  bool operator==(const PeeringServers&) const = default;
};

/// A service whose certificate the proxy presents.
struct Identity {
  model::LeafPtr leaf{};
  model::Intentions intentions{};  ///< with it as the destination, by precedence
  std::vector<PeerTrust> peers{};  ///< that it is exported to; only for Envoy
  bool operator==(const Identity&) const = default;
};

/// A service behind a terminating or mesh gateway.
struct LinkedService {
  model::GatewayServicePtr link{};  ///< null at a mesh gateway
  /// By subset name; "" has all instances. Empty for a service-defaults Destination.
  std::map<std::string, InstanceKey> subsets{};
  bool operator==(const LinkedService&) const = default;
};

/// The part of a snapshot that does not change when instances do.
struct ProxyConfig {
  Consumer consumer = Consumer::kEnvoy;
  /// The registration with central configuration merged; `proxy` is never null. Exposed checks are among the
  /// exposed paths, marked `parsed_from_check`.
  model::ServicePtr service{};
  std::string datacenter{};
  std::string node_address{};  ///< the agent's advertised address
  bool default_allow = true;   ///< the decision where no intention matches
  bool permissive_mtls = false;
  /// If not empty, why the token may no longer read the configuration. The proxy then carries no traffic, and
  /// for Envoy the members below are empty.
  std::string denial{};
  model::AuthorityPtr authority{};  ///< null only with a denial
  /// By service name: the sidecar's destination, an ingress or API gateway itself, or each service behind a
  /// terminating gateway. With TLS, an ingress gateway's leaf also has its DNS names. A mesh gateway has one
  /// while it exports an HTTP service.
  std::map<std::string, Identity> identities{};
  /// A sidecar's explicit upstreams, then those that intentions allow a transparent proxy. For an ingress or
  /// API gateway, one per service that it routes to. For a mesh gateway, one per exported service.
  std::vector<Upstream> upstreams{};
  model::GatewayServices ingress_services{};  ///< per listener and service, wildcards expanded
  std::map<std::string, LinkedService> linked_services{};
  /// By name, the Destinations that a transparent proxy may reach, with their terminating gateways.
  std::map<std::string, InstanceKey> destinations{};
  /// At a mesh gateway: the gateways of each other datacenter.
  std::map<std::string, InstanceKey> remote_gateways{};
  /// By kind and name, those that exist of: mesh, proxy-defaults; the jwt-providers that are referred to; the
  /// gateway's own entry, its bound-api-gateway, routes and certificates; the service-defaults of
  /// destinations and of services behind a terminating gateway; the service-resolvers of linked services.
  std::map<std::pair<std::string, std::string>, model::ConfigEntryPtr> entries{};
  /// By name, the host names of each inline certificate in `entries`.
  std::map<std::string, std::vector<std::string>> certificate_hosts{};
  /// By name, the trusted peers that upstreams lead to; at a mesh gateway, all.
  std::map<std::string, PeerTrust> peers{};
  std::map<InstanceKey, ImportedService> imports{};  ///< the services of `peers` that can be called
  /// At a mesh gateway: by service, those of `peers` that it is exported to.
  std::map<std::string, std::set<std::string>> exports{};
  /// At a mesh gateway with PeerThroughMeshGateways: by TLS server name.
  std::map<std::string, PeeringServers> peering_servers{};
  std::set<std::string> warnings{};  ///< what was left out of the above, and why

  /// The service that the proxy stands for; a gateway's own name.
  std::string_view name() const;
  /// Null if there is none.
  model::ConfigEntryPtr entry(std::string_view kind, std::string_view entry_name) const;
  bool operator==(const ProxyConfig&) const = default;
};

/// Threads: safe.
struct Snapshot {
  /// The same pointer as in the previous snapshot if only instances have changed.
  std::shared_ptr<const ProxyConfig> config{};
  /// A non-null list for each key in `config`.
  std::map<InstanceKey, InstancesPtr> instances{};
};
using SnapshotPtr = std::shared_ptr<const Snapshot>;

/// The service that a proxy stands for, or the name of any other service.
std::string_view represented_service(const model::ServiceInstance& service);

}  // namespace discovery::proxycfg
