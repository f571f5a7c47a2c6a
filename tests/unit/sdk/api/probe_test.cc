#include <catch2/catch.hpp>

#include <discovery/check.h>

TEST_CASE("a probe is cleared by and compared with nullptr", "[check]") {
  discovery::CallCheck check{.probe = [] { return true; }};
  CHECK((check.probe != nullptr));
  SECTION("nullptr") { check.probe = nullptr; }
  SECTION("braces") { check.probe = {}; }
  CHECK((check.probe == nullptr));
  CHECK((nullptr == check.probe));
}
