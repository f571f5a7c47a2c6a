#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "lib/agent/local/config.h"
#include "lib/agent/local/exposed_checks.h"
#include "lib/agent/proxycfg/directory.h"
#include "lib/agent/proxycfg/manager.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/model/agent/local_agent.h"
#include "lib/model/mesh/proxy_status.h"

namespace discovery::agent {

class NodeAgent;

/// Follows the proxies and gateways that are registered with an agent: merges central configuration into
/// them, exposes checks, and keeps a snapshot from a proxy's first xDS stream until its deregistration, so
/// that an Envoy can restart while the servers are down. Threads: the loop's.
class LocalProxies final : public proxycfg::Directory {
 public:
  /// How long a registration waits for central configuration before it returns.
  static constexpr Duration kMergeTimeout = std::chrono::seconds(1);

  /// Attaches itself to `agent`. The references outlive it, and it outlives its subscriptions.
  LocalProxies(env::Env& env, NodeAgent& agent, proxycfg::Manager& manager, const Config& config);
  ~LocalProxies() override;
  LocalProxies(const LocalProxies&) = delete;
  LocalProxies& operator=(const LocalProxies&) = delete;

  bool contains(const std::string& proxy_id) const override { return find(proxy_id) != nullptr; }
  std::unique_ptr<Subscription> subscribe(std::string proxy_id, Subscriber& subscriber) override;
  model::ProxyStatus status(const std::string& proxy_id) const;
  /// The agent's tokens, which registrations without their own use, have changed.
  void on_tokens_changed();

  /// \name Called by the agent, inside its changes
  /// @{
  /// Merges the central configuration that is already known into `spec`.
  void on_registering(model::ServiceSpec& spec);
  void on_service_removed(const std::string& id);
  void on_check_added(const model::CheckSpec& spec);
  void on_check_removed(const std::string& id, const std::string& service_id);
  /// Calls `done` when the proxy's central configuration is merged or cannot be read.
  void when_merged(const std::string& proxy_id, UniqueFunction<void()> done);
  /// @}

 private:
  class Proxy;
  class Stream;

  Proxy* find(const std::string& id) const;
  void on_checks_changed(const std::string& service_id);

  env::Env& env_;
  NodeAgent& agent_;
  proxycfg::Manager& manager_;
  const Config& config_;
  ExposedChecks exposed_;
  std::multimap<std::string, Proxy*> exposing_;  ///< by the ID of the service whose checks they expose
  std::multimap<std::string, Stream*> streams_;  ///< by proxy ID
  std::map<std::string, std::unique_ptr<Proxy>> proxies_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::agent
