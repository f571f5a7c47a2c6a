#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <span>
#include <string_view>

namespace discovery::base {

/// A read buffer that is small for quiet connections, and grows during bulk transfers to save system calls.
/// Threads: one at a time.
class AdaptiveBuffer {
 public:
  static constexpr std::size_t kMinBytes = std::size_t{8} << 10;
  static constexpr std::size_t kMaxBytes = std::size_t{128} << 10;

  /// Space for the next read. Invalidates the result of commit().
  std::span<char> prepare() {
    if (size_ != wanted_) bytes_ = std::make_unique_for_overwrite<char[]>(size_ = wanted_);
    return {bytes_.get(), size_};
  }

  /// Returns the `count` bytes that were read.
  std::string_view commit(std::size_t count) {
    constexpr std::size_t kSmallReadsToShrink = 4;
    small_reads_ = count < kMinBytes ? small_reads_ + 1 : 0;
    if (count == size_) wanted_ = std::min(size_ * 2, kMaxBytes);
    if (small_reads_ == kSmallReadsToShrink) wanted_ = kMinBytes;
    return {bytes_.get(), count};
  }

 private:
  std::unique_ptr<char[]> bytes_;
  std::size_t size_ = 0;
  std::size_t wanted_ = kMinBytes;
  std::size_t small_reads_ = 0;
};

}  // namespace discovery::base
