#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/frontend/http/fakes.h"

namespace discovery::http::testing {
namespace {

using Lines = std::vector<std::string>;

TEST_CASE("a write that fails is an error in the log, without the token", "[http][log]") {
  World world;
  world.env.kept_log.least = Level::kError;
  CHECK(world.ask("/v1/kv/a%20b?cas=x&token=secret", {.method = "PUT"})->status() == 500);
  REQUIRE(world.env.kept_log.lines.size() == 1);
  const std::string& line = world.env.kept_log.lines[0];
  CHECK(
      line.starts_with("agent.http: Request error: method=PUT url=/v1/kv/a%20b?cas=x&token=<hidden> from="));
  CHECK(line.find(" error=\"") != std::string::npos);
  CHECK(line.find("secret") == std::string::npos);
}

TEST_CASE("who debugs sees the end of every request", "[http][log]") {
  World world;
  world.env.kept_log.least = Level::kDebug;
  CHECK(world.ask("/v1/bogus/")->status() == 404);
  CHECK(world.env.kept_log.lines ==
        Lines{"agent.http: Request finished: method=GET url=/v1/bogus/ from=:0 latency=0s"});
}

TEST_CASE("reads that fail are nothing to an agent that is not debugged", "[http][log]") {
  World world;
  world.env.kept_log.least = Level::kInfo;
  CHECK(world.ask("/v1/kv/a?index=x")->status() == 400);
  CHECK(world.env.kept_log.lines.empty());
}

}  // namespace
}  // namespace discovery::http::testing
