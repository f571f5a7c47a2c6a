#pragma once

/// \file
/// Agent: the one object that a program starts. Registry, key/value store and the rest are handles on it.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/env.h>
#include <discovery/events.h>
#include <discovery/export.h>
#include <discovery/kv_store.h>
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

/// Where the state lives that an agent gives access to.
enum class Mode : std::uint8_t {
  kEmbedded,  ///< in this process: no other program, no port unless asked for
  kRemote,    ///< in a discoveryd or a Consul cluster, reached over HTTP at a sidecar or a server
  /// With the servers of a discoveryd or a Consul cluster, of which this program is a client agent: a node
  /// that runs its own checks, and whose services leave discovery when it dies. It needs no sidecar.
  kClient,
};

/// What an agent is. All may be left out.
struct AgentOptions {
  Mode mode = Mode::kEmbedded;
  std::string node{};              ///< the node's name; empty: the host's
  std::string datacenter = "dc1";  ///< not of a remote agent; lower-case letters, digits, '-', '_'
  /// Embedded: where all its data are kept, safe from any crash; empty: in memory only. Remote: where the
  /// last known views of watched services are kept, so that they can be found again in an outage; empty:
  /// nowhere. Client: where it remembers its pool and the keys of gossip; empty: nowhere.
  std::string data_dir{};

  /// \name Embedded and client
  /// @{
  std::string http_listen{};  ///< "127.0.0.1:8500", or port 0 for a free one: serves Consul's HTTP API
  std::string dns_listen{};   ///< "127.0.0.1:8600", the same: serves DNS, UDP and TCP
  std::string advertise = "127.0.0.1";  ///< the IP address at which others reach this node's services
  Labels node_meta{};
  bool enable_script_checks = false;  ///< whether checks that come over HTTP may run programs
  /// @}

  /// \name Remote only
  /// @{
  /// "http://host:port", "https://host:port" or "unix:///path"; several are tried in turn.
  std::vector<std::string> remote_urls = {"http://127.0.0.1:8500"};
  std::string token{};  ///< for calls that bring none of their own; of a client agent too
  TlsOptions tls{};
  /// @}

  /// \name Client only
  /// @{
  /// Members of the cluster, as "host" or "host:port"; one will do. They are tried until one answers.
  std::vector<std::string> join{};
  std::uint16_t gossip_port = 8301;  ///< UDP and TCP, opened at `advertise`
  std::string gossip_key{};          ///< in base64, as the cluster's `encrypt`; empty: it has none
  /// @}
};

/// A running agent. Several live side by side in one process and share nothing. It sets no signal handlers,
/// reads no process environment, changes no global, writes nowhere but to its data directory, and never ends
/// the process.
///
/// Threads: start it and destroy it where you like; the handles are safe from any thread, and callbacks come
/// on Environment::executor or, without one, on the agent's own thread, where they must not block. An agent
/// has one thread of its own; one more for long computations, once there is one; and one a processor that
/// serves DNS over UDP; and one that looks names up, once there is one. After fork() only the parent goes on:
/// in the child calls end with kCancelled, and all may be destroyed.
class DISCOVERY_EXPORT Agent {
 public:
  /// Starts an agent. A remote one and a client are there at once, whether others can be reached or not.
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
