#include "lib/foundation/base/go_time.h"

#include <string>

#include <catch2/catch.hpp>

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

TEST_CASE("a moment beyond the years of RFC 3339 is the nearest within them, and never none", "[time]") {
  CHECK(to_go_time("9999-12-31T23:59:59-05:00") == to_go_time("9999-12-31T23:59:59Z"));
  CHECK(to_go_time("0000-06-01T00:00:00Z") == to_go_time("0001-01-01T00:00:01Z"));
  // As Go writes the same two.
  CHECK(from_go_time("\x01\x00\x00\x00\x49\x77\x86\x7e\xcf\x00\x00\x00\x00\xfe\xd4"s) ==
        "9999-12-31T23:59:59Z");
  CHECK(from_go_time("\x01\xff\xff\xff\xff\xfe\xe5\xdf\x00\x00\x00\x00\x00\xff\xff"s) ==
        "0001-01-01T00:00:01Z");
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
