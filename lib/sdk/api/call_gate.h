#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <utility>

#include <discovery/async.h>
#include <discovery/types.h>

namespace discovery::api {

/// Limits the program's reads and writes in flight in client and server mode, so that renewals and gossip do
/// not wait behind a flood of them. The others start in order. Threads: the loop's.
class CallGate {
 public:
  static constexpr std::size_t kMaxInFlight = 1024;
  /// For calls without a timeout.
  static constexpr Duration kMaxWait = std::chrono::minutes(1);
  using Place = std::list<UniqueFunction<void()>>::iterator;

  /// `post` runs a task in a later turn of the loop, unless this object is gone.
  explicit CallGate(std::function<void(UniqueFunction<void()>)> post) : post_(std::move(post)) {}

  bool try_enter() {
    if (!waiting_.empty() || in_flight_ >= limit_) return false;
    ++in_flight_;
    return true;
  }
  /// Calls `start` once the call has entered.
  Place wait(UniqueFunction<void()> start) { return waiting_.insert(waiting_.end(), std::move(start)); }
  void cancel(Place place) { waiting_.erase(place); }
  void leave() {
    --in_flight_;
    if (!waiting_.empty() && !std::exchange(posted_, true)) post_([this] { start_waiting(); });
  }
  /// Starts all waiting calls, and removes the limit.
  void open() {
    limit_ = SIZE_MAX;
    start_waiting();
  }

 private:
  void start_waiting() {
    posted_ = false;
    for (std::size_t room = limit_ - in_flight_; room > 0 && !waiting_.empty(); --room) {
      UniqueFunction<void()> start = std::move(waiting_.front());
      waiting_.pop_front();
      ++in_flight_;
      start();
    }
  }

  const std::function<void(UniqueFunction<void()>)> post_;
  std::list<UniqueFunction<void()>> waiting_;
  std::size_t limit_ = kMaxInFlight;
  std::size_t in_flight_ = 0;
  bool posted_ = false;
};

}  // namespace discovery::api
