#include "lib/agent/cloud/document.h"

#include <catch2/catch.hpp>

namespace discovery::cloud {
namespace {

TEST_CASE("JSON, XML and YAML give the same tree", "[cloud]") {
  for (const Result<Node>& root :
       {read_json(R"({"a":[{"k":1},{"k":2,"v":"x&y"}],"n":null})"),
        read_xml("<r><a><i><k>1</k></i><i><k> 2\n</k><v>x&amp;<![CDATA[y]]></v></i></a><n/></r>"),
        read_yaml("a:\n- k: 1\n- {k: '2', v: x&y} # note\nn: null\n")}) {
    REQUIRE(root.ok());
    CHECK((*root)["a"].where("k", "2")["v"].text == "x&y");
    CHECK(root->has("n"));
    CHECK((*root)["n"].empty());
    CHECK((*root)["absent"]["deeper"].empty());
  }
}

TEST_CASE("documents are bounded", "[cloud]") {
  const std::string deep = std::string(kMaxDocumentDepth + 1, '[') + std::string(kMaxDocumentDepth + 1, ']');
  CHECK_THAT(read_json(deep).status().message(), Catch::Contains("too deeply"));
  CHECK_THAT(read_yaml(deep).status().message(), Catch::Contains("too deeply"));
  std::string wide = "<r>";
  for (std::size_t i = 0; i < kMaxDocumentNodes; ++i) wide += "<a/>";
  CHECK_THAT(read_xml(wide + "</r>").status().message(), Catch::Contains("too many values"));
  CHECK(read_xml("<!DOCTYPE r [<!ENTITY e 'x'>]><r>&e;</r>").status().message() ==
        "a DOCTYPE is not allowed");
  CHECK_THAT(read_yaml("a:\n\tb: 1").status().message(),
             Catch::StartsWith("line 2: invalid YAML") && Catch::Contains("tabs"));
  CHECK(read_yaml("a: 1\na: 2").status().message() == "line 2: duplicate key");
}

TEST_CASE("YAML aliases and merge keys are expanded", "[cloud]") {
  const Result<Node> root = read_yaml(
      "a: &x 1\nb: *x\nm: &m {p: 1, q: 2, r: [&k key]}\nn: &n {p: 3, s: ~}\n"
      "one: {q: own, <<: *m}\ntwo: {<<: [*n, *m], *k : v}\nc: &x 2\nd: *x\ntext: {'<<': kept}\n");
  REQUIRE(root.ok());
  CHECK((*root)["b"].text == "1");
  CHECK((*root)["d"].text == "2");
  CHECK((*root)["one"]["q"].text == "own");
  CHECK((*root)["one"]["r"].children.at(0).text == "key");
  CHECK((*root)["one"].children.size() == 3);
  CHECK((*root)["two"]["p"].text == "3");
  CHECK((*root)["two"]["q"].text == "2");
  CHECK((*root)["two"]["key"].text == "v");
  CHECK((*root)["text"]["<<"].text == "kept");
}

TEST_CASE("JSON with surrogate pairs is read as YAML", "[cloud]") {
  const Result<Node> root = read_yaml(R"({"a": ["\ud83d\udd2c"]})");
  REQUIRE(root.ok());
  CHECK((*root)["a"].style == Node::Style::kList);
  CHECK((*root)["a"].children.at(0).text == "\U0001F52C");
}

TEST_CASE("YAML aliases cannot expand without bounds", "[cloud]") {
  const auto error = [](const std::string& text) { return read_yaml(text).status().message(); };
  CHECK_THAT(error("a: 1\nb: *x"), Catch::StartsWith("line 2: an alias must follow"));
  CHECK_THAT(error("a: &x 1\nb: &x [*x]"), Catch::StartsWith("line 2: an alias must follow"));
  CHECK_THAT(error("a: &x 1\nb: {<<: *x}"), Catch::Contains("must be a mapping"));
  CHECK_THAT(error("a: &x [1]\n*x : 2"), Catch::Contains("a key must be a scalar"));

  const auto levels = [](int count, const std::string& first, int fanout) {
    std::string text = "- &a0 " + first + "\n";
    for (int level = 1; level < count; ++level) {
      text += "- &a" + std::to_string(level) + " [";
      for (int copy = 0; copy < fanout; ++copy) text += "*a" + std::to_string(level - 1) + ", ";
      text += "]\n";
    }
    return text;
  };
  CHECK(error(levels(4, "x", 10)).empty());
  CHECK_THAT(error(levels(12, "x", 10)), Catch::Contains("aliases expanded"));
  CHECK_THAT(error(levels(2, std::string(kMaxAliasBytes / 16, 'x'), 20)),
             Catch::Contains("aliases expanded"));
  CHECK_THAT(error(levels(kMaxDocumentDepth + 1, "x", 1)), Catch::Contains("aliases expanded"));
}

}  // namespace
}  // namespace discovery::cloud
