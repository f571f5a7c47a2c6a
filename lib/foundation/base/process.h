#pragma once

namespace discovery::base {

/// How many processors the calling thread can use, at least 1: the lower of its affinity and the cgroup's CPU
/// quota. Threads that share one processor wait for each other, for up to a tick of the kernel's clock.
/// Threads: any. Blocks: the first call reads /proc and /sys.
unsigned usable_processors();

}  // namespace discovery::base
