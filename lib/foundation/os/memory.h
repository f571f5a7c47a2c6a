#pragma once

/// \file
/// The memory of this process. Sizes are in bytes, and 0 if unknown.

#include <cstddef>

namespace discovery::os {

/// What the allocator has obtained from the system.
struct HeapUse {
  std::size_t used = 0, free = 0;
};
/// If the allocator has no statistics, all anonymous resident memory counts as used. Blocks: may walk the
/// heap.
HeapUse heap_use();

/// The pages of this process that are in RAM.
struct ResidentMemory {
  std::size_t total = 0, anonymous = 0;
};
ResidentMemory resident_memory();

/// Configures the allocator for a server. Only for the daemon, before it starts a thread.
void tune_heap();
/// A hint to return free pages of the heap to the system. Blocks other threads' allocations.
void trim_heap();
/// A hint to back an aligned range with huge pages.
void advise_huge_pages(void* memory, std::size_t size) noexcept;

}  // namespace discovery::os
