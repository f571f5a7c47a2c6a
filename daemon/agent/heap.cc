#include "daemon/agent/heap.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#if defined(__GLIBC__)
#include <malloc.h>
#endif

namespace discovery {
namespace {

std::size_t anonymous_resident_bytes() {
  std::size_t total = 0, resident = 0, file_backed = 0;
  std::ifstream("/proc/self/statm") >> total >> resident >> file_backed;
  return (resident - file_backed) * static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace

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

void HeapTrimmer::trim_if_due() {
  constexpr std::size_t kLeastGain = std::size_t{32} << 20;
  if (!heap_.refresh(std::chrono::steady_clock::now().time_since_epoch())) return;
  const std::size_t used = heap_.used();
  const auto unused = [used] { return std::max(anonymous_resident_bytes(), used) - used; };
  const std::size_t before = unused();
  baseline_ = std::min(baseline_, before);
  if (before - baseline_ < std::max(kLeastGain, used / 8)) return;
#if defined(__GLIBC__)
  ::malloc_trim(0);
#endif
  baseline_ = unused();
}

}  // namespace discovery
