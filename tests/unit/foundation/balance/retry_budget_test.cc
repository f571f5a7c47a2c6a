#include "lib/foundation/balance/retry_budget.h"

#include <catch2/catch.hpp>

using discovery::balance::RetryBudget;
using namespace std::chrono_literals;

TEST_CASE("calls earn their part of a retry") {
  RetryBudget budget(0.2, 0);
  CHECK(!budget.spend(1s));
  for (int round = 0; round < 100; ++round) {
    for (int i = 0; i < 4; ++i) budget.earn(1s);
    REQUIRE(!budget.spend(1s));
    budget.earn(1s);
    REQUIRE(budget.spend(1s));
    REQUIRE(!budget.spend(1s));
  }
  for (int i = 0; i < 100'000; ++i) budget.earn(1s);
  int kept = 0;
  while (budget.spend(1s)) ++kept;
  CHECK(kept == 20'000);
}

TEST_CASE("time brings some, up to those of ten seconds") {
  RetryBudget budget(0, 2);
  CHECK(budget.spend(5s));
  CHECK(budget.spend(5s));
  CHECK(!budget.spend(5s));
  CHECK(!budget.spend(5400ms));
  CHECK(budget.spend(5600ms));
  CHECK(!budget.spend(5600ms));
  CHECK(!budget.spend(5s));  // a time that was before brings nothing
  int kept = 0;
  while (budget.spend(1000s)) ++kept;
  CHECK(kept == 20);
  RetryBudget none(-1, -1);
  none.earn(1s);
  CHECK(!none.spend(1s));
  CHECK(!none.spend(1000s));
}

TEST_CASE("earned retries last ten seconds, and the oldest are spent first") {
  RetryBudget budget(1, 0);
  for (const auto at : {1s, 1s, 5s}) budget.earn(at);
  CHECK(budget.spend(10s));
  CHECK(budget.spend(11s));
  CHECK(!budget.spend(11s));
}

TEST_CASE("the minimum rate adds nothing to the ratio at high traffic") {
  RetryBudget budget(0.2, 10);
  int retries = 0;
  for (int call = 0; call < 30'000; ++call) {
    budget.earn(1s + call * 1ms);
    while (budget.spend(1s + call * 1ms)) ++retries;
  }
  CHECK(retries == 6000);
}
