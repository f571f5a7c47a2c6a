#include "lib/foundation/metrics/buffer.h"

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::metrics {

TEST_CASE("a buffer delivers every value: on demand, when full, and after a delay", "[metrics]") {
  env::Simulation world(1);
  env::SimEnv& machine = world.add_env("agent");
  Registry registry(machine.clock(), {});
  Series* const series = registry.series(Kind::kSample, "time");
  Buffer buffer(machine, registry);
  buffer.add(series, 1);
  buffer.add(nullptr, 1);
  buffer.flush();
  CHECK(series->total.count == 1);
  for (int value = 2; value <= 1000; ++value) buffer.add(series, value);
  world.run_for(2 * Buffer::kMaxDelay);
  CHECK(series->total.count == 1000);
  CHECK(series->total.sum == 500500);
}

}  // namespace discovery::metrics
