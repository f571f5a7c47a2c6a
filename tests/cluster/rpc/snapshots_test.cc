#include "lib/cluster/rpc/snapshots.h"

#include <catch2/catch.hpp>

#include "tests/cluster/rpc/calls.h"
#include "tests/cluster/rpc/captures.h"

namespace discovery::rpc {
namespace {

TEST_CASE("A state goes to another machine and comes back", "[rpc][snapshots]") {
  Calls calls;
  const ServerConnection::Dial dial = [&](const std::string&, ServerConnection::Opened done) {
    calls.other.connect({"10.0.0.1", 8300}, 1s, std::move(done));
  };
  REQUIRE(calls.world.put("kept", std::string(300'000, 'x')).ok());
  const Result<model::SavedState> saved = calls.wait(fetch_snapshot(calls.other, dial, "", {}));
  REQUIRE(saved.ok());
  REQUIRE(calls.world.put("lost").ok());
  REQUIRE(calls.wait(send_snapshot(calls.other, dial, "", {saved->archive}, {})).ok());
  CHECK(std::get<model::KvEntries>(calls.ask(model::GetKey{"kept"})->value()).size() == 1);
  CHECK(std::get<model::KvEntries>(calls.ask(model::GetKey{"lost"})->value()).empty());

  CHECK_FALSE(calls.wait(send_snapshot(calls.other, dial, "", {"no archive"}, {})).ok());
  Call elsewhere;
  elsewhere.datacenter = "nope";
  CHECK(calls.wait(fetch_snapshot(calls.other, dial, "", elsewhere)).status().message() ==
        "No path to datacenter");
}

}  // namespace
}  // namespace discovery::rpc
