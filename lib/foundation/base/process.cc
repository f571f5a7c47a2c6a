#include "lib/foundation/base/process.h"

#include <dirent.h>
#include <malloc.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <memory>
#include <optional>
#include <sstream>
#include <thread>

#include "lib/foundation/base/cgroup.h"

namespace discovery::base {
namespace {

std::string read_kernel_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

unsigned processors_by_affinity() {
  cpu_set_t set;
  CPU_ZERO(&set);
  // Fails on machines with more processors than a set has room for; those are not scarce then.
  const int count = ::sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : 0;
  return count > 0 ? static_cast<unsigned>(count) : std::max(std::thread::hardware_concurrency(), 1U);
}

}  // namespace

unsigned usable_processors() {
  // Read once: thread pools keep their size, and a host's mount table can have thousands of lines.
  static const std::optional<unsigned> limit = cgroup_cpu_limit(read_kernel_file);
  const unsigned processors = processors_by_affinity();
  return std::min(processors, limit.value_or(processors));
}

std::map<std::string, std::chrono::nanoseconds> thread_times() {
  std::map<std::string, std::chrono::nanoseconds> times;
  const std::unique_ptr<DIR, int (*)(DIR*)> tasks(::opendir("/proc/self/task"), ::closedir);
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the stream is this call's own
  while (const dirent* const task = tasks ? ::readdir(tasks.get()) : nullptr) {
    if (task->d_name[0] == '.') continue;
    const std::string folder = std::string("/proc/self/task/") + task->d_name;
    std::string name;
    std::int64_t spent = 0;
    std::ifstream(folder + "/comm") >> name;
    std::ifstream(folder + "/schedstat") >> spent;
    times.emplace(name + "/" + task->d_name, spent);
  }
  return times;
}

HeapUse heap_use() {
#if defined(__GLIBC__) && __GLIBC__ * 100 + __GLIBC_MINOR__ >= 233
  const struct mallinfo2 heap = ::mallinfo2();
  return {heap.uordblks + heap.hblkhd, heap.fordblks};
#else
  // Without the allocator's statistics, all anonymous resident memory counts as used.
  std::size_t total = 0, resident = 0, file_backed = 0;
  std::ifstream("/proc/self/statm") >> total >> resident >> file_backed;
  return {(resident - file_backed) * static_cast<std::size_t>(::sysconf(_SC_PAGESIZE)), 0};
#endif
}

}  // namespace discovery::base
