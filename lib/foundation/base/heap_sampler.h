#pragma once

#include <chrono>
#include <cstddef>

namespace discovery::base {

/// Measures the heap within a time budget. glibc visits every free block to do so, and other threads cannot
/// allocate meanwhile. Threads: one at a time.
class HeapSampler {
 public:
  /// A sample is reused for this many times the processor time that it took, up to kMaxAge.
  static constexpr int kAgePerCost = 1000;
  static constexpr std::chrono::minutes kMaxAge{1};

  /// Takes a sample if one is due at `now`, a monotonic time, and returns whether it did.
  bool refresh(std::chrono::nanoseconds now);
  /// The bytes in use at the latest sample.
  std::size_t used() const { return used_; }

 private:
  std::chrono::nanoseconds due_ = std::chrono::nanoseconds::min();
  std::size_t used_ = 0;
};

}  // namespace discovery::base
