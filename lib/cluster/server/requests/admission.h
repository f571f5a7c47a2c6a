#pragma once

/// \file
/// Load shedding: a server that falls behind refuses new work instead of queueing it.

#include <atomic>
#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include <discovery/env.h>

#include "lib/foundation/base/and_then.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/model/backend.h"

namespace discovery::server {

/// Tracks the unanswered requests of one class, and refuses more while too many are late. It needs no
/// estimate of capacity, and ignores bursts that drain in time. Threads: safe.
class Gate {
 public:
  /// More than one client has connections by default.
  static constexpr std::size_t kMaxLate = 256;

  /// `name` labels the metric. `registry` outlives this.
  Gate(metrics::Registry& registry, std::string name, Duration late_after, std::string refusal);

  /// kResourceExhausted.
  Status admit();

  /// Counts `operation` from its start to its result. This must outlive it.
  template <class T>
  Async<T> track(Async<T> operation) {
    if (operation.ready()) return operation;
    return base::observed(std::move(operation),
                          [this] { return [ticket = enter()]() mutable { ticket.reset(); }; });
  }

 private:
  struct Leave {
    Duration slot;
    void operator()(Gate* gate) const;
  };
  std::unique_ptr<Gate, Leave> enter();

  metrics::Registry& registry_;
  metrics::Series* const refusals_;
  const Duration late_after_;
  const std::string refusal_;
  std::atomic<std::size_t> open_ = 0;
  std::mutex mutex_;                          // guards what follows
  std::map<Duration, std::size_t> by_start_;  // requests by the 10 ms slot in which they began
};

/// A server's gates. Stale reads have their own, because they still work without a quorum. Threads: safe.
class Admission {
 public:
  static constexpr Duration kLateWrite = std::chrono::milliseconds(500);
  static constexpr Duration kLateRead = std::chrono::seconds(1);

  Admission(metrics::Registry& registry, std::string datacenter);

  /// \name The gate for a request that may be shed. Null for blocking queries and other datacenters.
  /// @{
  Gate* write_gate(const Call& call);
  Gate* read_gate(const model::Read& read);
  /// @}
  Gate& writes() { return writes_; }

 private:
  bool is_local(const Call& call) const { return call.datacenter.empty() || call.datacenter == datacenter_; }

  const std::string datacenter_;
  Gate writes_, reads_, stale_reads_;
};

}  // namespace discovery::server
