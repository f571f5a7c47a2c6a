#include "lib/foundation/hcl/interpolation.h"

#include <array>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

namespace discovery::hcl {
namespace {

/// What a text becomes, or what is wrong with it.
std::string filled(std::string_view text) {
  const std::array<std::pair<std::string_view, std::string_view>, 2> variables{
      {{"name.full", "geo-web"}, {"name.suffix", "web"}}};
  const std::vector<std::string> matches{"geo-web", "web", "2"};
  const Result<Interpolation> parsed = Interpolation::parse(text);
  if (!parsed.ok()) return std::string(parsed.status().message());
  const Result<std::string> value = parsed->evaluate({variables, matches});
  return value.ok() ? *value : std::string(value.status().message());
}

TEST_CASE("expressions in a text become their values", "[hcl]") {
  CHECK(filled("") == "");
  CHECK(filled("plain $ { } \" text") == "plain $ { } \" text");
  CHECK(filled("${name.suffix}-${ name.full }!") == "web-geo-web!");
  CHECK(filled("$${name.suffix}") == "${name.suffix}");
  CHECK(filled("${match(1)}${match(7)}${match(-1)}") == "web");
  CHECK(filled("${match(match(2))}") == "2");
  CHECK(filled(R"(${"a${name.suffix}\"\n\\"}")") == "aweb\"\n\\\"");
  CHECK(filled("${1 + 2 * 3 - -4}") == "11");
  CHECK(filled("${(1 + 2) * 3 % 5}") == "4");
  CHECK(filled("${10 / 4} ${10 / 4.0}") == "2 2.5");
  CHECK(filled("${match(2) + 1}") == "3");
  CHECK(filled("${name.suffix == \"web\" ? \"yes\" : \"no\"}") == "yes");
  CHECK(filled("${1 < 2 && !(2 >= 3) || false}") == "true");
}

TEST_CASE("what is wrong with an expression is said in Consul's words", "[hcl]") {
  CHECK(filled("${nope.x}") == "1:3: unknown variable accessed: nope.x");
  CHECK(filled("a\n${nope(1)}") == "2:3: unknown function called: nope");
  CHECK(filled("${match()}") == "1:3: match: expected 1 arguments, got 0");
  CHECK(filled("${match(true)}") ==
        "at column 3, line 1: match: argument 1 should be type int, got type bool");
  CHECK(filled("${match(name.suffix)}") ==
        "__builtin_StringToInt: strconv.ParseInt: parsing \"web\": invalid syntax");
  for (const std::string real : {"0.0 / 0", "1.0 / 0", "-1.0 / 0"})
    CHECK(filled("${true ? 0 : " + real + "} ${false ? 0 : " + real + "}") == "0 -9223372036854775808");
  CHECK(filled("${1 / 0}") == "__builtin_IntMath: divide by zero");
  CHECK(filled("${name.full") == "parse error at 1:12: expected \"}\" but found end of string");
  CHECK(filled("${}") == "parse error at 1:3: expected expression but found \"}\"");
  CHECK(filled("${a ~ b}") == "parse error at 1:5: expected \"}\" but found invalid sequence \"~\"");
}

TEST_CASE("expressions nest so deep and no deeper", "[hcl]") {
  const auto nested = [](int depth) {
    return "${" + std::string(static_cast<std::size_t>(depth), '(') + "1" +
           std::string(static_cast<std::size_t>(depth), ')') + "}";
  };
  CHECK(filled(nested(30)) == "1");
  CHECK(filled(nested(100'000)).find("too deep") != std::string::npos);
  std::string chain = "${1";
  for (int i = 0; i < 100'000; ++i) chain += "+1";
  CHECK(filled(chain + "}").find("too deep") != std::string::npos);
  CHECK(filled("${" + std::string(100'000, '-') + "1}").find("too deep") != std::string::npos);
  std::string quotes;
  for (int i = 0; i < 100'000; ++i) quotes += "${\"";
  CHECK(filled(quotes).find("too deep") != std::string::npos);
}

}  // namespace
}  // namespace discovery::hcl
