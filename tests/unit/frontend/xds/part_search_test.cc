#include "lib/frontend/xds/part_search.h"

#include <algorithm>
#include <random>

#include <catch2/catch.hpp>

namespace discovery::xds {
namespace {

using Keys = std::set<std::string>;

/// Returns the number of valid trials.
int finish(PartSearch& search, const Keys& bad) {
  int accepted = 0;
  while (!search.done()) {
    const bool ok = std::includes(search.off().begin(), search.off().end(), bad.begin(), bad.end());
    accepted += ok ? 1 : 0;
    search.on_verdict(ok ? Status() : invalid_argument("bad"));
  }
  return accepted;
}

TEST_CASE("a search leaves out exactly the parts at fault", "[xds]") {
  for (unsigned seed = 0; seed < 500; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    PartSearch::Keys parts, proven;
    Keys bad;
    for (auto left = random() % 40; left > 0; --left) {
      parts.push_back(std::to_string(left));
      if (random() % 2 == 0) proven.push_back(parts.back());
      if (random() % 12 == 0) bad.insert(parts.back());
    }
    PartSearch search(parts, proven, {});
    finish(search, bad);
    REQUIRE_FALSE(search.failed());
    REQUIRE(search.off() == bad);
    REQUIRE(search.faults().size() == bad.size());
    if (!bad.empty()) bad.erase(bad.begin());
    search.retry();
    finish(search, bad);
    REQUIRE(search.off() == bad);
  }
}

TEST_CASE("the first trial leaves out only known faults", "[xds]") {
  PartSearch search({"a", "b", "c", "d"}, {"a"}, {});
  finish(search, {"b"});
  PartSearch next({"a", "b", "e"}, {"a"}, search.faults());
  CHECK(next.off() == Keys{"b"});
  CHECK_FALSE(next.is_speculative());
}

TEST_CASE("a search fails if no part is at fault", "[xds]") {
  PartSearch search({"a", "b"}, {}, {});
  CHECK(finish(search, {"the port"}) == 0);
  CHECK(search.failed());
  CHECK(search.reason() == "bad");
}

}  // namespace
}  // namespace discovery::xds
