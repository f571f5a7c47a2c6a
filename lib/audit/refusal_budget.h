#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "lib/foundation/base/rate_limiter.h"

namespace discovery::audit {

/// Bounds the lines of requests that had no effect, by rate and by bytes per file. Threads: one at a time.
class RefusalBudget {
 public:
  static constexpr double kLinesPerSecond = 10, kBurstLines = 1000;
  static constexpr std::int64_t kMinBytes = std::int64_t{64} << 10, kMaxBytes = std::int64_t{4} << 20;

  /// 0 stands for files of any size.
  explicit RefusalBudget(std::int64_t max_file_bytes)
      : max_bytes_(static_cast<std::size_t>(
            max_file_bytes > 0 ? std::clamp(max_file_bytes / 8, kMinBytes, kMaxBytes) : kMaxBytes)) {}

  /// Charges a line if it fits.
  bool take(std::size_t bytes, Duration now) {
    if (spent_ + bytes > max_bytes_ || !rate_.allow(now)) return false;
    spent_ += bytes;
    return true;
  }
  void begin_file() { spent_ = 0; }

 private:
  const std::size_t max_bytes_;
  std::size_t spent_ = 0;
  base::RateLimiter rate_{kLinesPerSecond, kBurstLines};
};

}  // namespace discovery::audit
