#include "lib/cluster/server/requests/request_limits.h"

#include <chrono>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

namespace discovery::server {
namespace {

using namespace std::chrono_literals;

struct ManualClock final : Clock {
  Duration now{};
  Duration monotonic() override { return now; }
  std::chrono::system_clock::time_point wall() override { return {}; }
};

struct LimiterWorld {
  explicit LimiterWorld(const RequestLimits& limits)
      : limiter(clock, limits, [this](std::string_view limit) { exceeded.emplace_back(limit); }) {}

  int writes(int attempts) {
    int taken = 0;
    for (int i = 0; i < attempts; ++i) taken += limiter.admit_write().ok() ? 1 : 0;
    return taken;
  }

  ManualClock clock;
  std::vector<std::string> exceeded;
  RequestLimiter limiter;
};

TEST_CASE("request limits: ten seconds' worth may come at once, then the rate counts", "[limits]") {
  LimiterWorld it({.write_rate = 5});
  CHECK(it.writes(100) == 50);
  CHECK(it.exceeded.size() == 50);
  CHECK(it.exceeded.front() == "global/write");
  it.clock.now += 1s;
  CHECK(it.writes(10) == 5);
  it.clock.now += 1h;
  CHECK(it.writes(100) == 50);
  CHECK(it.limiter.admit_read().ok());  // reads are not limited here
}

TEST_CASE("request limits: each refusal says where to try again", "[limits]") {
  LimiterWorld it({.read_rate = 0, .write_rate = 0});
  const Status write = it.limiter.admit_write();
  CHECK(write.code() == Code::kResourceExhausted);
  CHECK(write.message() == model::kTooManyWrites);
  CHECK(it.limiter.admit_read().message() ==
        "rate limit exceeded, try again later or against a different server");
}

TEST_CASE("request limits: permissive ones only count", "[limits]") {
  LimiterWorld it({.enforce = false, .write_rate = 0});
  CHECK(it.writes(3) == 3);
  CHECK(it.exceeded.size() == 3);
}

}  // namespace
}  // namespace discovery::server
