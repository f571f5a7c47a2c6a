// What strangers get who reach the servers' port.

#include "lib/node/cluster/guarded_calls.h"

#include <optional>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/rpc/calls.h"

namespace discovery::node {
namespace {

constexpr const char* kRoot = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a11";

TEST_CASE("guarded calls: nobody has a server change or tell anything without the right", "[node][acl]") {
  env::Simulation simulation{7};
  env::SimEnv& machine = simulation.add_env("one");
  server::ServerOptions options;
  options.node.name = "one";
  options.datacenter = "dc1";
  options.acl = {.enabled = true, .default_allow = false, .initial_management = kRoot};
  server::Server server(machine, std::move(options), std::make_unique<server::MemoryLog>("10.0.0.1:8300"));
  REQUIRE(server.start().ok());
  simulation.run_for(std::chrono::seconds(2));
  rpc::Facts facts(server);
  GuardedCalls guarded(facts, server);

  const auto code = [&](auto operation) {
    std::optional<Code> result;
    operation.then([&](const auto& given) { result = given.status().code(); });
    simulation.run_until([&] { return result.has_value(); }, std::chrono::seconds(5));
    REQUIRE(result.has_value());
    return *result;
  };
  using Verb = model::KeyOrder::Verb;
  const auto ask_for_all = [&](const std::string& token, Code expected) {
    Call call;
    call.token = token;
    INFO(token);
    CHECK(code(guarded.cluster(call, Consistency::kStale)) == expected);
    CHECK(code(guarded.remove_server("x", "", call)) == expected);
    CHECK(code(guarded.transfer_leadership("x", call)) == expected);
    CHECK(code(guarded.fire_event("deploy", "", call)) == expected);
    CHECK(code(guarded.change_keys({Verb::kList, "", 0, false}, call)) == expected);
    CHECK(code(guarded.change_keys({Verb::kRemove, "k", 0, false}, call)) == expected);
    CHECK(code(guarded.save_state(call, false)) == expected);
  };
  ask_for_all("", Code::kPermissionDenied);
  ask_for_all("0d4c4bd0-7d36-4f0e-8a4e-9b1a2f6f2e55", Code::kUnauthenticated);
  CHECK(code(guarded.restore_state({""}, {})) == Code::kPermissionDenied);
  CHECK(facts.removed.empty());
  CHECK(facts.successor.empty());
  CHECK(facts.fired.empty());
  ask_for_all(kRoot, Code::kOk);
  CHECK(facts.removed == "x");
}

}  // namespace
}  // namespace discovery::node
