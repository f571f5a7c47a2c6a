#include "lib/foundation/base/fork_mark.h"

#include <pthread.h>

#include <atomic>
#include <new>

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

}  // namespace discovery::base
