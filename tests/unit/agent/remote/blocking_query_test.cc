// When a blocking query stays open, and when it is replaced.

#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/agent/remote/odd_world.h"

namespace discovery::remote {
namespace {

using testing::Seen;
using namespace std::chrono_literals;

constexpr const char* kPresentKey = R"([{"Key":"k","Value":"dg==","CreateIndex":3,"ModifyIndex":7}])";

bool is_blocking(const std::string& head) { return head.contains("index="); }

TEST_CASE("further watches leave the blocking query open, because Consul counts aborted ones") {
  // For a missing key, Consul's index rises with unrelated writes, which end no blocking query.
  const Index step = GENERATE(0U, 1U);
  OddWorld it;
  Index index = 7;
  const std::string begun = "HTTP/1.1 200 X\r\n";
  it.answer = [&](const std::string& head) {
    return Script{is_blocking(head) ? begun : http(404, "", at_index(index))};
  };
  Seen open;
  const auto first = it.backend->watch(model::GetKey{"k"}, {}, open);
  for (int turn = 0; turn < 20; ++turn) {
    it.world.run_for(100ms);
    index += step;
    Seen added;
    const auto second = it.backend->watch(model::GetKey{"k"}, {}, added);
    REQUIRE(it.world.run_until([&] { return !added.answers.empty(); }, 100ms));
  }
  CHECK(it.count("index=") == 1);

  const auto finish = [&](Index at) {
    it.continue_response(begun, http(200, kPresentKey, at_index(at)).substr(begun.size()));
    it.world.run_for(100ms);
  };
  SECTION("it delivers the next change") {
    finish(index + 1);
    CHECK((open.meta().index == index + 1 && open.rows() == 1));
  }
  SECTION("a delayed answer does not replace a later read") {
    const std::size_t shown = open.answers.size();
    finish(index - 1);
    CHECK(open.answers.size() == shown);
    CHECK(it.count("index=") == 2);
  }
}

}  // namespace
}  // namespace discovery::remote
