#pragma once

/// \file
/// Agent: the one object that a program starts. Registry, key/value store and the rest are handles on it.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <discovery/agent_options.h>
#include <discovery/async.h>
#include <discovery/cluster.h>
#include <discovery/env.h>
#include <discovery/events.h>
#include <discovery/export.h>
#include <discovery/kv_store.h>
#include <discovery/mesh.h>
#include <discovery/metric.h>
#include <discovery/registry.h>
#include <discovery/session.h>
#include <discovery/status.h>
#include <discovery/tls.h>
#include <discovery/types.h>

namespace discovery::api {
class RunningAgent;
}  // namespace discovery::api

namespace discovery::testing::inline v0 {
class Simulation;
}  // namespace discovery::testing::inline v0

namespace discovery::inline v0 {

/// A request to the HTTP API; see Agent::request().
struct ApiRequest {
  std::string method = "GET";
  std::string path{};  ///< percent-encoded, with its query: "/v1/catalog/nodes?stale"
  std::string body{};
};

/// A response of the HTTP API.
struct ApiResponse {
  int status = 0;
  Labels headers{};  ///< names are in lower case
  std::string body{};
};

/// A running agent. Several live side by side in one process and share nothing. It sets no signal handlers,
/// changes no global, writes nowhere but to its data directory, and never ends the process. It reads the
/// process environment only for a provider entry (AgentOptions::join).
///
/// Threads: start it and destroy it where you like; the handles are safe from any thread, and callbacks come
/// on Environment::executor or, without one, on the agent's own thread, where they must not block. An agent
/// has one thread of its own; one more for long computations, once there is one; and one a processor that
/// serves DNS over UDP; and one that looks names up, once there is one. After fork() only the parent goes on:
/// in the child calls end with kCancelled, and all may be destroyed.
class DISCOVERY_EXPORT Agent {
 public:
  /// Starts an agent. It does not wait for other agents; see ready().
  /// Blocks: some milliseconds. kInvalidArgument, kUnavailable (an address is in use), kPermissionDenied,
  /// kResourceExhausted; the message says which and what to do. After a failure nothing is left behind.
  static Result<std::unique_ptr<Agent>> start(const AgentOptions& options = {}, Environment environment = {});

  /// Stops: answers what is being asked and lets changes that are under way to a remote agent arrive (at most
  /// kStopGrace), ends all watches with kCancelled, closes everything. What is registered on a remote agent
  /// stays there until its lease is over, unless its Registration went before. Blocks: at most two seconds,
  /// and while a CallCheck does not end; on the agent's own thread not at all. In the child of a fork it does
  /// nothing.
  ~Agent();
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

  Registry registry() const;
  KVStore kv() const;
  Events events() const;

  /// Opens a session, to hold locks with. kInvalidArgument (the TTL), kUnavailable, kUnknownOutcome.
  Async<Session> open_session(SessionSpec spec = {}, const Call& call = {});

  /// Joins the service mesh as `service`, which needs service:write. Completes when the certificate, the
  /// roots and the intentions are known. It registers nothing. With Call::timeout it retries that long, and
  /// then fails with the cause. kPermissionDenied, kUnauthenticated, kUnavailable; kInvalidArgument: the
  /// name, or Call::datacenter is set. kFailedPrecondition: a client has a token, but no AgentOptions::acl.
  Async<Mesh> join_mesh(std::string service, const Call& call = {});

  /// Succeeds if the cluster has a leader and, for a client or server, the node and its services are in the
  /// catalog. A server must also have caught up and have its vote. With Call::timeout it waits for that;
  /// without, it checks once. The error names the cause.
  Async<Unit> ready(const Call& call = {}) const;
  /// Leaves the cluster for good: a server hands over leadership and gives up its vote. Destroy the agent
  /// afterwards. A server that is only destroyed stays a voter. Does nothing in embedded and remote mode.
  Async<Unit> leave(const Call& call = {});
  /// The members and the leader. Changes show within about half a second.
  Watch<ClusterView> watch_cluster() const;

  /// The datacenter's state as a Consul snapshot archive. Needs a management token.
  Async<std::string> save_snapshot(const Call& call = {});
  /// Replaces the datacenter's whole state. Needs a management token. A damaged archive changes nothing.
  Async<Unit> restore_snapshot(std::string archive, const Call& call = {});

  /// Calls the HTTP API, in any mode and without a listener. Every HTTP status is a successful result.
  /// kInvalidArgument: the method or path is malformed.
  Async<ApiResponse> request(ApiRequest request, const Call& call = {});

  /// \name Changes while running. After a failure the previous settings stay in effect.
  /// @{
  /// Replaces AgentOptions::token and token_file, also for running watches, sessions and registrations.
  Async<Unit> set_token(std::string token);
  /// Replaces AgentOptions::tls for new connections.
  Async<Unit> set_tls(TlsOptions tls);
  /// Reads the token, certificate and configuration files again.
  Async<Unit> reload();
  /// @}

  /// The name of the node that this agent's services live on. Remote: kUnavailable until the remote was
  /// reached.
  Async<std::string> node() const;
  /// What the agent has counted and measured so far, by name, for the metrics of its host. A remote agent
  /// tells of its connections only.
  Async<std::vector<Metric>> metrics() const;
  /// Where HTTP and DNS are served, as "127.0.0.1:8500"; empty if they are not.
  const std::string& http_address() const noexcept;
  const std::string& dns_address() const noexcept;

  /// How long requests that are being answered may take when an agent stops.
  static constexpr Duration kStopGrace = std::chrono::seconds(1);

 private:
  friend class testing::Simulation;
  explicit Agent(std::unique_ptr<api::RunningAgent> running);
  std::unique_ptr<api::RunningAgent> running_;
};

}  // namespace discovery::inline v0
