#include "lib/foundation/base/process.h"

#include <dirent.h>
#include <dlfcn.h>
#include <malloc.h>
#include <pthread.h>
#include <sched.h>

#include <algorithm>
#include <atomic>
#include <fstream>
#include <memory>
#include <new>
#include <thread>

namespace discovery::base {

namespace {

std::atomic<unsigned> generation = 0;  ///< how many forks lie between this process and the first

unsigned note_forks() {
  static const int error = pthread_atfork(nullptr, nullptr, [] { ++generation; });
  if (error != 0) throw std::bad_alloc();
  return generation;
}

}  // namespace

ForkMark::ForkMark() : generation_(note_forks()) {}

bool ForkMark::inherited() const noexcept {
  return generation.load(std::memory_order_relaxed) != generation_;
}

namespace {

std::string last_error() {
  const char* why = ::dlerror();  // NOLINT(concurrency-mt-unsafe): it speaks of this thread
  return why == nullptr ? "not found" : why;
}

}  // namespace

// Libraries may have threads' data and exit handlers, so none is unloaded.
LoadedLibrary::LoadedLibrary(const char* file)
    : library_(::dlopen(file, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE)) {
  if (library_ == nullptr) missing_ = last_error();
}

void* LoadedLibrary::find(const char* name) {
  if (library_ == nullptr) return nullptr;
  void* const function = ::dlsym(library_, name);
  if (function == nullptr && missing_.empty()) missing_ = last_error();
  return function;
}

Status LoadedLibrary::status(const std::string& needed) const {
  return missing_.empty() ? Status() : Status(Code::kUnavailable, needed + ": " + missing_);
}

unsigned usable_processors() {
  cpu_set_t set;
  CPU_ZERO(&set);
  // Fails on machines with more processors than a set has room for; those are not scarce then.
  const int count = ::sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : 0;
  return count > 0 ? static_cast<unsigned>(count) : std::max(std::thread::hardware_concurrency(), 1U);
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
  const struct mallinfo2 heap = ::mallinfo2();
  return {heap.uordblks + heap.hblkhd, heap.fordblks};
}

}  // namespace discovery::base
