#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

namespace discovery::base {

/// How many processors the calling thread may run on, at least 1: its affinity counts, as set by taskset, a
/// container or systemd, not what the machine has. Threads that share one processor wait for each other, for
/// up to a tick of the kernel's clock. Threads: any. Blocks: never.
unsigned usable_processors();

/// The processor time of each of this process's threads, by its name and ID. Blocks: reads /proc.
std::map<std::string, std::chrono::nanoseconds> thread_times();

/// What the allocator has from the system, in bytes.
struct HeapUse {
  std::size_t used = 0, free = 0;
};
HeapUse heap_use();

}  // namespace discovery::base
