#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>

#include "lib/foundation/env/env.h"
#include "lib/foundation/metrics/registry.h"

namespace discovery::metrics {

/// Collects one event loop's values without a lock, and adds them to the registry in batches.
class Buffer {
 public:
  static constexpr std::size_t kCapacity = 256;
  static constexpr Duration kMaxDelay = std::chrono::milliseconds(100);

  /// Both outlive it.
  Buffer(env::Env& env, Registry& registry) : registry_(registry), timer_(env.make_timer()) {}

  /// As Registry::add(). Threads: the loop's.
  void add(Series* series, double value);
  /// Threads: any.
  void flush();

 private:
  Registry& registry_;
  const std::unique_ptr<env::Timer> timer_;
  bool armed_ = false;
  std::array<Registry::Addition, kCapacity> ring_{};
  std::atomic<std::size_t> added_ = 0, flushed_ = 0;
  std::mutex flush_mutex_;
};

}  // namespace discovery::metrics
