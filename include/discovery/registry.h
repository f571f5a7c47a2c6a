#pragma once

/// \file
/// Registering services and finding their instances.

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

/// A service as its owner defines it
/// (https://developer.hashicorp.com/consul/docs/services/configuration/services-configuration-reference).
/// Only `name` must be set.
struct ServiceSpec {
  std::string name{};
  std::string id{};        ///< unique on the agent; empty: the name
  std::string address{};   ///< empty: the node's
  std::uint16_t port = 0;  ///< 0: none
  std::vector<std::string> tags{};
  Labels meta{};  ///< at most 64 pairs of at most 128 and 512 bytes
  std::vector<CheckSpec> checks{};
  std::uint16_t weight = 1;          ///< its share of the traffic while it is passing; at least 1
  std::uint16_t warning_weight = 1;  ///< the same while it is warning
  std::map<std::string, TaggedAddress> tagged_addresses{};  ///< e.g. "lan", "wan"
  bool enable_tag_override = false;  ///< whether others may change its tags in the catalog
  /// With a remote agent: a TTL check of so long that the library reports on by itself, so that the service
  /// is critical soon after its program was killed, and removed after ten times as long (a minute at least).
  /// 0: it stays as it is.
  Duration lease = std::chrono::seconds(30);
  /// Consul's Connect.Native: `port` accepts the mesh's mutual TLS without a sidecar. See discovery/mesh.h.
  bool connect_native{};
};

/// Which instances are wanted, and how they are read.
struct Lookup {
  bool passing_only = true;         ///< only those whose own and node checks all pass, or that are protected
  std::vector<std::string> tags{};  ///< those that have all of them
  std::string near{};               ///< in the order of their distance from this node; "_agent": this one
  Read read{};
  /// Finds where the service accepts mesh connections: native instances, sidecars and terminating gateways.
  bool connect{};
  std::string peer{};  ///< the cluster peer that exports the service; empty: this cluster
};

/// A registered service: it is deregistered when this goes, unless it was released, or its id was registered
/// anew since: then the service is the newer one's. Threads: a handle, one thread at a time. Blocks: never.
/// May outlive its Agent, then it does nothing.
class [[nodiscard]] DISCOVERY_EXPORT Registration {
 public:
  /// Of nothing, as one that was released.
  Registration() noexcept = default;
  Registration(Registration&&) noexcept;
  Registration& operator=(Registration&&) noexcept;
  ~Registration();

  /// The service's id on its agent; empty once it is released.
  const std::string& id() const noexcept;

  /// Reports on a TTL check of the service; which one must be said (by its id) where there are several.
  /// `text` is shown as the check's output. kMaintenance counts as kCritical. Takes effect soon after.
  /// kInvalidArgument: there is no such TTL check; kFailedPrecondition: it was released.
  Status report(Health health, std::string text = {}, std::string_view check_id = {});

  /// Takes the service out of service, or lets it back: while it is in maintenance it is critical for all who
  /// look for it, whatever its checks say. kUnavailable, kUnknownOutcome, kFailedPrecondition: it was
  /// released.
  Async<Unit> set_maintenance(bool enable, std::string reason = {});

  /// Ends the service without losing requests: takes it out of service, so that nobody new comes, and
  /// deregisters it after `grace`, in which those who use it see that and what they have begun is done.
  /// Errors as deregister(), when that is over.
  Async<Unit> drain(Duration grace, std::string reason = {});

  /// Takes the service off the agent now, and says how that went. kUnavailable, kUnknownOutcome;
  /// kUnauthenticated, kPermissionDenied: the catalog refused. A cluster member that reaches no leader
  /// succeeds, and updates the catalog later.
  Async<Unit> deregister();

  /// Lets the service stay when this goes. Its CallChecks and its lease end. With a data_dir it then also
  /// survives a restart; that is written to disk in the background, at the latest when the Agent is
  /// destroyed.
  void release() noexcept;

 private:
  friend class Registry;
  explicit Registration(std::shared_ptr<api::RegisteredService> service);
  std::shared_ptr<api::RegisteredService> service_;
};

/// The registry of an agent. A cheap handle; copies are the same registry. May outlive its Agent: then calls
/// end with kCancelled.
///
/// Threads: safe. Blocks: never. Every call may end with kCancelled (stop requested, or the agent has
/// stopped), kDeadlineExceeded (Call::timeout, of reads), kUnknownOutcome (the same, of writes),
/// kPermissionDenied, kUnavailable (the remote agent or its servers cannot be reached).
class DISCOVERY_EXPORT Registry {
 public:
  /// Registers a service on the agent, or replaces the one with its id; a find() that follows sees it.
  ///
  /// With Call::timeout it waits for the catalog, or for a remote agent, and then fails with the cause:
  /// kUnavailable, kPermissionDenied (gossip key, datacenter) or kFailedPrecondition (the node's name is
  /// taken). Without one, a cluster member that reaches no leader succeeds, and registers the service later.
  /// kUnauthenticated, kPermissionDenied: the token was refused. kInvalidArgument: the message says what is
  /// wrong. A failure is rolled back, to this process's earlier registration of the id if there is one.
  Async<Registration> add(const ServiceSpec& service, const Call& call = {});

  /// Registers several at once: all become visible together, or none is registered. A remote agent takes them
  /// one by one: there, the first that fails takes those before it back. Errors as add().
  Async<std::vector<Registration>> add_all(const std::vector<ServiceSpec>& services, const Call& call = {});

  /// The instances of a service, once. None is no error. kInvalidArgument: the filter.
  Async<View<Instances>> find(std::string service, Lookup lookup = {});

  /// The instances of a service, now and after each change; instances that did not change are the same
  /// objects. When changes come faster than every millisecond, some views are left out.
  Watch<Instances> watch(std::string service, Lookup lookup = {});

  /// What a prepared query finds, by its name or ID, once
  /// (https://developer.hashicorp.com/consul/api-docs/query). The query says which instances, and whose
  /// nearest come first; `read.filter` has no meaning. kNotFound: there is no such query.
  Async<View<Instances>> execute(std::string prepared_query, Read read = {});

  /// What a prepared query finds, now and after each change; nothing while there is no such query. A remote
  /// agent is asked now and then.
  Watch<Instances> watch_query(std::string prepared_query, Read read = {});

  /// The names of all services with the union of their instances' tags. kInvalidArgument: the filter.
  Async<View<std::map<std::string, std::vector<std::string>>>> services(Read read = {});

  /// All nodes of a datacenter. kInvalidArgument: the filter.
  Async<View<std::vector<CatalogNode>>> nodes(Read read = {});

  /// The known datacenters, nearest first.
  Async<std::vector<std::string>> datacenters(const Call& call = {});

  /// The checks of a service's instances, without those of their nodes; with an empty name, all checks of the
  /// datacenter. kInvalidArgument: the filter.
  Async<View<std::vector<CatalogCheck>>> checks(std::string service = {}, Read read = {});

  /// The checks of a node and its services. kInvalidArgument: the filter, or an empty name.
  Async<View<std::vector<CatalogCheck>>> node_checks(std::string node, Read read = {});

  /// Writes a service and its node to the catalog, where they stay until they are removed. Do not name the
  /// node of an agent, which would remove the service. kInvalidArgument.
  Async<Unit> add_external(const ExternalService& service, const Call& call = {});

  /// Removes a service and its checks from the catalog. kInvalidArgument: an empty name or ID.
  Async<Unit> remove_external(std::string node, std::string service_id, const Call& call = {});

  /// Removes a node from the catalog, with its services, checks and sessions. kInvalidArgument: an empty
  /// name.
  Async<Unit> remove_external_node(std::string node, const Call& call = {});

  /// Creates a prepared query and returns its ID. kInvalidArgument; kConflict: the name is taken.
  Async<std::string> create_query(const PreparedQuerySpec& query, const Call& call = {});

  /// Replaces the prepared query with `query.id`. kNotFound, and errors as create_query().
  Async<Unit> update_query(const PreparedQuerySpec& query, const Call& call = {});

  /// Deletes a prepared query by its ID. kNotFound; kInvalidArgument: it is not a UUID.
  Async<Unit> delete_query(std::string id, const Call& call = {});

  /// The prepared queries that the token may read. kInvalidArgument: `read.filter` is not supported.
  Async<View<std::vector<PreparedQuerySpec>>> queries(Read read = {});

  /// Sets a service's protection threshold. kInvalidArgument: a value, or a server that does not support it.
  Async<Unit> enable_protection(ProtectionPolicy policy, const Call& call = {});

  /// Deletes it. kInvalidArgument: the service has none.
  Async<Unit> disable_protection(std::string service, const Call& call = {});

  /// The protection of one service, or with an empty name of all that the token may read.
  Async<View<std::vector<ProtectionStatus>>> protections(std::string service = {}, Read read = {});

 private:
  friend class Agent;
  friend struct api::HandleAccess;
  explicit Registry(std::shared_ptr<api::AgentCore> core);
  std::shared_ptr<api::AgentCore> core_;
};

/// How `after` differs from `before`: instances are told apart by peer, datacenter, node and id, and updated
/// if anything of them is another. Pure. Costs O(n) for lists in the same order, else O(n log n).
DISCOVERY_EXPORT Changes<std::shared_ptr<const Instance>> diff(const Instances& before,
                                                               const Instances& after);

}  // namespace discovery::inline v0
