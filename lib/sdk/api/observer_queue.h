#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include <discovery/metric.h>
#include <discovery/observer.h>

#include "lib/foundation/env/env.h"

namespace discovery::api {

/// The observer that all parts of an agent report to. It counts the changes, and passes them on to the
/// program's observer without waiting for it. Threads: safe. Only close() blocks.
class ObserverQueue final : public Observer, public std::enable_shared_from_this<ObserverQueue> {
 public:
  /// Beyond this, the oldest waiting change is dropped.
  static constexpr std::size_t kCapacity = 4096;

  /// Delivers to `target`, unless that is null: on `simulated`, or without one on a new thread.
  /// kResourceExhausted: the thread cannot be started.
  Status start(std::shared_ptr<Observer> target, env::Env* simulated);
  /// Waits up to `patience` for the remaining deliveries, unless one is the caller, and drops the rest.
  /// Call it before destroying a queue that was started.
  void close(Duration patience);

  void state_changed(const StateChange& change) override;
  /// Appends all counters, including those at zero.
  void append_metrics(std::vector<Metric>& metrics) const;

 private:
  void run();
  void deliver_all();

  mutable std::mutex mutex_;  ///< guards all below
  std::condition_variable changed_;
  std::shared_ptr<Observer> target_;
  env::Env* simulated_ = nullptr;
  std::deque<StateChange> waiting_;
  std::map<StateChange::Kind, std::uint64_t> counts_;
  std::uint64_t dropped_ = 0;
  bool delivering_ = false;
  bool closed_ = false;
  std::thread thread_;
};

}  // namespace discovery::api
