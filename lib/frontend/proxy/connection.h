#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <discovery/balance.h>

#include "lib/frontend/proxy/mesh_tls.h"
#include "lib/frontend/proxy/plan.h"
#include "lib/frontend/proxy/relay.h"
#include "lib/net/dial/dial.h"

namespace discovery::proxy {

/// What a proxy's connections on one loop share. It always holds the latest configuration.
struct ProxyState {
  env::Env& env;
  health::Dialer dialer{env};
  MeshTls tls{};
  std::shared_ptr<const proxycfg::ProxyConfig> config{};
};

/// A balancer that all loops share, so that they see each other's open connections. Threads: safe.
class SharedBalancer {
 public:
  explicit SharedBalancer(BalancerPtr balancer) : balancer_(std::move(balancer)) {}

  std::optional<Pick> pick(const std::shared_ptr<const Instances>& view, const PickOptions& options) {
    const std::lock_guard lock(mutex_);
    return balancer_->pick(view, options);
  }
  void release(std::uint64_t ticket) {
    const std::lock_guard lock(mutex_);
    balancer_->done(ticket, {.known = false});
  }

 private:
  std::mutex mutex_;
  const BalancerPtr balancer_;
};

/// One version of a listener's configuration.
struct ListenerState {
  ListenerPlan plan{};
  /// By target ID and policy; versions share them.
  std::map<std::pair<std::string, std::string>, std::shared_ptr<SharedBalancer>> balancers{};
};

/// One accepted connection: dialing, the handshake, the check of the peer, and relaying. Threads: the loop's.
class Connection {
 public:
  /// The most instances that are tried while TCP connections fail.
  static constexpr std::size_t kMaxAttempts = 3;
  /// Gets why the connection ended and how much that matters. It must destroy the connection.
  using Done = UniqueFunction<void(Level, const std::string&)>;

  Connection(ProxyState& proxy, std::shared_ptr<const ListenerState> listener,
             std::unique_ptr<env::Stream> accepted);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  /// May call `done` before it returns.
  void start(Done done);

 private:
  using Opened = Result<std::unique_ptr<env::Stream>>;

  void on_client_secured(Opened stream);
  void on_local_dialed(Opened stream);
  void choose_route();
  bool pick_endpoint();
  void release_endpoint();
  void dial_upstream(const std::string& last_failure);
  void on_upstream_dialed(Opened stream);
  void on_upstream_secured(Opened stream);
  void dial(const std::string& host, std::uint16_t port, Duration timeout, void (Connection::*next)(Opened));
  void relay();
  void finish(Level level, const std::string& reason);

  ProxyState& proxy_;
  std::shared_ptr<const ListenerState> listener_;  // until relaying starts, as are the next three
  const Route* route_ = nullptr;
  const Target* target_ = nullptr;
  const Instance* endpoint_ = nullptr;
  std::vector<std::uint64_t> tried_;  // tickets; the last one is open at `balancer_`
  std::shared_ptr<SharedBalancer> balancer_;
  const std::string name_;
  const env::Endpoint client_;
  std::unique_ptr<env::Stream> accepted_, dialed_;
  std::unique_ptr<health::Dialer::Attempt> dialing_;
  std::unique_ptr<tls::Handshake> handshake_;
  std::optional<Relay> relay_;
  Done done_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::proxy
