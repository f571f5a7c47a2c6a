#pragma once

/// \file
/// User events: short messages to all nodes of a datacenter, which are not stored
/// (https://developer.hashicorp.com/consul/api-docs/event).

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include <discovery/async.h>
#include <discovery/export.h>
#include <discovery/status.h>
#include <discovery/types.h>

namespace discovery::api {
class AgentCore;
class EventFeed;
}  // namespace discovery::api

namespace discovery::inline v0 {

/// A user event. Only `name` is required. Filters are regular expressions; an empty one matches everything.
struct Event {
  std::string id{};              ///< a UUID, assigned when it is fired
  std::string name{};            ///< subscribers select events by it
  std::string payload{};         ///< a few hundred bytes at most
  std::string node_filter{};     ///< matches node names
  std::string service_filter{};  ///< matches the IDs of a node's services
  std::string tag_filter{};      ///< matches that service's tags; needs `service_filter`
};

/// An active subscription. The destructor ends it and waits for a running callback, unless that callback is
/// its caller.
class [[nodiscard]] DISCOVERY_EXPORT Subscription {
 public:
  Subscription(Subscription&&) noexcept;
  Subscription& operator=(Subscription&&) noexcept;
  ~Subscription();

 private:
  friend class Events;
  explicit Subscription(std::shared_ptr<api::EventFeed> feed);
  std::shared_ptr<api::EventFeed> feed_;
};

/// The user events of an agent's datacenter. An embedded agent is in no gossip pool, so its events reach only
/// itself. Events can be lost without notice; watch a key if nothing may be missed.
///
/// A cheap, copyable handle that may outlive its Agent. Threads: safe. Never blocks.
class DISCOVERY_EXPORT Events {
 public:
  /// Fires an event and returns its ID. Fails with kInvalidArgument (no name, an invalid filter, or too
  /// large), kCancelled, kUnavailable or kUnknownOutcome.
  Async<std::string> fire(Event event, const Call& call = {}) const;

  /// Calls `callback` for each later event with this name whose filters match this agent's node. An empty
  /// name matches all events. Calls run on the instance's executor and do not overlap. If more than 256
  /// events are waiting, the oldest are dropped.
  Subscription subscribe(std::string name, std::function<void(const Event&)> callback) const;

 private:
  friend class Agent;
  explicit Events(std::shared_ptr<api::AgentCore> core);
  std::shared_ptr<api::AgentCore> core_;
};

}  // namespace discovery::inline v0
