#include "lib/agent/agentless/removal_wait.h"

#include <chrono>
#include <random>

#include <catch2/catch.hpp>

namespace discovery::agentless {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a removal waits for a heartbeat that may have been lost, but not for ever", "[agentless]") {
  std::mt19937 random(1);
  const auto seconds = [&](unsigned most) { return Duration(std::chrono::seconds(1 + random() % most)); };
  for (int round = 0; round < 2000; ++round) {
    const Duration ttl = seconds(200), limit = 59s + seconds(60), critical_from = seconds(100);
    const Duration outage = seconds(150), degraded_until = random() % 3 == 0 ? Duration::max() : seconds(300);
    const Duration failing_until = random() % 2 == 0 ? Duration::max() : critical_from + seconds(100);
    CAPTURE(round);
    RemovalWait wait;
    Duration heard_at{}, now = critical_from;
    for (;; now += 1s) {
      if (now <= failing_until && (now - critical_from) % ttl == 0s) wait.note_heartbeat(heard_at = now);
      const RemovalWait::Times times{now, now < outage ? 0s : outage, std::min(now, degraded_until)};
      if (now >= critical_from + limit && wait.earliest(times, limit, ttl) <= now) break;
      REQUIRE(now < std::max(critical_from, outage) + limit + ttl);
    }
    if (now >= outage) {
      REQUIRE(now >= outage + limit);
      REQUIRE((heard_at >= outage || now >= outage + ttl));
    }
    // The heartbeat after the last one that arrived was due while a server was missing.
    if (degraded_until >= heard_at + ttl && heard_at + ttl <= critical_from + limit)
      REQUIRE(now >= heard_at + 2 * ttl);
  }
}

}  // namespace
}  // namespace discovery::agentless
