#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

namespace discovery::base {

/// How many processors the calling thread can use, at least 1: the lower of its affinity and the cgroup's CPU
/// quota. Threads that share one processor wait for each other, for up to a tick of the kernel's clock.
/// Threads: any. Blocks: the first call reads /proc and /sys.
unsigned usable_processors();

/// The processor time of each of this process's threads, by its name and ID. Blocks: reads /proc.
std::map<std::string, std::chrono::nanoseconds> thread_times();

/// What the allocator has from the system, in bytes.
struct HeapUse {
  std::size_t used = 0, free = 0;
};
HeapUse heap_use();

}  // namespace discovery::base
