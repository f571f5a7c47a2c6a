// Snapshots and leadership transfers use a connection of their own, and must fail over like any other call.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/rpc/server_methods.h"
#include "lib/model/errors.h"
#include "tests/cluster/rpc/calls.h"

namespace discovery::rpc {
namespace {

constexpr const char* kGood = "10.0.0.1:8300";
constexpr const char* kOther = "10.0.0.1:8301";

/// The backend of a server that knows no leader.
struct Leaderless final : model::Backend {
  Async<model::Outcome> apply(model::Command, Call) override { return model::no_leader(); }
  Async<model::Answer> query(model::Query, model::Read) override {
    return model::Answer{{}, std::make_shared<const model::SharedAnswer>(model::Names{""})};
  }
  Async<model::SessionPtr> renew_session(std::string, Call) override { return model::no_leader(); }
  std::unique_ptr<model::WatchHandle> watch(model::Query, model::Read, model::Sink&) override {
    return nullptr;
  }
};

/// A good server, and another one that is down until a test starts it.
struct TwoServers : Calls {
  Leaderless leaderless;
  Service other_service{world.machine, leaderless, facts, {}};
  std::vector<std::unique_ptr<env::Stream>> unanswered;
  Port other_port{world.machine, {}};
  RemoteCalls remote{other, *client};
  std::unique_ptr<env::Timer> timer = other.make_timer();

  TwoServers() : Calls({.datacenter = "dc1"}) {}

  void start_without_leader() {
    other_port.serve(Protocol::kManyCalls,
                     [this](auto stream) { other_service.accept_multiplexed(std::move(stream)); });
    REQUIRE(other_port.listen({"10.0.0.1", 8301}).ok());
  }

  void start_paused() {
    for (const Protocol protocol : {Protocol::kManyCalls, Protocol::kSnapshot, Protocol::kGrpc})
      other_port.serve(protocol, [this](auto stream) { unanswered.push_back(std::move(stream)); });
    REQUIRE(other_port.listen({"10.0.0.1", 8301}).ok());
  }

  /// As gossip would.
  void list_good_server_later() {
    timer->start(2s, [this] { client->set_servers({kGood}); });
  }

  Status run(const std::string& operation) {
    if (operation == "save") return wait(remote.save_state({}, /*stale=*/false)).status();
    if (operation == "transfer") return wait(remote.transfer_leadership("two", {})).status();
    const Result<model::SavedState> saved = wait(world.server->save_state({}));
    REQUIRE(saved.ok());
    return wait(remote.restore_state({saved->archive}, {})).status();
  }
};

TEST_CASE("Snapshots and leadership transfers find a working server", "[rpc][servers]") {
  const std::string operation = GENERATE("save", "restore", "transfer");
  INFO(operation);
  TwoServers servers;
  servers.client->set_servers({kOther, kGood});
  SECTION("the first one is down") {}
  SECTION("the first one knows no leader") { servers.start_without_leader(); }
  SECTION("the first one is paused") {
    servers.start_paused();
    servers.list_good_server_later();
  }
  SECTION("none is known yet") {
    servers.client->set_servers({});
    servers.list_good_server_later();
  }
  CHECK(servers.run(operation).to_string() == Status().to_string());
}

TEST_CASE("Snapshots and leadership transfers say why no server works", "[rpc][servers]") {
  const std::string operation = GENERATE("save", "restore", "transfer");
  INFO(operation);
  TwoServers servers;
  servers.client->set_servers({kOther});
  std::string cause = "connection refused";
  SECTION("it is down") {}
  SECTION("it knows no leader") {
    servers.start_without_leader();
    cause = "No cluster leader";
  }
  SECTION("none is known") {
    servers.client->set_servers({});
    cause = "No known Consul servers";
  }
  const Status failure = servers.run(operation);
  CHECK(failure.code() == Code::kUnavailable);  // not kUnknownOutcome: nothing was sent
  CHECK_THAT(failure.message(), Catch::EndsWith(cause));
}

TEST_CASE("A stale snapshot and one of another datacenter need no local leader", "[rpc][servers]") {
  TwoServers servers;
  servers.other_port.serve(Protocol::kSnapshot,
                           [&](auto stream) { servers.snapshots.accept(std::move(stream)); });
  servers.start_without_leader();
  servers.client->set_servers({kOther});
  CHECK(servers.wait(servers.remote.save_state({}, /*stale=*/true)).ok());
  Call elsewhere;
  elsewhere.datacenter = "dc2";
  CHECK(servers.wait(servers.remote.save_state(elsewhere, /*stale=*/false)).status().message() ==
        "No path to datacenter");
}

}  // namespace
}  // namespace discovery::rpc
