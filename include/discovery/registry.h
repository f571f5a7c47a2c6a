#pragma once

/// \file
/// Service registration and discovery.

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/async.h>
#include <discovery/catalog.h>
#include <discovery/check.h>
#include <discovery/export.h>
#include <discovery/instance.h>
#include <discovery/protection.h>
#include <discovery/status.h>
#include <discovery/types.h>
#include <discovery/watch.h>

namespace discovery::api {
class AgentCore;
class RegisteredService;
struct HandleAccess;
}  // namespace discovery::api

namespace discovery::inline v0 {

/// A service definition
/// (https://developer.hashicorp.com/consul/docs/services/configuration/services-configuration-reference).
/// Only `name` is required.
struct ServiceSpec {
  std::string name{};
  std::string id{};        ///< unique on the agent; empty: the name
  std::string address{};   ///< empty: the node's
  std::uint16_t port = 0;  ///< 0: none
  std::vector<std::string> tags{};
  Labels meta{};  ///< at most 64 pairs of at most 128 and 512 bytes
  std::vector<CheckSpec> checks{};
  std::uint16_t weight = 1;          ///< its share of the traffic while it is passing; at least 1
  std::uint16_t warning_weight = 1;  ///< the weight while a check is warning
  std::map<std::string, TaggedAddress> tagged_addresses{};  ///< e.g. "lan", "wan"
  bool enable_tag_override = false;                         ///< allows changes to its tags in the catalog
  /// In remote mode, the library adds a TTL check of this length and keeps it passing. If the program is
  /// killed, the service turns critical, and is deregistered after ten times as long (at least a minute). 0:
  /// no such check.
  Duration lease = std::chrono::seconds(30);
  /// Consul's Connect.Native: `port` accepts the mesh's mutual TLS without a sidecar. See discovery/mesh.h.
  bool connect_native{};
};

/// Selects instances, and how they are read.
struct Lookup {
  bool passing_only = true;         ///< only instances whose own and node checks all pass, or protected ones
  std::vector<std::string> tags{};  ///< only instances that have all of these
#pragma push_macro("near")          // of <windows.h>
#undef near
  std::string near{};  ///< sort by round-trip time from this node; "_agent": the agent's
#pragma pop_macro("near")
  Read read{};
  /// Finds where the service accepts mesh connections: native instances, sidecars and terminating gateways.
  bool connect{};
  std::string peer{};  ///< the cluster peer that exports the service; empty: this cluster
};

/// A registered service. The destructor deregisters it, unless it was released or a newer registration has
/// taken over its ID. It may outlive its Agent, and then has no effect.
///
/// Threads: one at a time. Never blocks.
class [[nodiscard]] DISCOVERY_EXPORT Registration {
 public:
  /// An empty registration, like one that was released.
  Registration() noexcept = default;
  Registration(Registration&&) noexcept;
  Registration& operator=(Registration&&) noexcept;
  ~Registration();

  /// The service's id on its agent; empty once it is released.
  const std::string& id() const noexcept;

  /// Updates a TTL check of the service, asynchronously. `check_id` is required if there are several. `text`
  /// becomes the check's output, and kMaintenance counts as kCritical. Fails with kInvalidArgument (no such
  /// TTL check) or kFailedPrecondition (the registration was released).
  /// The latest report wins, and is retried until its TTL has passed. Failures to deliver it are logged.
  Status report(Health health, std::string text = {}, std::string_view check_id = {}) const;

  /// Enables or disables maintenance mode, in which lookups see the service as critical regardless of its
  /// checks. Fails with kUnavailable, kUnknownOutcome or kFailedPrecondition (the registration was released).
  Async<Unit> set_maintenance(bool enable, std::string reason = {}) const;
  /// The same with a timeout or a stop token. They end the wait, and the change may still be made.
  Async<Unit> set_maintenance(bool enable, std::string reason, const Call& call) const;

  /// Shuts the service down without losing requests: enables maintenance mode, waits `grace` for clients to
  /// notice and finish their calls, and then deregisters it. Fails as deregister() does.
  Async<Unit> drain(Duration grace, std::string reason = {});
  /// The same with a timeout or a stop token. They end the wait, and the change may still be made.
  Async<Unit> drain(Duration grace, std::string reason, const Call& call);

  /// Deregisters the service now. Fails with kUnavailable or kUnknownOutcome, or with kUnauthenticated or
  /// kPermissionDenied if the catalog refuses the token. A cluster member that reaches no leader succeeds,
  /// and updates the catalog later.
  Async<Unit> deregister();
  /// The same with a timeout or a stop token. They end the wait, and the change may still be made.
  Async<Unit> deregister(const Call& call);

  /// Keeps the service registered after this object is destroyed. Its CallChecks and its lease end. With a
  /// data_dir it also survives a restart; it is saved in the background, at the latest when the Agent is
  /// destroyed.
  void release() noexcept;

 private:
  friend class Registry;
  explicit Registration(std::shared_ptr<api::RegisteredService> service);
  std::shared_ptr<api::RegisteredService> service_;
};

/// The service registry of an agent. A cheap, copyable handle. It may outlive its Agent; calls then fail with
/// kCancelled.
///
/// Threads: safe. Never blocks. Every call can fail with kCancelled (Call::stop, or the agent has stopped),
/// kPermissionDenied or kUnavailable (the remote agent or the servers are unreachable). After Call::timeout,
/// a read fails with kDeadlineExceeded and a write with kUnknownOutcome.
class DISCOVERY_EXPORT Registry {
 public:
  /// Registers a service on the agent, replacing any with the same ID. A later find() sees it.
  /// In remote mode, this includes a service of another process, which then leaves the ID alone. That needs a
  /// lease; docs/developers/modes.md lists the limits.
  ///
  /// With Call::timeout, it waits that long for the catalog or the remote agent, and then fails with the
  /// cause: kUnavailable, kPermissionDenied (gossip key, datacenter) or kFailedPrecondition (the node name is
  /// taken). Without a timeout, a cluster member that reaches no leader succeeds, and registers the service
  /// later. A refused token gives kUnauthenticated or kPermissionDenied, and an invalid definition gives
  /// kInvalidArgument. A failure is rolled back, to this process's earlier registration of the ID if there is
  /// one. In remote mode, a first registration without a lease may stay after kUnknownOutcome.
  Async<Registration> add(const ServiceSpec& service, const Call& call = {}) const;

  /// Registers several services atomically. In remote mode they are registered one by one, and a failure
  /// rolls back the earlier ones. Fails as add() does.
  Async<std::vector<Registration>> add_all(const std::vector<ServiceSpec>& services,
                                           const Call& call = {}) const;

  /// The current instances of a service. An unknown service gives an empty list, and an invalid filter gives
  /// kInvalidArgument.
  Async<View<Instances>> find(std::string service, Lookup lookup = {}) const;

  /// Watches the instances of a service. Consecutive views share the objects of unchanged instances. Changes
  /// less than a millisecond apart may be merged into one view.
  Watch<Instances> watch(std::string service, Lookup lookup = {}) const;

  /// Executes a prepared query, given by name or ID (https://developer.hashicorp.com/consul/api-docs/query).
  /// The query selects and sorts the instances, and `read.filter` has no effect. Fails with kNotFound if the
  /// query does not exist.
  Async<View<Instances>> execute(std::string prepared_query, Read read = {}) const;

  /// Watches the result of a prepared query, which is empty while the query does not exist. In remote mode,
  /// it polls.
  Watch<Instances> watch_query(std::string prepared_query, Read read = {}) const;

  /// The names of all services with the union of their instances' tags. kInvalidArgument: the filter.
  Async<View<std::map<std::string, std::vector<std::string>>>> services(Read read = {}) const;

  /// All nodes of a datacenter. kInvalidArgument: the filter.
  Async<View<std::vector<CatalogNode>>> nodes(Read read = {}) const;

  /// The known datacenters, nearest first.
  Async<std::vector<std::string>> datacenters(const Call& call = {}) const;

  /// The checks of a service's instances, without those of their nodes; with an empty name, all checks of the
  /// datacenter. kInvalidArgument: the filter.
  Async<View<std::vector<CatalogCheck>>> checks(std::string service = {}, Read read = {}) const;

  /// The checks of a node and its services. kInvalidArgument: the filter, or an empty name.
  Async<View<std::vector<CatalogCheck>>> node_checks(std::string node, Read read = {}) const;

  /// Writes a service and its node to the catalog, where they stay until they are removed. Do not name the
  /// node of an agent, which would remove the service. kInvalidArgument.
  Async<Unit> add_external(const ExternalService& service, const Call& call = {}) const;

  /// Removes a service and its checks from the catalog. kInvalidArgument: an empty name or ID.
  Async<Unit> remove_external(std::string node, std::string service_id, const Call& call = {}) const;

  /// Removes a node from the catalog, with its services, checks and sessions. kInvalidArgument: an empty
  /// name.
  Async<Unit> remove_external_node(std::string node, const Call& call = {}) const;

  /// Creates a prepared query and returns its ID. kInvalidArgument; kConflict: the name is taken.
  Async<std::string> create_query(const PreparedQuerySpec& query, const Call& call = {}) const;

  /// Replaces the prepared query with `query.id`. kNotFound, and errors as create_query().
  Async<Unit> update_query(const PreparedQuerySpec& query, const Call& call = {}) const;

  /// Deletes a prepared query by its ID. kNotFound; kInvalidArgument: it is not a UUID.
  Async<Unit> delete_query(std::string id, const Call& call = {}) const;

  /// The prepared queries that the token may read. kInvalidArgument: `read.filter` is not supported.
  Async<View<std::vector<PreparedQuerySpec>>> queries(Read read = {}) const;

  /// Sets a service's protection threshold. kInvalidArgument: a value, or a server that does not support it.
  Async<Unit> enable_protection(ProtectionPolicy policy, const Call& call = {}) const;

  /// Deletes it. kInvalidArgument: the service has none.
  Async<Unit> disable_protection(std::string service, const Call& call = {}) const;

  /// The protection of one service, or with an empty name of all that the token may read.
  Async<View<std::vector<ProtectionStatus>>> protections(std::string service = {}, Read read = {}) const;

 private:
  friend class Agent;
  friend struct api::HandleAccess;
  explicit Registry(std::shared_ptr<api::AgentCore> core);
  std::shared_ptr<api::AgentCore> core_;
};

/// The differences from `before` to `after`. Instances are identified by peer, datacenter, node and ID, and
/// count as updated if any field differs. Takes O(n) time for lists in the same order, and otherwise O(n log
/// n).
DISCOVERY_EXPORT Changes<std::shared_ptr<const Instance>> diff(const Instances& before,
                                                               const Instances& after);

}  // namespace discovery::inline v0
