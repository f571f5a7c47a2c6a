#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/agent/diagnosis/self_check.h"
#include "lib/agent/local/config.h"
#include "lib/cluster/rpc/port.h"
#include "lib/cluster/rpc/server_connection.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/net/tls/connection.h"
#include "lib/node/tls/tls_acceptor.h"

namespace discovery::node {

/// Whether the agent is a server that cluster peers can dial.
bool accepts_peers(const agent::Config& config);

/// Fails if an agent with the same CA and settings would refuse this configuration's certificate for RPC.
/// Skips files that are not readable, and pipes. Blocks: reads the files. Threads: any.
Status try_rpc_certificate(const agent::Config& config);

/// An agent's TLS: for HTTPS and gRPC, and at both ends of the servers' port
/// (https://developer.hashicorp.com/consul/docs/agent/config/config-files#tls). Who is refused is logged.
///
/// Threads: the loop's. Blocks: load() only. It outlives what it hands out.
class AgentTls final : public rpc::Port::Guard {
 public:
  static constexpr Duration kHandshakeTimeout = std::chrono::seconds(5);

  /// What health checks use under `enable_agent_tls_for_checks`. Null contexts: it is off.
  struct ForChecks {
    std::shared_ptr<const tls::Context> verified, unverified;
    std::string server_name;  ///< expected of targets whose check names none
  };
  /// The result of try_rpc_certificate(), and what later files are compared with.
  struct RpcTrial {
    Status result;
    /// One end presents the certificate, the other checks it against the CAs. Null: there was no trial.
    std::shared_ptr<const tls::Context> presenter, verifier;
    bool presenter_serves = false;
    std::vector<diagnosis::Certificate> certificates;
  };
  /// What a configuration comes to. A context that is null means no TLS there.
  struct Setup {
    std::shared_ptr<const tls::Context> https, grpc, incoming, outgoing;
    std::shared_ptr<const tls::Context> enrolling;  ///< asks for no certificate
    std::shared_ptr<const tls::Context> peering;    ///< likewise
    bool verify_incoming = false, verify_server_hostname = false;
    bool awaits_certificate = false, grpc_awaits_certificate = false;
    std::string datacenter, domain;
    ForChecks checks;
    RpcTrial rpc;
    Duration https_handshake_timeout = kHandshakeTimeout;  ///< zero or less: none
    std::vector<diagnosis::Certificate> certificates;      ///< as they were when the contexts were made
  };
  /// What comes from the mesh's authority, in PEM.
  struct Issued {
    std::string identity{};  ///< a client agent's certificate and key
    std::string roots{};     ///< whose client agents a server lets in
  };

  /// Handshakes of strangers at a time; for a further one the oldest goes.
  static constexpr std::size_t kMostHandshakes = 1024;

  /// Reads certificates and keys. Errors: as tls::Context::create().
  Result<Setup> load(const agent::Config& config) const;
  /// Fails if `next` would replace working files by ones that fail their trial, or that cannot talk to agents
  /// which still have the current ones.
  Status check_replacement(const Setup& next) const;
  /// Why peers would reject the TLS files: those that were last read and refused, or else those in use.
  /// Returns a stored result.
  Status trial() const { return refusal_.ok() ? setup_.rpc.result : refusal_; }
  /// load() and use() with what has been issued. After a failure the previous settings stay in use.
  Status take(const agent::Config& config, Issued issued);
  /// Presents `identity` (PEM: chain and key) to gRPC clients that ask for `name`. Fails as load().
  Status set_peering_identity(const agent::Config& config, std::string name, std::string identity);
  /// Reads the authorities and the certificate of internal RPC for health checks. An empty `server_name`
  /// stands for the node's name. Blocks, and fails, as load().
  Status load_for_checks(const agent::Config& config, const std::string& server_name,
                         ForChecks& checks) const;

  explicit AgentTls(env::Env& env) : env_(env) {}
  /// Counts for connections that are opened from now on; those that are there go on.
  void use(Setup setup);
  /// Calls `listener` from each later use(): after a reload, and when a certificate is renewed.
  void on_checks_changed(std::function<void(const ForChecks&)> listener) {
    checks_listener_ = std::move(listener);
  }

  /// When the certificate that the agent currently presents for RPC expires; nothing if it presents none.
  std::optional<std::chrono::system_clock::time_point> certificate_expiry() const;

  /// The certificates in use and their CAs.
  const std::vector<diagnosis::Certificate>& certificates() const noexcept { return setup_.certificates; }

  bool serves_https() const noexcept { return setup_.https != nullptr || setup_.awaits_certificate; }
  PortTls https() const;
  bool serves_grpc() const noexcept { return setup_.grpc != nullptr || setup_.grpc_awaits_certificate; }
  PortTls grpc() const { return {setup_.grpc, kHandshakeTimeout, setup_.peering, peering_name_}; }
  /// Limits the log lines about failed handshakes. Threads: any.
  base::RateLimiter& warnings() { return warnings_; }
  /// How servers of a datacenter are reached.
  rpc::ServerConnection::Dial dial(std::string datacenter, Duration timeout = std::chrono::seconds(3),
                                   rpc::Protocol greeting = rpc::Protocol::kTls);

  void secure(std::unique_ptr<env::Stream> stream, rpc::Protocol protocol, rpc::Port::Take secured) override;
  bool admits(const env::Stream& stream, rpc::Protocol protocol, bool secured) override;

 private:
  struct Dialling {
    std::unique_ptr<env::Stream> stream{};  ///< until the handshake has it
    rpc::ServerConnection::Opened done{};
    char greeting = 0;
    std::unique_ptr<tls::Handshake> handshake{};
  };

  void greet(Dialling dialling, const std::string& datacenter);
  void complain(const env::Endpoint& peer, const std::string& why) { acceptor_.warn(peer, why); }

  env::Env& env_;
  Setup setup_;
  mutable Status refusal_;  ///< of the files that load() read last
  Issued issued_;
  std::string peering_name_, peering_identity_;
  std::function<void(const ForChecks&)> checks_listener_;
  std::uint64_t last_number_ = 0;
  base::RateLimiter warnings_{std::chrono::seconds(1), 31};
  TlsAcceptor acceptor_{env_, kMostHandshakes, warnings_};
  std::map<std::uint64_t, Dialling> dialling_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::node
