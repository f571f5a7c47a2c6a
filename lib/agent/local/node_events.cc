#include "lib/agent/local/node_events.h"

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <utility>

#include "lib/agent/local/event_codec.h"
#include "lib/foundation/base/and_then.h"
#include "lib/foundation/base/stopped.h"
#include "lib/foundation/env/env.h"
#include "lib/foundation/env/loop_tasks.h"
#include "lib/foundation/env/random.h"
#include "lib/foundation/filter/pattern.h"
#include "lib/model/errors.h"

namespace discovery::agent {

using model::UserEvent;
using model::UserEventPtr;
using model::UserEvents;

namespace {

Status stopping() { return {Code::kCancelled, "the agent is stopping"}; }

/// Events of this name are for running programs by remote control, which is not done here.
constexpr std::string_view kRemoteExec = "_rexec";

}  // namespace

void EventRing::add(UserEventPtr event) {
  if (events_.size() == model::EventBus::kMaxEvents) events_.pop_front();
  events_.push_back(std::move(event));
}

UserEvents EventRing::list(std::string_view name) const {
  UserEvents list;
  for (const UserEventPtr& event : events_) {
    if (name.empty() || event->name == name) list.events.push_back(event);
  }
  if (!list.events.empty()) list.index = model::event_index(list.events.back()->id);
  return list;
}

bool is_meant_for(
    const UserEvent& event, const std::string& node_name,
    const std::function<bool(const std::function<bool(const model::ServiceInstance&)>&)>& any_service) {
  using filter::Pattern;
  if (!event.node_filter.empty()) {
    const auto node = Pattern::compile(event.node_filter);
    if (!node.ok() || !node->found_in(node_name)) return false;
  }
  if (event.service_filter.empty()) return true;
  const auto service = Pattern::compile(event.service_filter);
  const auto tag = Pattern::compile(event.tag_filter);
  if (!service.ok() || !tag.ok()) return false;
  return any_service([&](const model::ServiceInstance& own) {
    if (!service->found_in(own.id)) return false;
    return event.tag_filter.empty() || std::any_of(own.tags.begin(), own.tags.end(),
                                                   [&](const auto& each) { return tag->found_in(each); });
  });
}

/// Somebody who hears of events.
class NodeEvents::Subscriber {
 public:
  Subscriber(std::string name, OnEvent on_event) : name_(std::move(name)), on_event_(std::move(on_event)) {}

  void hear(const Delivery& delivery) {
    const std::lock_guard lock(mutex_);
    const bool wanted = name_.empty() || name_ == delivery.event->name;
    if (active_ && wanted && delivery.number > since) on_event_(delivery.event);
  }
  /// No call comes after this; a running one is waited for, unless that is what calls this.
  void end() {
    const std::lock_guard lock(mutex_);
    active_ = false;
  }

  std::uint64_t since = 0;  ///< the number of the last event that is too old for it; the loop's

 private:
  const std::string name_;
  std::recursive_mutex mutex_;  // guards what follows
  OnEvent on_event_;
  bool active_ = true;
};

class NodeEvents::Handle final : public model::EventBus::Subscription {
 public:
  Handle(NodeEvents& bus, std::shared_ptr<Subscriber> subscriber)
      : bus_(&bus),
        env_(bus.parts_.env),
        bus_life_(bus.lifetime_.token()),
        subscriber_(std::move(subscriber)) {}
  ~Handle() override {
    subscriber_->end();
    env_.post([bus = bus_, life = bus_life_, subscriber = std::move(subscriber_)] {
      if (!life.expired()) std::erase(bus->subscribers_, subscriber);
    });
  }

 private:
  NodeEvents* const bus_;
  env::Env& env_;
  const base::Lifetime::Token bus_life_;
  std::shared_ptr<Subscriber> subscriber_;
};

NodeEvents::NodeEvents(Parts parts) : parts_(std::move(parts)) {}

NodeEvents::~NodeEvents() {
  lifetime_.end();
  for (auto& [number, waiter] : std::exchange(waiters_, {})) waiter.done(stopping());
}

Async<UserEvent> NodeEvents::fire(UserEvent event, Call call) {
  return env::on_loop<UserEvent>(
      parts_.env, lifetime_.token(), stopping(),
      [this, event = std::move(event), call = std::move(call)](Async<UserEvent>::Callback done) mutable {
        fire_here(std::move(event), call).then(std::move(done));
      });
}

Async<UserEvent> NodeEvents::fire_here(UserEvent event, const Call& call) {
  if (Status status = model::validate(event); !status.ok()) return status;
  const bool elsewhere = !call.datacenter.empty() && call.datacenter != parts_.datacenter;
  if (elsewhere && !parts_.forward) {
    return model::no_path();
  }
  if (parts_.admit) {
    if (Status refused = parts_.admit(); !refused.ok()) return refused;
  }
  event.id = env::random_uuid(parts_.env.random());
  event.version = 1;
  event.ltime = 0;
  if (elsewhere)
    return base::and_then<UserEvent>(parts_.forward(event.name, encode_user_event(event), call),
                                     [event](Unit) { return event; });
  Status sent = send(std::string(kUserEventPrefix) + event.name, encode_user_event(event));
  if (!sent.ok()) {
    return Status(sent.code(), "error broadcasting event: " + std::string(sent.message()));
  }
  return event;
}

Status NodeEvents::send(std::string name, std::string payload) {
  if (parts_.send) return parts_.send(std::move(name), std::move(payload));
  const gossip::UserEventMessage message{
      .ltime = ltime_ + 1, .name = std::move(name), .payload = std::move(payload)};
  if (Status status = gossip::UserEvents::check(message); !status.ok()) return status;
  ++ltime_;
  hear(message);
  return {};
}

void NodeEvents::announce_leader() {
  if (Status status = send(std::string(kNewLeaderEvent), parts_.node_name); !status.ok()) {
    parts_.env.log().write(Level::kWarn, "agent", "failed to announce the new leader: " + status.to_string());
  }
}

void NodeEvents::hear(const gossip::UserEventMessage& message) {
  if (!message.name.starts_with(kUserEventPrefix)) return;
  Result<UserEvent> event = decode_user_event(message.payload);
  if (!event.ok()) {
    parts_.env.log().write(Level::kError, "agent",
                           "failed to decode an event: " + event.status().to_string());
    return;
  }
  event->ltime = message.ltime;
  if (is_meant_for(*event, parts_.node_name, parts_.any_service)) take_in(*std::move(event));
}

void NodeEvents::take_in(UserEvent event) {
  LogSink& log = parts_.env.log();
  if (event.name == kRemoteExec) {
    return log.write(Level::kInfo, "agent", "ignoring remote exec event (" + event.id + "), disabled.");
  }
  log.write(Level::kDebug, "agent", "new event: " + event.name + " (" + event.id + ")");
  const auto shared = std::make_shared<const UserEvent>(std::move(event));
  ring_.add(shared);
  deliveries_.push_back({++taken_in_, shared});
  if (deliveries_.size() > 1) return;
  // Not now: whoever hears of it may fire the next one.
  parts_.env.post(lifetime_.guard([this] { deliver(); }));
}

void NodeEvents::deliver() {
  const std::vector<Delivery> deliveries = std::exchange(deliveries_, {});
  const auto life = lifetime_.token();
  const auto subscribers = subscribers_;
  for (const Delivery& delivery : deliveries) {
    for (const auto& subscriber : subscribers) {
      subscriber->hear(delivery);
      if (life.expired()) return;
    }
  }
  std::vector<std::uint64_t> due;
  for (const auto& [number, waiter] : waiters_) {
    if (ring_.list(waiter.read.name).index != waiter.read.index) due.push_back(number);
  }
  for (const std::uint64_t number : due) {
    answer(number, {});
    if (life.expired()) return;
  }
}

Async<UserEvents> NodeEvents::list(model::EventRead read, Call call) {
  return env::on_loop<UserEvents>(
      parts_.env, lifetime_.token(), stopping(),
      [this, read = std::move(read), stop = std::move(call.stop)](Async<UserEvents>::Callback done) mutable {
        UserEvents list = ring_.list(read.name);
        if (read.index == 0 || list.index != read.index) return done(std::move(list));
        wait(std::move(read), std::move(stop), std::move(done));
      });
}

void NodeEvents::wait(model::EventRead read, std::stop_token stop, Async<UserEvents>::Callback done) {
  if (waiters_.size() >= kMaxWaiting) {
    return done(Status(Code::kResourceExhausted, "too many blocking queries on this agent's events"));
  }
  const Duration limit = read.wait <= Duration::zero() ? kMaxWait : std::min(read.wait, kMaxWait);
  const std::uint64_t number = ++waits_;
  Waiter& waiter = waiters_[number];
  waiter.read = std::move(read);
  waiter.done = std::move(done);
  waiter.timer = parts_.env.make_timer();
  waiter.timer->start(limit, [this, number] { answer(number, {}); });
  if (!stop.stop_possible()) return;
  // The stop may come on any thread, and inside this very call.
  waiter.stop.emplace(std::move(stop), [this, number, env = &parts_.env, life = lifetime_.token()] {
    env->post([this, number, life] {
      if (!life.expired()) answer(number, base::call_cancelled());
    });
  });
}

void NodeEvents::answer(std::uint64_t number, const Status& failure) {
  auto node = waiters_.extract(number);
  if (node.empty()) return;
  auto done = std::move(node.mapped().done);
  if (!failure.ok()) return done(failure);
  done(ring_.list(node.mapped().read.name));
}

std::unique_ptr<model::EventBus::Subscription> NodeEvents::subscribe(std::string name, OnEvent on_event) {
  auto subscriber = std::make_shared<Subscriber>(std::move(name), std::move(on_event));
  auto begin = [this, subscriber] {
    subscriber->since = taken_in_;
    subscribers_.push_back(subscriber);
  };
  if (parts_.env.on_loop()) {
    begin();
  } else {
    parts_.env.post([begin, life = lifetime_.token()] {
      if (!life.expired()) begin();
    });
  }
  return std::make_unique<Handle>(*this, std::move(subscriber));
}

}  // namespace discovery::agent
