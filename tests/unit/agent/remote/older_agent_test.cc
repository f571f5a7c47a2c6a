// Responses of agents that lack paging or key history.

#include <catch2/catch.hpp>

#include "lib/agent/remote/answers.h"

namespace discovery::remote {
namespace {

TEST_CASE("a page is cut from a whole listing") {
  const auto names = decode_answer(model::ListKeys{"", "", {"a", 2}}, 200, R"(["a", "b", "c", "d"])");
  REQUIRE(names.ok());
  CHECK(std::get<model::Names>(*names) == model::Names{"b", "c"});
  const auto entries = decode_answer(model::ListKeysWithValues{"", {"a", 1}}, 200,
                                     R"([{"Key": "a"}, {"Key": "b"}, {"Key": "c"}])");
  REQUIRE(entries.ok());
  REQUIRE(std::get<model::KvEntries>(*entries).size() == 1);
  CHECK(std::get<model::KvEntries>(*entries).front()->key() == "b");
}

TEST_CASE("an unknown endpoint is reported as an unsupported call") {
  http1::ClientResponse response;
  response.status = 404;
  response.body = "Invalid URL path: not a recognized HTTP API endpoint\n";
  CHECK(failure_of(response, true).code() == Code::kInvalidArgument);
}

}  // namespace
}  // namespace discovery::remote
