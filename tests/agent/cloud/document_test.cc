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
  CHECK(read_yaml("a: &x 1\nb: *x").status().message() == "line 2: YAML aliases are not supported");
  CHECK_THAT(read_yaml("a:\n\tb: 1").status().message(),
             Catch::StartsWith("line 2: invalid YAML") && Catch::Contains("tabs"));
  CHECK(read_yaml("a: 1\na: 2").status().message() == "line 2: duplicate key");
}

}  // namespace
}  // namespace discovery::cloud
