#include <map>
#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/sdk/api/fleet_host.h"

namespace discovery::api {
namespace {

TEST_CASE("unfinished calls have a memory limit, which spares sessions", "[call][budget]") {
  std::map<std::string, std::size_t> results;
  node::Fleet fleet(1);
  const std::string mode = GENERATE("embedded", "client", "remote");
  const auto host = host_in(fleet, mode);
  fleet.world.run_for(20s);
  constexpr std::size_t kValueBytes = 256U << 10, kFitting = CallBudget::kLimit / kValueBytes;
  const std::string value(kValueBytes - CallBudget::kOverhead - 1, 'v');
  for (std::size_t i = 0; i < kFitting + 10; ++i) {
    host->kv().put(Put{.key = "k", .value = value}, {.timeout = 1us}).then([&](const Result<Index>& result) {
      ++results[std::string(result.status().message())];
    });
  }
  CHECK(results.empty());  // a callback that calls again must not recurse
  CHECK(code_of(fleet, host->open_session()) == "ok");
  fleet.world.run_for(1s);
  CHECK(results[std::string(CallBudget::refusal().message())] == (mode == "embedded" ? 0 : 10));
  CHECK(code_of(fleet, host->kv().put("k", "v")) == "ok");
}

}  // namespace
}  // namespace discovery::api
