#include "daemon/heap.h"

#include <cstdlib>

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
