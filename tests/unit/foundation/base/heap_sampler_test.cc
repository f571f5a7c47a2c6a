#include "lib/foundation/base/heap_sampler.h"

#include <chrono>

#include <catch2/catch.hpp>

namespace discovery::base {
namespace {

TEST_CASE("A heap sample is reused, for a bounded time", "[base][heap]") {
  HeapSampler heap;
  CHECK(heap.refresh({}));
  CHECK_FALSE(heap.refresh({}));
  CHECK(heap.refresh(HeapSampler::kMaxAge + std::chrono::nanoseconds(1)));
}

}  // namespace
}  // namespace discovery::base
