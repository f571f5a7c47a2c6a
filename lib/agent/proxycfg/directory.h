#pragma once

#include <memory>
#include <string>

#include "lib/agent/proxycfg/snapshot.h"

namespace discovery::proxycfg {

/// The proxies that are registered with an agent, by service ID. Threads: the loop's.
class Directory {
 public:
  /// Called from the loop, never inside subscribe(). It may destroy its subscription in a call.
  class Subscriber {
   public:
    virtual ~Subscriber() = default;
    /// The proxy is registered, or has changed its destination. Comes before any snapshot for `service`,
    /// whose private key only a caller with service:write may get.
    virtual void on_registered(const std::string& service) = 0;
    virtual void on_snapshot(const SnapshotPtr& snapshot) = 0;
  };
  class Subscription {
   public:
    virtual ~Subscription() = default;
    /// Records, for diagnosis, why the latest snapshot is not in effect. Ok: it is.
    virtual void report(Status outcome) = 0;
  };

  virtual ~Directory() = default;
  virtual bool contains(const std::string& proxy_id) const = 0;
  /// While the ID is not registered, the subscriber hears nothing.
  virtual std::unique_ptr<Subscription> subscribe(std::string proxy_id, Subscriber& subscriber) = 0;
};

}  // namespace discovery::proxycfg
