#include <string>

#include <catch2/catch.hpp>

#include "lib/frontend/http/live/table.h"

namespace discovery::http::live {
namespace {

/// Looks at rows "a" to a letter, each with the same stamp, and notes what is written.
std::string look(Table& table, const std::string& keys, std::uint64_t stamp) {
  table.begin();
  for (const char key : keys) {
    if (std::string* json = table.row(std::string(1, key), stamp)) *json = std::to_string(stamp);
  }
  return table.end();
}

}  // namespace

TEST_CASE("a table tells what has changed between two looks, and nothing else") {
  Table table;
  CHECK(look(table, "ab", 1) == R"("rows":{"a":1,"b":1},"left_out":0)");
  CHECK(look(table, "ab", 1).empty());
  CHECK(look(table, "abc", 1) == R"("rows":{"c":1},"left_out":0)");
  CHECK(look(table, "bc", 1) == R"("rows":{},"gone":["a"],"left_out":0)");
  CHECK(look(table, "b", 2) == R"("rows":{"b":2},"gone":["c"],"left_out":0)");
  CHECK(table.whole() == R"("whole":true,"rows":{"b":2},"left_out":0)");
  table.clear();
  CHECK(table.size() == 0);
  CHECK(look(table, "b", 2) == R"("rows":{"b":2},"left_out":0)");
}

TEST_CASE("keys are written as JSON, and one that comes twice counts once") {
  Table table;
  table.begin();
  *table.row("a\"<b", 1) = "1";
  CHECK(table.row("a\"<b", 2) == nullptr);
  CHECK(table.end() == "\"rows\":{\"a\\\"\\u003cb\":1},\"left_out\":0");
}

TEST_CASE("what is too much is left out, and counted") {
  Table table;
  table.begin();
  for (std::size_t i = 0; i < Table::kMaxRows + 3; ++i) {
    if (std::string* json = table.row(std::to_string(i), 1)) *json = "1";
  }
  CHECK(table.end().ends_with(",\"left_out\":3"));
  CHECK(table.size() == Table::kMaxRows);
}

}  // namespace discovery::http::live
