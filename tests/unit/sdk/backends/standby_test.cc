#include "lib/foundation/balance/standby.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

namespace discovery::balance {
namespace {

std::shared_ptr<const Instance> srv_target(const std::string& id, const std::string& priority = "") {
  if (priority.empty()) return std::make_shared<Instance>(Instance{.id = id});
  return std::make_shared<Instance>(
      Instance{.id = id, .weight = 0, .meta = {{"priority", priority}, {"standby_weight", "1"}}});
}

TEST_CASE("calls go to the best priority that works, and return when a better one recovers") {
  const auto view = std::make_shared<const Instances>(
      Instances{srv_target("c", "100"), srv_target("a"), srv_target("b", "20")});
  const BalancerPtr balancer =
      with_standbys(GENERATE(false, true) ? round_robin() : eject_outliers(least_loaded()))->fresh(1);
  Duration now = std::chrono::seconds(1);
  const auto attempts = [&](const std::string& down) {
    std::string tried;
    std::vector<std::uint64_t> avoid;
    for (bool ok = false; !ok && avoid.size() < 4;) {
      const std::optional<Pick> pick = balancer->pick(view, {.now = now, .avoid = avoid});
      REQUIRE(pick);
      CHECK(std::ranges::any_of(*view, [&](const auto& each) { return each.get() == pick->instance; }));
      ok = down.find(pick->instance->id) == std::string::npos;
      balancer->done(pick->ticket, {.ok = ok, .now = now});
      tried += pick->instance->id;
      avoid.push_back(pick->ticket);
    }
    return tried;
  };
  CHECK(attempts("") == "a");
  CHECK(attempts("a") == "ab");
  CHECK(attempts("a") == "b");
  CHECK(attempts("ab") == "bc");
  now += std::chrono::seconds(1);
  CHECK(attempts("ab") == "ac");
  now += std::chrono::seconds(1);
  CHECK(attempts("") == "a");
  CHECK(attempts("abc") == "acba");
}

TEST_CASE("a draining instance is no standby") {
  const auto draining =
      std::make_shared<Instance>(Instance{.id = "a", .weight = 0, .meta = {{"priority", "1"}}});
  CHECK_FALSE(with_standbys(round_robin())->pick(std::make_shared<const Instances>(Instances{draining})));
}

}  // namespace
}  // namespace discovery::balance
