#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/foundation/env/env.h"
#include "lib/model/command.h"

namespace discovery::server {

/// Keeps the state small enough for a snapshot, on the leader. It is idle until the log's estimate reaches
/// three quarters of the capacity. From then on it measures the state on a worker, and counts what it admits
/// between measurements. Threads: the loop's.
class StateLimit {
 public:
  /// A cheap estimate of a snapshot's size that ignores deletes and overwrites.
  using Estimate = std::function<std::uint64_t()>;

  /// `env` and `state` outlive it. `capacity` is the largest uncompressed snapshot, in bytes.
  StateLimit(env::Env& env, const state::Store& state, Estimate estimate, std::uint64_t capacity);
  ~StateLimit() { stopping_ = true; }
  StateLimit(const StateLimit&) = delete;
  StateLimit& operator=(const StateLimit&) = delete;

  /// Call it for each log entry. kResourceExhausted if the command adds data that does not fit.
  Status admit(const model::Command& command, std::uint64_t entry_bytes);
  /// kResourceExhausted, with the size, from three quarters of the capacity.
  Status health() const;

 private:
  void poll_in(Duration pause);
  void poll();
  void measure(state::Snapshot snapshot);

  env::Env& env_;
  const state::Store& state_;
  const Estimate estimate_;
  const std::uint64_t warning_bytes_, limit_bytes_;
  bool polling_ = false;
  std::optional<std::uint64_t> measured_;
  std::uint64_t measured_version_ = 0;
  std::uint64_t added_ = 0;  ///< bytes of the entries that have added data since that version
  Duration next_measurement_{};
  std::atomic<bool> stopping_ = false;
  const std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Workers> worker_;  ///< null until needed
};

}  // namespace discovery::server
