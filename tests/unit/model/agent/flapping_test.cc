#include "lib/model/agent/flapping.h"

#include <catch2/catch.hpp>

namespace discovery::model {
namespace {

TEST_CASE("a check flaps while five changes lie within ten minutes", "[flapping]") {
  using std::chrono::minutes;
  struct Change {
    minutes at;
    int from = 1;
  };
  std::vector<Change> changes{{minutes(0), 0}, {minutes(1)}, {minutes(2)}, {minutes(3)}, {minutes(4)}};
  CHECK_FALSE(flapping_until(changes).has_value());
  changes.push_back({minutes(5)});
  CHECK(flapping_until(changes) == minutes(11));
  changes.push_back({minutes(12)});
  CHECK_FALSE(flapping_until(changes).has_value());
}

}  // namespace
}  // namespace discovery::model
