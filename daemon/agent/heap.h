#pragma once

/// \file
/// How the program uses the system's allocator. A host of the library has its own say in that.

#include <chrono>
#include <cstddef>

#include "lib/foundation/base/heap_sampler.h"

namespace discovery {

/// Returns free pages inside the heap to the system; by itself glibc returns only those at its end.
class HeapTrimmer {
 public:
  static constexpr std::chrono::seconds kInterval{5};

  /// Trims if at least 32 MiB and an eighth of the memory in use have become free. Other threads cannot
  /// allocate meanwhile.
  void trim_if_due();

 private:
  base::HeapSampler heap_;
  std::size_t baseline_ = 0;  ///< resident and not in use, but out of a trim's reach
};

}  // namespace discovery
