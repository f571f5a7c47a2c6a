#include "lib/foundation/base/rate_limiter.h"

#include <atomic>
#include <thread>

#include <catch2/catch.hpp>

namespace discovery::base {
namespace {

using namespace std::chrono_literals;

/// How many of 1000 events at one time are allowed.
int count_allowed(RateLimiter& limiter, Duration now) {
  int allowed = 0;
  for (int i = 0; i < 1000; ++i) allowed += limiter.allow(now) ? 1 : 0;
  return allowed;
}

TEST_CASE("a rate limiter allows a burst, and then its rate") {
  RateLimiter limiter(10, 5);
  CHECK(count_allowed(limiter, 0s) == 5);
  CHECK(count_allowed(limiter, 99ms) == 0);
  CHECK(count_allowed(limiter, 100ms) == 1);
  CHECK(count_allowed(limiter, 1h) == 5);
  CHECK(count_allowed(limiter, 1s) == 0);
  limiter.reset(10, 2);
  CHECK(count_allowed(limiter, 1h) == 2);
}

TEST_CASE("a token is available exactly after its interval") {
  RateLimiter limiter(7s, 1);
  for (Duration now = 0s; now < 700s; now += 100ms) REQUIRE(limiter.allow(now) == (now % 7s == 0s));
}

TEST_CASE("rate limiters with a negative rate, a zero rate or no burst") {
  RateLimiter unlimited, never_refilled(0, 3), empty(0.5, 0);
  CHECK(count_allowed(unlimited, 0s) == 1000);
  CHECK(count_allowed(never_refilled, 0s) == 3);
  CHECK(count_allowed(never_refilled, 1000h) == 0);
  CHECK_FALSE(empty.reserve(1h, 1h));
}

TEST_CASE("reservations queue up to the longest wait") {
  RateLimiter limiter(10, 1);
  CHECK(limiter.reserve(1s, 200ms) == 0ms);
  CHECK(limiter.reserve(1s, 200ms) == 100ms);
  CHECK(limiter.reserve(1s, 200ms) == 200ms);
  CHECK_FALSE(limiter.reserve(1s, 200ms));
  limiter.set_rate(1s, 100);
  CHECK(limiter.reserve(1s, 1s) == 210ms);
  CHECK(limiter.reserve(1s, 1s) == 220ms);
}

TEST_CASE("a higher rate applies to the next token") {
  RateLimiter limiter(0.001, 1);
  CHECK(limiter.allow(1s));
  limiter.set_rate(1s, 50);
  CHECK(limiter.reserve(1s, 1s) == 20ms);
}

TEST_CASE("threads share a rate limiter's tokens") {
  RateLimiter limiter(1, 1500);
  std::atomic<int> allowed = 0;
  std::thread other([&] { allowed += count_allowed(limiter, 0s); });
  allowed += count_allowed(limiter, 0s);
  other.join();
  CHECK(allowed == 1500);
}

}  // namespace
}  // namespace discovery::base
