#pragma once

/// \file
/// How the program uses the system's allocator. A host of the library has its own say in that.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdlib>
#include <new>
#include <utility>

namespace discovery {

/// To be called before there is a second thread.
void tune_heap();

/// Small blocks of malloc() that were given back, for the next who asks. glibc keeps seven of a size at hand,
/// but requests wait for the disk or for the leader by dozens, transactions with dozens of values each, and
/// they end together. Threads: not shared. Blocks: never.
class SpareBlocks {
 public:
  /// glibc's blocks have room for 24, 40, 56, ... bytes.
  static constexpr std::size_t kStep = 16, kSmallest = 24, kLargest = 520;
  /// So many of each size are kept, which is half a megabyte if all are there; more as long as all together
  /// are less than that.
  static constexpr std::size_t kOfEach = 64, kBytes = std::size_t{512} << 10;

  SpareBlocks() = default;
  SpareBlocks(const SpareBlocks&) = delete;
  SpareBlocks& operator=(const SpareBlocks&) = delete;
  ~SpareBlocks() {
    for (std::size_t size = kSmallest; size <= kLargest; size += kStep)
      while (void* const block = take(size)) std::free(block);
  }

  /// What to ask malloc() for, so that a block for `size` bytes can later serve all sizes of its shelf.
  static constexpr std::size_t room_for(std::size_t size) noexcept {
    return size > kLargest ? size : kSmallest + kStep * shelf_for(size);
  }

  /// One with room for `size` bytes, or null.
  void* take(std::size_t size) noexcept {
    if (size > kLargest) return nullptr;
    Shelf& shelf = shelves_[shelf_for(size)];
    if (shelf.top == nullptr) return nullptr;
    --shelf.count;
    bytes_ -= room_for(size);
    __builtin_prefetch(shelf.top->below, /*for writing*/ 1);  // another processor may have had it last
    return std::exchange(shelf.top, shelf.top->below);
  }

  /// Whether the block, which has `room` bytes, is kept; else it is still the caller's.
  bool keep(void* block, std::size_t room) noexcept {
    if (room < kSmallest || room > kLargest) return false;
    const std::size_t place = (room - kSmallest) / kStep;
    Shelf& shelf = shelves_[place];
    if (shelf.count >= kOfEach && bytes_ >= kBytes) return false;
    ++shelf.count;
    bytes_ += kSmallest + kStep * place;
    shelf.top = ::new (block) Spare{shelf.top};
    return true;
  }

 private:
  struct Spare {
    Spare* below;
  };
  struct Shelf {
    Spare* top = nullptr;
    std::size_t count = 0;
  };
  static constexpr std::size_t shelf_for(std::size_t size) noexcept {
    return (std::max(size, kSmallest) - kSmallest + kStep - 1) / kStep;
  }

  std::size_t bytes_ = 0;
  std::array<Shelf, (kLargest - kSmallest) / kStep + 1> shelves_{};
};

}  // namespace discovery
