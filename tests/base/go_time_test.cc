#include <string>

#include <catch2/catch.hpp>

#include "lib/base/go_format.h"

namespace discovery::base {
namespace {

using namespace std::string_literals;

TEST_CASE("moments have the bytes that Go gives them", "[time]") {
  CHECK(to_go_time("2026-12-17T16:05:09Z") ==
        "\x01\x00\x00\x00\x0e\xe2\xb5\xff\x35\x00\x00\x00\x00\xff\xff"s);
  CHECK(to_go_time("") == "\x01"s + std::string(12, '\0') + "\xff\xff");
  CHECK(to_go_time("yesterday, at five o'clock") == to_go_time(""));
  for (const char* text :
       {"2026-12-17T16:05:09Z", "1969-07-20T20:17:40.5Z", "9999-12-31T23:59:59.000000001Z", ""})
    CHECK(from_go_time(to_go_time(text)) == text);
}

TEST_CASE("other bytes are no moment", "[time]") {
  const std::string good = to_go_time("2026-12-17T16:05:09Z");
  CHECK_FALSE(from_go_time(""));
  CHECK_FALSE(from_go_time(good.substr(1)));
  CHECK_FALSE(from_go_time("\x02" + good.substr(1)));
  CHECK_FALSE(from_go_time("\x01" + std::string(14, '\x7f')));
}

}  // namespace
}  // namespace discovery::base
