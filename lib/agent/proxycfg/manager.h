#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/agent/proxycfg/snapshot.h"
#include "lib/foundation/env/env.h"
#include "lib/model/backend.h"

namespace discovery::proxycfg {

/// What a snapshot is wanted for.
struct Registration {
  /// A proxy or gateway with central configuration merged, or a plain service, whose `proxy` may list
  /// upstreams.
  model::ServicePtr service{};
  std::string token{};  ///< used for all reads
  Consumer consumer = Consumer::kEnvoy;
  std::string denial{};  ///< if not empty, why the token may not read the central configuration
};

/// Facts about the agent that snapshots depend on.
struct AgentSettings {
  std::string datacenter{};
  std::string node_name{};
  std::string node_address{};
  std::optional<bool> default_allow = true;  ///< empty: not known yet, so there are no snapshots
  std::vector<std::string> dns_domains{};    ///< without the final dot; for the names of ingress gateways
  bool central_config = true;  ///< whether service-defaults and proxy-defaults apply to registrations
};

/// Receives a proxy's snapshots. Calls come from the loop, never inside a call by the observer, which may
/// destroy its watch in them.
class Observer {
 public:
  virtual ~Observer() = default;
  /// The first complete snapshot, then one after each change. One for Envoy also comes for a denial.
  virtual void on_snapshot(const SnapshotPtr& snapshot) = 0;
  /// A read failed and is retried. The last snapshot stays valid. Ok: all reads succeed again.
  virtual void on_status(const Status& status) = 0;
};

/// Keeps one proxy's snapshot current until it is destroyed.
class ProxyWatch {
 public:
  virtual ~ProxyWatch() = default;
  virtual void update(Registration registration) = 0;
};

class SharedWatches;

/// Builds snapshots from watches that all proxies with the same token share. Threads: the loop's.
class Manager {
 public:
  /// The references outlive it, and it outlives its watches.
  Manager(env::Env& env, model::Backend& backend, model::LeafSource& leaves, AgentSettings settings);
  ~Manager();
  Manager(const Manager&) = delete;
  Manager& operator=(const Manager&) = delete;

  std::unique_ptr<ProxyWatch> watch(Registration registration, Observer& observer);

  void set_default_allow(bool allow);
  const AgentSettings& settings() const { return settings_; }
  SharedWatches& shared_watches() { return *watches_; }

 private:
  AgentSettings settings_;
  const std::unique_ptr<SharedWatches> watches_;
};

}  // namespace discovery::proxycfg
