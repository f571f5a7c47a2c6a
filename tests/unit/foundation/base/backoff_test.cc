#include "lib/foundation/base/backoff.h"

#include <catch2/catch.hpp>

namespace discovery::base {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a backoff doubles up to its maximum") {
  constexpr Backoff kBackoff{100ms, 1s};
  CHECK(kBackoff.delay(0) == 100ms);
  CHECK(kBackoff.delay(1) == 200ms);
  CHECK(kBackoff.delay(3) == 800ms);
  for (const std::uint64_t retry : {4U, 40U, 62U, 63U, 64U, 4000000000U}) CHECK(kBackoff.delay(retry) == 1s);
  CHECK(Backoff{2s, 1s}.delay(0) == 1s);
  CHECK(Backoff{0s, 1s}.delay(100) == 0s);
  CHECK(Backoff{1h, Duration::max()}.delay(50) == Duration::max());
}

TEST_CASE("jitter shortens a delay by at most its fraction") {
  struct Extreme {
    bool highest;
    Duration below(Duration bound) const { return highest && bound > 0ns ? bound - 1ns : 0ns; }
  };
  const Extreme lowest{false}, highest{true};
  constexpr Backoff kBackoff{100ms, 1s, 0.25};
  CHECK(kBackoff.jittered(1, lowest) == 150ms);
  CHECK(kBackoff.jittered(1, highest) == 200ms - 1ns);
  CHECK(kBackoff.jittered(9, lowest) == 750ms);
  CHECK(Backoff{100ms, 1s}.jittered(1, highest) == 200ms);
}

}  // namespace
}  // namespace discovery::base
