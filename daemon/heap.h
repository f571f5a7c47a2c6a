#pragma once

/// \file
/// How the program uses the system's allocator. A host of the library has its own say in that.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

namespace discovery {

/// To be called before there is a second thread.
void tune_heap();

/// Small blocks of malloc() that were given back, for the next who asks. glibc keeps seven of a size at hand,
/// but requests wait for the disk or for the leader by dozens, and end together. Nothing is written into the
/// blocks. Threads: not shared. Blocks: never.
class SpareBlocks {
 public:
  /// glibc's blocks have room for 24, 40, 56, ... bytes.
  static constexpr std::size_t kStep = 16, kSmallest = 24, kLargest = 520;
  /// Of each size: half a megabyte if all are there.
  static constexpr std::size_t kMost = 64;

  SpareBlocks() = default;
  SpareBlocks(const SpareBlocks&) = delete;
  SpareBlocks& operator=(const SpareBlocks&) = delete;
  ~SpareBlocks() {
    for (std::size_t size = kSmallest; size <= kLargest; size += kStep)
      while (void* const block = take(size)) std::free(block);
  }

  /// One with room for `size` bytes, or null.
  void* take(std::size_t size) noexcept {
    if (size > kLargest) return nullptr;
    const std::size_t shelf = (std::max(size, kSmallest) - kSmallest + kStep - 1) / kStep;
    return counts_[shelf] == 0 ? nullptr : shelves_[shelf][--counts_[shelf]];
  }

  /// Whether the block, which has `room` bytes, is kept; else it is still the caller's.
  bool keep(void* block, std::size_t room) noexcept {
    if (room < kSmallest || room > kLargest) return false;
    const std::size_t shelf = (room - kSmallest) / kStep;
    if (counts_[shelf] == kMost) return false;
    shelves_[shelf][counts_[shelf]++] = block;
    return true;
  }

 private:
  static constexpr std::size_t kShelves = (kLargest - kSmallest) / kStep + 1;
  std::array<std::uint8_t, kShelves> counts_{};
  std::array<std::array<void*, kMost>, kShelves> shelves_{};
};

}  // namespace discovery
