#pragma once

#include <atomic>
#include <cstddef>
#include <mutex>

#include <discovery/async.h>

#include "lib/model/answer.h"

namespace discovery::query {

/// The total memory of an engine's answers, and its limit. Threads: any.
class MemoryLedger final : public model::AnswerLedger {
 public:
  explicit MemoryLedger(std::size_t limit) : limit_(limit) {}

  std::size_t bytes() const noexcept { return bytes_.load(std::memory_order_relaxed); }
  bool exceeded() const noexcept { return bytes() > limit_; }

  void add(std::size_t bytes) noexcept override;
  void remove(std::size_t bytes) noexcept override { bytes_.fetch_sub(bytes, std::memory_order_relaxed); }

  /// Calls `callback` once, inside the next add() that leaves the total over the limit. It must not use the
  /// ledger. Replaces the previous callback, which is not running when this returns. Null only cancels.
  void on_next_excess(UniqueFunction<void()> callback);

 private:
  const std::size_t limit_;
  std::atomic<std::size_t> bytes_{0};
  std::mutex mutex_;  ///< guards `callback_`, also while it runs
  UniqueFunction<void()> callback_;
};

}  // namespace discovery::query
