#include "lib/foundation/base/heap_sampler.h"

#include <algorithm>
#include <ctime>

#include "lib/foundation/os/memory.h"

namespace discovery::base {
namespace {

std::chrono::nanoseconds own_processor_time() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

bool HeapSampler::refresh(std::chrono::nanoseconds now) {
  if (now <= due_) return false;
  const std::chrono::nanoseconds began = own_processor_time();
  used_ = os::heap_use().used;
  due_ = now + std::min<std::chrono::nanoseconds>((own_processor_time() - began) * kAgePerCost, kMaxAge);
  return true;
}

}  // namespace discovery::base
