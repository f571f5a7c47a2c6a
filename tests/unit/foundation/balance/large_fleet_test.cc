// Zones, slow start and subsets.

#include <algorithm>
#include <set>

#include "lib/foundation/base/draw.h"
#include "tests/unit/foundation/balance/fleet.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;

/// An instance for each letter, which is its zone and the start of its ID. "-" has no zone.
fleet::ViewPtr zoned(std::string_view zones) {
  std::vector<Instance> all;
  for (const char zone : zones) {
    all.push_back(fleet::instance(zone + std::to_string(all.size())));
    if (zone != '-') all.back().meta["zone"] = std::string(1, zone);
  }
  return fleet::view(all);
}

/// The part of 20,000 picks whose ID starts with `prefix`.
double share_of(Balancer& balancer, const fleet::ViewPtr& view, std::string_view prefix, Duration now = {}) {
  int count = 0;
  for (int i = 0; i < 20'000; ++i)
    count += fleet::pick(balancer, view, {.now = now}).starts_with(prefix) ? 1 : 0;
  return count / 20'000.0;
}

Approx about(double share) { return Approx(share).margin(0.012); }

TEST_CASE("calls stay in the zone as far as its capacity allows", "[zone]") {
  const auto local = [](std::string_view zones, unsigned callers = 0) {
    return share_of(*prefer_zone(round_robin(), {.zone = "a", .callers_percent = callers}), zoned(zones),
                    "a");
  };
  CHECK(local("aaabbbccc") == 1);
  CHECK(local("aabbbccc") == 1);
  CHECK(local("abbbccc") == about(0.6));  // 1/7 of the capacity, 1/3 of the calls, 140 %
  CHECK(local("aaabbbccc", 100) == about(1.4 / 3));
  CHECK(local("a---------") == about(0.28));
  CHECK(local("aaa") == 1);
  CHECK(share_of(*prefer_zone(nullptr, {.zone = "a"}), zoned("b-"), "b") == 0.5);
}

TEST_CASE("callers in all zones load no instance of a small zone beyond the limit", "[zone]") {
  const auto view = zoned("abbbbccccc");
  double load = 0;
  for (const char* zone : {"a", "b", "c"})
    load += share_of(*prefer_zone(nullptr, {.zone = zone}), view, "a") / 3;
  CHECK(load == about(0.14));
}

TEST_CASE("a retry and an ejection leave the zone", "[zone]") {
  const auto view = zoned("ab");
  const auto balancer = eject_outliers(prefer_zone(round_robin(), {.zone = "a"}));
  const std::uint64_t local = ticket_of(*view->front());
  CHECK(fleet::pick(*balancer, view, {.now = 1s}) == "a0");
  CHECK(fleet::pick(*balancer, view, {.avoid = {&local, 1}}) == "b1");
  for (int i = 0; i < 5; ++i) balancer->done(local, {.ok = false, .now = 1s});
  CHECK(share_of(*balancer, view, "b") == 1);
  CHECK(share_of(*balancer, view, "a", 1min) == 1);
}

TEST_CASE("a key keeps its instance while a zone spills over", "[zone]") {
  const auto view = zoned("abbbccc");
  const auto one = prefer_zone(consistent_hash(), {.zone = "a", .seed = 1});
  const auto other = one->fresh(2);
  std::set<std::string> used;
  for (std::uint64_t hash = 1; hash <= 500; ++hash) {
    REQUIRE(fleet::pick(*one, view, {.hash = hash}) == fleet::pick(*other, view, {.hash = hash}));
    used.insert(fleet::pick(*one, view, {.hash = hash}));
  }
  CHECK(used.size() == 7);
}

TEST_CASE("a new or recovered instance gets its share gradually", "[slow_start]") {
  const auto view = fleet::view(4);
  const auto before = GENERATE_COPY(fleet::without(view, 3),
                                    fleet::with(view, 3, fleet::instance("i3", 1, Health::kCritical)));
  const auto balancer = slow_start(round_robin(), {.window = 10s});
  CHECK(share_of(*balancer, before, "i0", 1s) == about(1.0 / 3));
  CHECK(share_of(*balancer, view, "i3", 2s) == about(0.1 / 3.1));
  CHECK(share_of(*balancer, view, "i3", 7s) == about(0.55 / 3.55));
  CHECK(share_of(*balancer, view, "i3", 12s) == 0.25);
}

TEST_CASE("slow start holds back an idle instance that least_loaded prefers", "[slow_start]") {
  const auto view = fleet::view(10);
  const auto balancer = slow_start(least_loaded());
  for (int i = 0; i < 200; ++i)
    balancer->done(balancer->pick(fleet::without(view, 9), {.now = 1s})->ticket, {.latency = 1ms, .now = 1s});
  CHECK(share_of(*balancer, view, "i9", 1s) == about(0.02));
}

TEST_CASE("slow start never leaves a call without an instance, or with one to avoid", "[slow_start]") {
  const auto view = fleet::view(50);
  const auto balancer = slow_start(random_choice(), {.initial_percent = 1});
  const auto only = [&](std::ptrdiff_t from, std::ptrdiff_t to) {
    return std::make_shared<const Instances>(view->begin() + from, view->begin() + to);
  };
  CHECK(fleet::pick(*balancer, only(0, 1), {.now = 1s}) == "i0");
  const std::uint64_t warm = ticket_of(*view->front());
  for (const auto& some : {only(0, 2), only(0, 3), view}) {
    for (int i = 0; i < 300; ++i) {
      const std::string id = fleet::pick(*balancer, some, {.avoid = {&warm, 1}});
      REQUIRE((!id.empty() && id != "i0"));
    }
  }
  CHECK(share_of(*balancer, only(1, 3), "i1") == about(0.5));
}

TEST_CASE("keys move to a starting instance once, and end where they would without slow start",
          "[slow_start]") {
  const auto view = fleet::view(4);
  const auto plain = consistent_hash(), balancer = slow_start(consistent_hash(), {.window = 10s});
  fleet::pick(*balancer, fleet::without(view, 3), {.now = 1s});
  std::set<std::uint64_t> moved;
  for (Duration now = 2s; now <= 12s; now += 2s) {
    const std::size_t count = moved.size();
    for (std::uint64_t hash = 1; hash <= 1000; ++hash) {
      const std::string id = fleet::pick(*balancer, view, {.hash = hash, .now = now});
      if (id == "i3") moved.insert(hash);
      REQUIRE(moved.contains(hash) == (id == "i3"));
      if (now == 12s) REQUIRE(id == fleet::pick(*plain, view, {.hash = hash}));
    }
    CHECK(moved.size() > count);
  }
}

std::set<std::string> subset_ids(const fleet::ViewPtr& view, std::uint64_t caller, unsigned size) {
  std::set<std::string> ids;
  const auto balancer = subset(round_robin(), {.caller = caller, .size = size})->fresh(caller + view->size());
  for (const auto& [id, count] : fleet::tally(*balancer, view, static_cast<int>(2 * size))) ids.insert(id);
  return ids;
}

TEST_CASE("consecutive callers spread evenly over the instances, also those of one zone", "[subset]") {
  const std::uint64_t zones = GENERATE(1U, 2U, 3U, 4U);
  const std::uint64_t zone = GENERATE(0U, 1U, 2U, 3U);
  const auto view = fleet::view(100);
  std::map<std::string, int> callers;
  for (std::uint64_t caller = 0; caller < 100; ++caller) {
    const auto ids = subset_ids(view, zone + caller * zones, 20);
    REQUIRE(ids.size() == 20);
    for (const std::string& id : ids) ++callers[id];
  }
  CHECK(callers.size() == 100);
  for (const auto& [id, count] : callers) CHECK((count >= 18 && count <= 22));
  CHECK(subset_ids(fleet::view(3), 5, 20).size() == 3);
}

TEST_CASE("a subset ignores the view's order, and one change replaces at most two members", "[subset]") {
  base::Draw draw(1);
  for (int round = 0; round < 500; ++round) {
    const auto view = fleet::view(9 + draw.below(40));
    const std::uint64_t caller = draw.next();
    const auto before = subset_ids(view, caller, 8);
    REQUIRE(subset_ids(std::make_shared<Instances>(view->rbegin(), view->rend()), caller, 8) == before);
    const std::size_t at = draw.below(view->size());
    const auto after = subset_ids(fleet::without(view, at), caller, 8);
    REQUIRE(after.size() == 8);
    REQUIRE(std::count_if(after.begin(), after.end(), [&](const auto& id) { return !before.contains(id); }) <=
            2);
    REQUIRE(subset_ids(fleet::with(view, at, fleet::instance((*view)[at]->id, 1, Health::kCritical)), caller,
                       8) == after);
  }
}

TEST_CASE("an invalid option is refused by name, also inside other policies", "[options]") {
  const auto check = [](BalancerPtr invalid, const std::string& name) {
    const auto nested =
        eject_outliers(
            nearest(slow_start(prefer_zone(subset(std::move(invalid), {.caller = 1}), {.zone = "a"}))))
            ->fresh(1);
    CHECK(nested->options_status().code() == Code::kInvalidArgument);
    CHECK_THAT(nested->options_status().message(), Catch::StartsWith(name));
    CHECK(!nested->pick(fleet::view(3)));
  };
  check(prefer_zone(nullptr, {}), "ZoneOptions::zone");
  check(prefer_zone(nullptr, {.zone = "a", .load_percent = 99}), "ZoneOptions::load_percent");
  check(prefer_zone(nullptr, {.zone = "a", .callers_percent = 101}), "ZoneOptions::callers_percent");
  check(prefer_zone(nullptr, {.zone = "a", .panic_percent = 101}), "ZoneOptions::panic_percent");
  check(slow_start(nullptr, {.window = 0s}), "SlowStartOptions::window");
  check(slow_start(nullptr, {.initial_percent = 0}), "SlowStartOptions::initial_percent");
  check(slow_start(nullptr, {.initial_percent = 101}), "SlowStartOptions::initial_percent");
  check(subset(nullptr, {}), "SubsetOptions::caller");
  check(subset(nullptr, {.caller = 0, .size = 0}), "SubsetOptions::size");
  check(subset(nullptr, {.caller = 0, .panic_percent = 101}), "SubsetOptions::panic_percent");
  for (const BalancerPtr& policy : fleet::every_policy()) CHECK(policy->options_status().ok());
}

}  // namespace
}  // namespace discovery
