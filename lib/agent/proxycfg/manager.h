#pragma once

#include <memory>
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
};

/// Facts about the agent that snapshots depend on.
struct AgentSettings {
  std::string datacenter{};
  std::string node_name{};
  std::string node_address{};
  bool default_allow = true;
  std::vector<std::string> dns_domains{};  ///< without the final dot; for the names of ingress gateways
  bool leaves_check_permission = false;    ///< whether the LeafSource itself checks service:write
  bool central_config = true;  ///< whether service-defaults and proxy-defaults apply to registrations
};

/// Receives a proxy's snapshots. Calls come from the loop, never inside a call by the observer, which may
/// destroy its watch in them.
class Observer {
 public:
  virtual ~Observer() = default;
  /// The first complete snapshot, then one after each change.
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

  const AgentSettings& settings() const { return settings_; }
  SharedWatches& shared_watches() { return *watches_; }

 private:
  const AgentSettings settings_;
  const std::unique_ptr<SharedWatches> watches_;
};

}  // namespace discovery::proxycfg
