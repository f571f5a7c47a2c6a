#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/gossip/user_events.h"
#include "lib/foundation/base/lifetime.h"
#include "lib/foundation/env/env.h"
#include "lib/model/agent/event.h"
#include "lib/model/catalog/records.h"

namespace discovery::agent {

/// The latest events of a node: a ring of model::EventBus::kMaxEvents. Pure. Threads: not shared.
class EventRing {
 public:
  void add(model::UserEventPtr event);
  /// Those of a name (empty: all) that are left.
  model::UserEvents list(std::string_view name) const;

 private:
  std::deque<model::UserEventPtr> events_;
};

/// Whether an event is meant for the node of this name, and for one of the services that `any_service` looks
/// through. A filter that is none lets nothing pass. Pure.
bool is_meant_for(
    const model::UserEvent& event, const std::string& node_name,
    const std::function<bool(const std::function<bool(const model::ServiceInstance&)>&)>& any_service);

/// The EventBus of this node. What is fired here goes to the pool, and comes back from there as what others
/// have fired does. Without a pool the node hears itself only.
///
/// Threads: as model::EventBus says; made and destroyed on the loop of `env`, which outlives it. Blocks:
/// never. Destroying it ends waiting calls with kCancelled.
class NodeEvents final : public model::EventBus {
 public:
  struct Parts {
    env::Env& env;
    std::string node_name;
    std::string datacenter;
    /// Whether one of the node's own services fits. Called on the loop.
    std::function<bool(const std::function<bool(const model::ServiceInstance&)>& fits)> any_service;
    /// Fires a message in the pool, which brings it to hear(); null: there is no pool.
    std::function<Status(std::string name, std::string payload)> send{};
    /// Whether one more may be fired; null: always.
    std::function<Status()> admit{};
    /// Fires an event in the datacenter of `call`; null: there is no way to others.
    std::function<Async<Unit>(std::string name, std::string payload, Call call)> forward{};
  };
  /// How many calls of list() may wait at once.
  static constexpr std::size_t kMaxWaiting = 16384;
  /// How long list() waits unless told, and at most.
  static constexpr Duration kMaxWait = std::chrono::minutes(10);

  explicit NodeEvents(Parts parts);
  ~NodeEvents() override;
  NodeEvents(const NodeEvents&) = delete;
  NodeEvents& operator=(const NodeEvents&) = delete;

  Async<model::UserEvent> fire(model::UserEvent event, Call call) override;
  Async<model::UserEvents> list(model::EventRead read, Call call) override;
  std::unique_ptr<Subscription> subscribe(std::string name, OnEvent on_event) override;

  /// Tells the pool that this server leads. Threads: the loop.
  void announce_leader();
  /// Takes a message of the pool's, each once. Threads: the loop.
  void hear(const gossip::UserEventMessage& message);

 private:
  class Subscriber;
  class Handle;
  using Stop = std::stop_callback<std::function<void()>>;
  struct Waiter {
    model::EventRead read;
    Async<model::UserEvents>::Callback done;
    std::unique_ptr<env::Timer> timer;
    std::optional<Stop> stop;
  };
  struct Delivery {
    std::uint64_t number;
    model::UserEventPtr event;
  };

  Async<model::UserEvent> fire_here(model::UserEvent event, const Call& call);
  /// Gives a message to the pool, or to this node alone.
  Status send(std::string name, std::string payload);
  void take_in(model::UserEvent event);
  void deliver();
  void wait(model::EventRead read, std::stop_token stop, Async<model::UserEvents>::Callback done);
  void answer(std::uint64_t number, const Status& failure);

  const Parts parts_;
  std::uint64_t ltime_ = 0;  ///< of the last message, where there is no pool
  EventRing ring_;
  std::uint64_t taken_in_ = 0;
  std::vector<Delivery>
      deliveries_;  // what subscribers and waiters have yet to hear of; a task is posted for it
  std::vector<std::shared_ptr<Subscriber>> subscribers_;
  std::map<std::uint64_t, Waiter> waiters_;
  std::uint64_t waits_ = 0;
  base::Lifetime lifetime_;
};

}  // namespace discovery::agent
