#include "lib/foundation/base/line_diff.h"

#include <algorithm>

#include <catch2/catch.hpp>

namespace discovery::base {
namespace {

TEST_CASE("a diff has a hunk for each group of changes", "[line_diff]") {
  CHECK(line_diff("a\n", "a\n").empty());
  CHECK(line_diff("", "a") == "@@ -0,0 +1,1 @@\n+a\n\\ No newline at end of value\n");
  CHECK(line_diff("a\n1\n2\n3\n4\n5\n6\n7\nb\n", "A\n1\n2\n3\n4\n5\n6\n7\n") ==
        "@@ -1,4 +1,4 @@\n-a\n+A\n 1\n 2\n 3\n@@ -6,4 +6,3 @@\n 5\n 6\n 7\n-b\n");
  CHECK(line_diff("a", std::string(1, '\0')) == "Binary values differ\n");
}

TEST_CASE("a diff with too many changes replaces the whole range", "[line_diff]") {
  std::string before, after;
  for (int i = 0; i < 1000; ++i) {
    before += "same\nold\n";
    after += "same\nnew\n";
  }
  const std::string diff = line_diff(before, after);
  CHECK(diff.starts_with("@@ -1,2000 +1,2000 @@\n same\n-old\n-same\n"));
  CHECK(std::count(diff.begin(), diff.end(), '+') == 2000);
}

}  // namespace
}  // namespace discovery::base
