#include <utility>

#include <catch2/catch.hpp>

#include "lib/foundation/base/go_time.h"

namespace discovery::base {
namespace {

using namespace std::chrono_literals;

TEST_CASE("moments are written as RFC 3339 says, and read back", "[base]") {
  for (const auto& [moment, text] :
       {std::pair{std::chrono::nanoseconds(0s), "1970-01-01T00:00:00Z"},
        {std::chrono::nanoseconds(1'797'534'457s + 250ms), "2026-12-17T19:07:37.25Z"},
        {-std::chrono::nanoseconds(1ns), "1969-12-31T23:59:59.999999999Z"}}) {
    CHECK(format_timestamp(moment) == text);
    CHECK(parse_timestamp(text) == moment);
  }
  for (const char* text : {"", "yesterday", "0001-01-01T00:00:00Z"}) CHECK_FALSE(parse_timestamp(text));
}

TEST_CASE("a moment may be of any time zone, and far away", "[base]") {
  const auto moment = parse_timestamp("2026-12-17T19:07:37.25Z");
  for (const char* text :
       {"2026-12-17T19:07:37.25+00:00", "2026-12-18T00:37:37.25+05:30", "2026-12-17T11:07:37.250-08:00"})
    CHECK(parse_timestamp(text) == moment);
  CHECK(parse_timestamp("1970-01-01T02:00:01+02:00") == 1s);
  for (const char* text : {"2026-12-17T19:07:37", "2026-12-17T19:07:37+0200", "2026-12-17T19:07:37.123456"})
    CHECK_FALSE(parse_timestamp(text));
  CHECK(parse_timestamp("9999-12-31T23:59:59Z") > moment);
}

}  // namespace
}  // namespace discovery::base
