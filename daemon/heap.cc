#include "daemon/heap.h"

#include <cstdint>
#include <new>
#include <utility>

#if defined(__GLIBC__)
#include <malloc.h>
#endif

namespace discovery {

/// By default glibc gives back what is free at the end of the heap from 128 KiB on, only to fetch it again
/// for the next request: each page costs a fault. And it raises both thresholds to the largest block that was
/// ever freed, so that what a flood of large bodies took would stay with the process as holes.
void tune_heap() {
#if defined(__GLIBC__)
  // NOLINTBEGIN(concurrency-mt-unsafe): there is no other thread yet
  mallopt(M_MMAP_THRESHOLD, 256 << 10);
  mallopt(M_TRIM_THRESHOLD, 8 << 20);
  mallopt(M_MXFAST, 0);  // each block of a kilobyte that is asked for would sweep these bins
  // NOLINTEND(concurrency-mt-unsafe)
#endif
}

}  // namespace discovery

// Builds that look for mistakes must see each block come and go.
#if defined(__GLIBC__) && defined(NDEBUG) && !defined(DISCOVERY_SANITIZED)

namespace {

/// A thread gets them when it has given back so many blocks: most never do.
constexpr std::uint64_t kBusy = 50'000;

thread_local discovery::SpareBlocks* spare = nullptr;
thread_local std::uint64_t given_back = 0;

/// Lets them go with the thread, which may give back more behind that.
struct Keeper {
  ~Keeper() { delete std::exchange(spare, nullptr); }
};

[[gnu::cold]] void begin_to_keep() {
  thread_local const Keeper keeper;
  spare = new (std::nothrow) discovery::SpareBlocks;
}

void give_back(void* block) noexcept {
  std::free(block);
  if (++given_back == kBusy) begin_to_keep();
}

}  // namespace

// The forms for arrays and without exceptions call these.
void* operator new(std::size_t size) {
  void* block = spare != nullptr ? spare->take(size) : nullptr;
  if (block == nullptr) block = std::malloc(discovery::SpareBlocks::room_for(size));
  if (block == nullptr) throw std::bad_alloc();
  return block;
}

void operator delete(void* block) noexcept {
  if (spare == nullptr || !spare->keep(block, ::malloc_usable_size(block))) give_back(block);
}

// Spares asking malloc(), which looks at the next block for its answer.
void operator delete(void* block, std::size_t size) noexcept {
  if (block == nullptr) return;
  if (spare == nullptr || !spare->keep(block, discovery::SpareBlocks::room_for(size))) give_back(block);
}

#endif
