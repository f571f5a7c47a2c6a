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

TEST_CASE("calls beyond the limit in flight wait, and can end unsent", "[call][budget]") {
  std::size_t succeeded = 0;
  node::Fleet fleet(1);
  const auto host = host_in(fleet, "client");
  fleet.world.run_for(20s);
  fleet.world.set_link({.min_delay = 20ms, .max_delay = 20ms, .window_bytes = 1U << 20});
  constexpr std::size_t kCalls = 8 * CallGate::kMaxInFlight;
  for (std::size_t i = 0; i < kCalls; ++i)
    host->kv().put("k", "v").then([&](const Result<Index>& result) { succeeded += result.ok() ? 1 : 0; });
  const Result<Index> late = result_of(fleet, host->kv().put(Put{.key = "late"}, {.timeout = 1ms}));
  CHECK(late.status().code() == Code::kDeadlineExceeded);
  CHECK(code_of(fleet, host->open_session()) == "ok");
  CHECK(code_of(fleet, host->kv().get("k")) == "ok");
  CHECK(succeeded < kCalls);
  fleet.world.run_for(1s);
  CHECK(succeeded == kCalls);
  CHECK_FALSE(value_of(fleet, host->kv().get("late")).value->has_value());
}

TEST_CASE("max_concurrent_calls limits a remote program's calls in flight", "[call][budget]") {
  std::size_t succeeded = 0;
  node::Fleet fleet(1);
  const std::size_t limit = GENERATE(0U, 2U);
  const auto host = std::make_unique<FleetHost>(
      fleet.world.add_env("host"),
      AgentOptions{.mode = Mode::kRemote, .remote_urls = {"http://s1:8500"}, .max_concurrent_calls = limit});
  fleet.world.run_for(20s);
  fleet.world.set_link({.min_delay = 20ms, .max_delay = 20ms});
  for (int i = 0; i < 100; ++i)
    host->kv().put("k", "v").then([&](const Result<Index>& result) { succeeded += result.ok() ? 1 : 0; });
  fleet.world.run_for(1s);
  CHECK((limit == 0 ? succeeded == 100 : succeeded <= limit * (1s / 40ms)));
  fleet.world.run_for(20s);
  CHECK(succeeded == 100);
}

TEST_CASE("timeouts and a stop do not send all waiting writes", "[call][budget]") {
  std::map<Code, std::size_t> results;
  node::Fleet fleet(1);
  auto host = host_in(fleet, "client");
  fleet.world.run_for(20s);
  fleet.world.set_link({.min_delay = 400ms, .max_delay = 400ms});
  const auto put_many = [&](Duration timeout) {
    for (int batch = 0; batch < 10; ++batch) {
      for (std::size_t i = 0; i < CallGate::kMaxInFlight; ++i) {
        host->kv().put(Put{.key = "k"}, {.timeout = timeout}).then([&](const Result<Index>& result) {
          ++results[result.status().code()];
        });
      }
      fleet.world.run_for(5ms);
    }
  };
  put_many(500ms);
  fleet.world.run_for(2s);
  CHECK(results[Code::kUnknownOutcome] == CallGate::kMaxInFlight);
  put_many({});
  host.reset();
  CHECK(results[Code::kCancelled] == 2 * CallGate::kMaxInFlight);
}

TEST_CASE("in an outage, waiting writes stay unsent and lookups use their saved view", "[call][budget]") {
  std::map<Code, std::size_t> results;
  node::Fleet fleet(1);
  const auto host = host_in(fleet, "client");
  fleet.world.run_for(20s);
  value_of(fleet, host->registry().find("web"));
  for (std::size_t server = 0; server < 3; ++server) fleet.crash(server);
  fleet.world.run_for(2min);
  for (std::size_t i = 0; i < CallGate::kMaxInFlight + 10; ++i) {
    host->kv().get("k").then([](const auto&) {});
    host->kv().put(Put{.key = "k"}, {.timeout = 10s}).then([&](const Result<Index>& result) {
      ++results[result.status().code()];
    });
  }
  const Duration began = fleet.world.now();
  CHECK(code_of(fleet, host->registry().find("web")) == "ok");
  CHECK(fleet.world.now() - began < 2s);
  fleet.world.run_for(20s);
  CHECK(results[Code::kUnknownOutcome] == 0);
  CHECK(results[Code::kUnavailable] + results[Code::kDeadlineExceeded] == CallGate::kMaxInFlight + 10);
}

}  // namespace
}  // namespace discovery::api
