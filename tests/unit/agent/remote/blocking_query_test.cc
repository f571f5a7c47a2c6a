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

TEST_CASE("a watch leaves an unreachable agent while another one answers the pulses") {
  const bool shares_name = GENERATE(false, true);
  const bool is_busy = GENERATE(false, true);
  CAPTURE(shares_name, is_busy);
  OddWorld it;
  env::SimEnv& twin = it.world.add_env(shares_name ? "server" : "twin");
  const auto listener = std::move(*twin.listen({twin.address(), 8500}, {}));
  it.serve(*listener);
  Options options;
  options.urls = {"http://server:8500"};
  if (!shares_name) options.urls.emplace_back("http://twin:8500");
  options.use_stream = false;
  it.backend = testing::connect(it.client, options);

  Index index = 7;
  it.gives_signs_of_life = false;
  it.answer = [&](const std::string& head) {
    if (head.contains("index=" + std::to_string(index))) return Script{};
    // No idle connection to the first agent remains, on which a request would fail.
    return Script{http(200, kPresentKey, at_index(index) + "Connection: close\r\n"), true};
  };
  Seen open;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, open);
  it.world.run_for(1s);
  REQUIRE(it.count("index=7") == 1);

  it.world.block(it.client, it.server);
  index = 8;
  for (const Duration end = it.client.clock().monotonic() + 18s; it.client.clock().monotonic() < end;) {
    if (is_busy) REQUIRE(it.get("other").ok());
    it.world.run_for(1s);
  }
  CHECK((open.meta().index == 8 && open.meta().live));

  it.world.unblock(it.client, it.server);
  it.world.run_for(2min);
  CHECK(it.count("index=8") == 1);  // it does not move back
}

}  // namespace
}  // namespace discovery::remote
