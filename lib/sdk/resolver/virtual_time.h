#pragma once

#include <functional>
#include <memory>
#include <utility>

#include <discovery/timer_clock.h>

namespace discovery::resolver {

/// A simulated machine, which lib/sdk/embedded implements. As an executor, it decides whether get() may wait
/// for a call. Threads: the simulation's.
class VirtualTime : public TimerClock, public Executor {
 public:
  virtual std::uint64_t draw_seed() = 0;
  /// Whether waiting for a result has to advance the simulation, as in a testing::Fixture.
  virtual bool simulates_waits() const = 0;
  /// True once after may_wait(): this thread will block on the call that it is starting.
  virtual bool take_awaited() = 0;
  /// Lets time pass until `reached` is true, and returns whether it is. Returns at once inside an event.
  virtual bool wait(const std::function<bool()>& reached, Duration limit) = 0;

  /// Returns a pointer to `object` for which of() finds `time`.
  template <class T>
  static std::shared_ptr<T> attach(std::shared_ptr<T> object, std::shared_ptr<VirtualTime> time) {
    T* const pointer = object.get();
    return {pointer, Attachment{std::move(object), std::move(time)}};
  }
  /// Null unless `object` comes from attach().
  template <class T>
  static std::shared_ptr<VirtualTime> of(const std::shared_ptr<T>& object) {
    const auto* const found = std::get_deleter<Attachment>(object);
    return found != nullptr ? found->time : nullptr;
  }

 private:
  /// A deleter, because dynamic_cast would crash on the executor or timers of a program without RTTI.
  struct Attachment {
    std::shared_ptr<void> object;
    std::shared_ptr<VirtualTime> time;
    void operator()(const void* /*pointer*/) { *this = {}; }
  };
};

}  // namespace discovery::resolver
