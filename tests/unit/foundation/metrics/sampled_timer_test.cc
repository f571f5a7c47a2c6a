#include "lib/foundation/metrics/sampled_timer.h"

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::metrics {
namespace {

TEST_CASE("a sampled timer counts every event but measures few of a flood", "[metrics]") {
  env::Simulation world(1);
  Registry registry(world.add_env("a").clock(), {});
  SampledTimer timer(&registry, "query");
  std::uint32_t measured = 0;
  constexpr std::uint32_t kEvents = SampledTimer::kExactPerSecond + 10 * SampledTimer::kStride;
  for (std::uint32_t i = 0; i < kEvents; ++i) {
    if (const auto measurement = timer.start()) {
      measurement->finish();
      ++measured;
    }
  }
  CHECK(measured == SampledTimer::kExactPerSecond + 10);
  CHECK(registry.series(Kind::kSample, "query")->total.count == kEvents);
}

}  // namespace
}  // namespace discovery::metrics
