// The result of a write whose backend sees the caller's stop request first.

#include <optional>
#include <stop_token>
#include <utility>

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/fleet_host.h"

namespace discovery::api {
namespace {

TEST_CASE("A started write has an unknown outcome if the backend reports its cancellation first",
          "[api][stop]") {
  node::Fleet fleet(1, 1);
  const FleetHost host(fleet, fleet.await_leader());
  std::stop_source caller;
  std::optional<std::stop_callback<UniqueFunction<void()>>> backend;
  const auto result = node::Fleet::begin(host.core().ask<Unit>(
      {.stop = caller.get_token()}, CallKind::kWrite, [&](const AgentCore::Parts&, Completion<Unit> done) {
        backend.emplace(caller.get_token(), [done = std::move(done)]() mutable {
          done(Status(Code::kCancelled, "the call was cancelled"));
        });
      }));
  REQUIRE(fleet.eventually([&] { return backend.has_value(); }));
  caller.request_stop();
  REQUIRE(fleet.eventually([&] { return result->has_value(); }));
  CHECK(result->value().status().code() == Code::kUnknownOutcome);
}

}  // namespace
}  // namespace discovery::api
