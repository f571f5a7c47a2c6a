#include <catch2/catch.hpp>

#include "tests/unit/agent/remote/world.h"

namespace discovery::remote {
namespace {

TEST_CASE("many sessions share few connections, and end with them", "[remote][session]") {
  testing::RemoteWorld it;
  const auto live_sessions = [&] { return model::value_rows(it.query(model::ListSessions{})->value()); };
  constexpr std::size_t kSessions = 1100;  // more than one connection carries
  for (std::size_t i = 0; i < kSessions; ++i) REQUIRE(it.apply(model::SessionCommand()).ok());
  CHECK(it.ask("GET", "/v1/status/leader").status == 200);
  CHECK(live_sessions() == kSessions);

  // A creation that times out must not close the connection under the others.
  it.simulation.pause(it.machine, std::chrono::seconds(3));
  CHECK(it.apply(model::SessionCommand(), {.timeout = std::chrono::seconds(1)}).status().code() ==
        Code::kUnknownOutcome);
  it.simulation.run_for(std::chrono::seconds(5));
  CHECK(live_sessions() == kSessions + 1);

  it.backend = testing::connect(it.client, it.options());
  it.simulation.run_for(std::chrono::seconds(1));
  CHECK(live_sessions() == 0);
}

}  // namespace
}  // namespace discovery::remote
