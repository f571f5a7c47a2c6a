#include "lib/cluster/gossip/coordinate.h"

#include <cmath>
#include <initializer_list>
#include <limits>

#include <catch2/catch.hpp>

namespace discovery::gossip {
namespace {

using namespace std::chrono_literals;

TEST_CASE("Members find their places from the times between them", "[gossip][coordinate]") {
  // Two sites, 40 ms apart; 1 ms within each.
  constexpr std::size_t kMembers = 12;
  const auto [late, error_ms] = GENERATE(table<Duration, double>({{0ms, 0.5}, {20ms, 12}}));
  std::vector<Vivaldi> members;
  for (std::size_t i = 0; i < kMembers; ++i) members.emplace_back(i);
  const auto truth = [](std::size_t a, std::size_t b) {
    return a % 2 == b % 2 ? Duration(1ms) : Duration(40ms);
  };
  base::Draw draw(3);
  for (int round = 0; round < 20'000; ++round) {
    const std::size_t a = draw.below(kMembers), b = draw.below(kMembers);
    const Duration noise = draw.below(10) == 0 ? late : Duration(0);  // of one sample in ten
    if (a != b) CHECK(members[a].update(std::to_string(b), members[b].coordinate(), truth(a, b) + noise));
  }
  for (std::size_t a = 0; a < kMembers; ++a) {
    for (std::size_t b = 0; b < a; ++b) {
      const double estimate = std::chrono::duration<double, std::milli>(
                                  model::estimate_rtt(members[a].coordinate(), members[b].coordinate()))
                                  .count();
      const double real = std::chrono::duration<double, std::milli>(truth(a, b)).count();
      CHECK(std::abs(estimate - real) < error_ms);
    }
  }
}

TEST_CASE("An update uses the median of the last three samples", "[gossip][coordinate]") {
  const auto after = [](std::initializer_list<Duration> samples) {
    Vivaldi member(1);
    for (const Duration sample : samples) CHECK(member.update("a", Vivaldi(2).coordinate(), sample));
    return member.coordinate();
  };
  CHECK_FALSE(after({10ms}) == after({0ms}));
  CHECK(after({10ms, 1ms}) == after({10ms, 10ms}));  // the greater of two
  CHECK(after({10ms, 10ms, 900ms, 1ms}) == after({10ms, 10ms, 10ms, 10ms}));
  CHECK_FALSE(after({10ms, 10ms, 900ms, 900ms}) == after({10ms, 10ms, 10ms, 10ms}));
}

TEST_CASE("What cannot be a place is not learned from", "[gossip][coordinate]") {
  Vivaldi member(1);
  const model::Coordinate before = member.coordinate();
  model::Coordinate theirs = before;
  CHECK_FALSE(member.update("a", theirs, -1ms));
  CHECK_FALSE(member.update("a", theirs, 11s));
  theirs.vec[3] =
      GENERATE(std::numeric_limits<double>::quiet_NaN(), std::numeric_limits<double>::infinity(), 1e300, 1e5);
  CHECK_FALSE(member.update("a", theirs, 1ms));
  theirs.vec.pop_back();
  CHECK_FALSE(member.update("a", theirs, 1ms));
  CHECK(member.coordinate() == before);
}

}  // namespace
}  // namespace discovery::gossip
