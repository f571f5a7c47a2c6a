#include <catch2/catch.hpp>

#include "tests/unit/frontend/http/fakes.h"

namespace discovery::http::testing {
namespace {

TEST_CASE("The default intention policy overrides the default ACL policy") {
  Options options = default_options();
  options.acl_default_allow = GENERATE(false, true);
  const bool allow = GENERATE(false, true);
  options.default_intention_policy = allow ? "allow" : "deny";
  World world(options);
  world.backend.next = answer(model::IntentionLists{{"db", {}}}, 1);
  CHECK(world.ask("/v1/connect/intentions/check?source=web&destination=db")->body() ==
        (allow ? R"({"Allowed":true})" : R"({"Allowed":false})"));
}

TEST_CASE("Intention matches are listed under the names as they were sent") {
  World world;
  world.backend.next = answer(model::IntentionLists{{"web", {}}, {"web", {}}}, 1);
  CHECK(world.ask("/v1/connect/intentions/match?by=source&name=default/web&name=web")->body() ==
        R"({"default/web":null,"web":null})");
}

}  // namespace
}  // namespace discovery::http::testing
