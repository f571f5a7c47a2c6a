#pragma once

#include <memory>
#include <string>
#include <vector>

#include "lib/agent/proxycfg/snapshot.h"

namespace discovery::proxycfg {

/// How much of the latest snapshot is in effect at a proxy.
struct Outcome {
  std::vector<std::string> problems{};  ///< parts that are not in effect, with the cause
  std::vector<std::string> warnings{};  ///< settings that have no effect

  bool operator==(const Outcome&) const = default;
};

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
    /// Records it for diagnosis.
    virtual void report(Outcome outcome) = 0;
  };

  virtual ~Directory() = default;
  virtual bool contains(const std::string& proxy_id) const = 0;
  /// While the ID is not registered, the subscriber hears nothing.
  virtual std::unique_ptr<Subscription> subscribe(std::string proxy_id, Subscriber& subscriber) = 0;
};

}  // namespace discovery::proxycfg
