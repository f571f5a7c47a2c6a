#pragma once

/// \file
/// The options of Agent::start().

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <discovery/export.h>
#include <discovery/instance.h>
#include <discovery/observer.h>
#include <discovery/status.h>
#include <discovery/tls.h>

namespace discovery::inline v0 {

/// Where the catalog and the key/value store live.
enum class Mode : std::uint8_t {
  kEmbedded,  ///< in this process alone; no port is opened unless asked for
  kRemote,    ///< in a discoveryd or Consul agent, or in another registry: see remote_urls
  kClient,    ///< on the servers of a cluster, which this program joins as a client agent
  kServer,    ///< replicated with Raft: this program is one of the cluster's servers
};

/// Access control. All agents of a cluster should agree on the first two members.
struct AclOptions {
  bool enabled = false;
  bool default_allow = false;  ///< whether requests that no rule covers are allowed
  /// The secret of a token with all permissions, which a server creates if it is missing.
  std::string initial_management_token{};
  std::string agent_token{};  ///< registers the node; empty: AgentOptions::token
};

/// An option that the mode does not use causes a warning in the log, except `join`, which is refused.
struct AgentOptions {
  Mode mode = Mode::kEmbedded;
  std::string node{};              ///< unique in the datacenter; empty: the host's name
  std::string datacenter = "dc1";  ///< lower-case letters, digits, '-' and '_'
  /// Embedded and server: the durable state; a server needs it. Remote and client: the last views of watches;
  /// a client also keeps its identity and gossip state there. Empty: nothing is stored.
  std::string data_dir{};

  /// \name All modes but remote
  /// @{
  std::string http_listen{};  ///< serves the HTTP API, as in "127.0.0.1:8500"; port 0 picks a free one
  std::string dns_listen{};   ///< the same for DNS over UDP and TCP
  std::string advertise = "127.0.0.1";  ///< the IP address at which others reach this node
  Labels node_meta{};
  bool enable_script_checks = false;  ///< whether checks that come over HTTP may run programs
  /// @}

  /// Remote only: "http://host:port", "https://host:port", "host:port" or "unix:///path", tried in turn.
  /// Or one of "kubernetes:///NAMESPACE", "etcd://HOST:PORT/PREFIX", "dns://[SERVER]/DOMAIN" and
  /// "file:///PATH"; docs/developers/backends.md lists what each supports.
  std::vector<std::string> remote_urls = {"http://127.0.0.1:8500"};
  std::string token{};  ///< the ACL token of calls that have none
  /// Remote: for https URLs. Client and server: mutual TLS for RPC and Raft, where a server's certificate
  /// must name server.DATACENTER.consul.
  TlsOptions tls{};

  /// \name Client and server
  /// @{
  /// Members as "host" or "host:port", tried until one answers. The port defaults to `gossip_port`.
  /// "provider=k8s ..." and "provider=aws ..." look members up (docs/operators/cloud-join.md); with such an
  /// entry, the agent reads the platform's environment variables when it starts.
  std::vector<std::string> join{};
  std::uint16_t gossip_port = 8301;  ///< UDP and TCP, opened at `advertise`; on a client 0 picks a free one
  std::string gossip_key{};          ///< the cluster's `encrypt` key, in base64
  bool auto_encrypt = false;         ///< a client gets its certificate from servers that set this too
  /// @}

  /// \name Server only
  /// @{
  int bootstrap_expect = 0;  ///< the number of servers that form a new cluster; 0: joins an existing one
  std::uint16_t server_port = 8300;  ///< RPC and Raft, opened at `advertise`
  /// @}

  std::string token_file{};  ///< holds the token, and takes precedence over `token`

  /// \name All modes but remote
  /// @{
  AclOptions acl{};
  /// Consul configuration files or directories. An option that differs from its default overrides them.
  std::vector<std::string> config_files{};
  std::string config{};  ///< HCL text, read after `config_files`
  /// @}

  /// Remote only: the most blocking queries at a time, each on its own connection; further ones take turns.
  /// With Consul or a discoveryd before 0.3, every watch, held lock and session needs one. At least 1.
  std::size_t max_blocking_queries = 64;

  /// Receives changes of the connection, watches, renewals and terms (docs/developers/observing.md), in order
  /// and on a thread of its own. If more than 4,096 are waiting, the oldest are dropped.
  std::shared_ptr<Observer> observer{};

  /// Remote only: the most small reads and writes in flight, for an agent or proxy with few connections to
  /// spare. 0: up to 250 on one HTTP/2 connection, or else 64 with a connection each.
  std::size_t max_concurrent_calls = 0;
};

/// Returns `options` with the values of CONSUL_HTTP_ADDR, CONSUL_HTTP_SSL, CONSUL_HTTP_SSL_VERIFY,
/// CONSUL_HTTP_TOKEN, CONSUL_HTTP_TOKEN_FILE, CONSUL_CACERT, CONSUL_CAPATH, CONSUL_CLIENT_CERT,
/// CONSUL_CLIENT_KEY and CONSUL_TLS_SERVER_NAME, where these are set. Pass `std::getenv` as `lookup`.
/// DISCOVERY_URL selects Mode::kRemote with that URL; if it is not an agent's, the others do not apply.
/// kInvalidArgument names a variable that is malformed or unsupported.
DISCOVERY_EXPORT Result<AgentOptions> options_from_environment(
    const std::function<const char*(const char*)>& lookup, AgentOptions options = {.mode = Mode::kRemote});

}  // namespace discovery::inline v0
