#include "lib/model/config/cel_syntax.h"

#include <string>

#include <catch2/catch.hpp>

#include "lib/model/config/envoy_format.h"

namespace discovery::model {
namespace {

// The verdicts are those of Envoy 1.40.
TEST_CASE("CEL expressions that Envoy compiles keep their meaning", "[model]") {
  const std::string text =
      GENERATE("request.headers['x-a']", "a?(b):c", "has(a.b) && !a.b.startsWith(\"\\x41\")",
               "1.5e3 + 0x1Fu % -2", "1 in [1,] || {'a': r'\\q'}.size() > 0", "re.extract(a, 'b', 'c')",
               "timestamp(a).getHours('UTC')", "a.matches('^/v[0-9]+')", "a.if");
  CAPTURE(text);
  CHECK(to_envoy_format("%CEL(" + text + "):9%").text == "%CEL(" + text + "):9%");
}

TEST_CASE("other CEL expressions are sent as text", "[model]") {
  const std::string text =
      GENERATE(as<std::string>(), " ", "a +", "nosuch(1)", "size(a,b)", "size(a,)", "has(a)", "string(1)",
               "a.all(x,x)", "A{b:1}", "a.matches('(')", "a.matches('a{60}b{60}')", "9223372036854775808",
               "1.", "if", "a.in", "'\\q'", "'\\ud800'", "'a", "!-a", "a ? b ? 1:2:3",
               std::string(400, '(') + "1" + std::string(400, ')'));
  CAPTURE(text);
  CHECK_FALSE(is_envoy_cel(text));
  CHECK(to_envoy_format("%CEL(" + text + ")%").unknown.size() == 1);
}

}  // namespace
}  // namespace discovery::model
