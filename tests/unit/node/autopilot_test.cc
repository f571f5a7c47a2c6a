// Autopilot in whole agents: the minimum of voters, readiness, health and recorded feature levels.

#include <catch2/catch.hpp>

#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

/// A healthy cluster, with the leader first in `order`.
struct Piloted : Fleet {
  explicit Piloted(std::uint64_t seed, int servers = 3, Adjust all = {})
      : Fleet(seed, servers, std::move(all)) {
    REQUIRE(eventually([&] { return cluster_defect().empty(); }));
    world.run_for(5s);
    const std::size_t first = await_leader();
    for (std::size_t i = 0; i < size(); ++i) order.push_back((first + i) % size());
  }

  model::ClusterState view(std::size_t at) {
    return *wait_for(agent(at).control().cluster({}, Consistency::kStale));
  }
  std::size_t voters(std::size_t at) { return view(at).voters.size(); }
  /// The names of the servers that `at` reports as unhealthy, each followed by a space.
  std::string unhealthy(std::size_t at) {
    std::string names;
    for (const model::ClusterServer& server : view(at).servers)
      names += server.healthy ? "" : server.name + " ";
    return names;
  }
  /// The fewest voters that `at` sees during `span`.
  std::size_t fewest_voters(std::size_t at, Duration span) {
    std::size_t fewest = SIZE_MAX;
    eventually([&] { return (fewest = std::min(fewest, voters(at))) == 0; }, span);
    return fewest;
  }
  bool votes(std::size_t at, const std::string& id) { return std::ranges::count(view(at).voters, id) == 1; }
  /// Makes the next write to the Raft log fail, which preallocated space would delay.
  void fill_disk(std::size_t at, std::size_t writer) {
    machine(at).sim_files().set_faults({.capacity = 0});
    begin(backend(writer).apply(model::KvOperation{.key = "large", .value = std::string(300'000, 'x')}, {}));
  }

  std::vector<std::size_t> order;
};

TEST_CASE("a dead server keeps its vote while the cluster needs it for bootstrap_expect",
          "[node][autopilot]") {
  const int servers = GENERATE(3, 5);
  const bool reaped = GENERATE(false, true);
  Piloted fleet(1, servers, [&](agent::Config& config) {
    if (reaped) config.lan.reconnect_timeout = 20s;
  });
  const std::size_t survivor = fleet.order[1];
  fleet.crash(fleet.order[0]);
  CHECK(fleet.fewest_voters(survivor, 3min) == fleet.size());
  CHECK(fleet.unhealthy(survivor) == (reaped ? "" : fleet.machine(fleet.order[0]).name()) + " ");
}

TEST_CASE("bootstrap_expect holds after the only server that had it is forgotten", "[node][autopilot]") {
  Piloted fleet(2, 3, [](agent::Config& config) {
    if (config.node_name != "s1") config.bootstrap_expect = 0;
  });
  for (std::size_t at = 0; at < 3; ++at) fleet.crash(at);
  fleet.restart(1);
  fleet.restart(2);
  CHECK(fleet.fewest_voters(1, 3min) == 3);
}

TEST_CASE("a lower bootstrap_expect of the running servers overrides that of dead ones",
          "[node][autopilot]") {
  Piloted fleet(2, 5);
  for (std::size_t at = 0; at < 5; ++at) fleet.crash(at);
  for (std::size_t at = 0; at < 3; ++at) {
    fleet.config_of(at).bootstrap_expect = 3;
    fleet.restart(at);
  }
  CHECK(fleet.fewest_voters(0, 3min) == 3);
}

TEST_CASE("operators can go below bootstrap_expect", "[node][autopilot]") {
  const auto how = GENERATE(as<std::string>(), "leave", "force-leave", "force-leave -prune", "remove-peer");
  CAPTURE(how);
  Piloted fleet(3);
  const std::size_t gone = fleet.order[2];
  const std::string id = fleet.agent(gone).facts().node_id;
  if (how == "leave") REQUIRE(fleet.wait_for(fleet.agent(gone).control().leave({})).ok());
  fleet.crash(gone);
  fleet.world.run_for(GENERATE(1s, 30s));
  model::AgentControl& control = fleet.agent(fleet.order[1]).control();
  if (how.starts_with("force-leave"))
    REQUIRE(fleet.wait_for(control.force_leave(fleet.machine(gone).name(), how != "force-leave", false, {}))
                .ok());
  if (how == "remove-peer") REQUIRE(fleet.wait_for(control.remove_server(id, {}, {})).ok());
  CHECK(fleet.eventually([&] { return fleet.voters(fleet.order[0]) == 2; }, 30s));
}

TEST_CASE("a dead server is removed once its replacement votes", "[node][autopilot]") {
  Piloted fleet(4);
  const std::size_t leader = fleet.order[0];
  const std::string id = fleet.agent(fleet.order[1]).facts().node_id;
  fleet.crash(fleet.order[1]);
  fleet.world.run_for(30s);
  const std::size_t added = fleet.add("s4", [](agent::Config& config) { config.server = true; });
  CHECK(fleet.fewest_voters(leader, 1min) == 3);
  CHECK_FALSE(fleet.votes(leader, id));
  CHECK(fleet.votes(leader, fleet.agent(added).facts().node_id));
  CHECK(fleet.find(leader, "consul").size() == std::string_view("s1 s2 s4 ").size());
}

TEST_CASE("only a recently started leader promotes a server before the stabilization time",
          "[node][autopilot]") {
  const bool recently_started = GENERATE(false, true);
  Piloted fleet(4, 3, [](agent::Config& config) { config.autopilot.server_stabilization_time = 1min; });
  if (!recently_started) fleet.world.run_for(1min);
  REQUIRE(fleet.wait_for(fleet.agent(fleet.order[0]).control().transfer_leadership({}, {})).ok());
  fleet.add("s4", [](agent::Config& config) { config.server = true; });
  fleet.world.run_for(30s);
  CHECK(fleet.voters(fleet.order[0]) == (recently_started ? 4 : 3));
  fleet.world.run_for(1min);
  CHECK(fleet.voters(fleet.order[0]) == 4);
}

TEST_CASE("a server that was removed while down is ready only when it votes again", "[node][autopilot]") {
  Piloted fleet(GENERATE(1U, 2U, 3U), 5, [](agent::Config& config) { config.bootstrap_expect = 3; });
  const std::size_t leader = fleet.order[0];
  const std::size_t away = fleet.order[1];
  const std::string id = fleet.agent(away).facts().node_id;
  const bool restarts = GENERATE(false, true);
  restarts ? fleet.crash(away) : fleet.isolate(away);
  REQUIRE(fleet.eventually([&] { return !fleet.votes(leader, id); }));
  restarts ? fleet.restart(away) : fleet.isolate(away, false);
  REQUIRE(fleet.world.run_until([&] { return fleet.agent(away).readiness().ok(); }, 3min));
  CHECK(fleet.votes(leader, id));
}

TEST_CASE("all servers report a follower that cannot store one entry", "[node][autopilot]") {
  Piloted fleet(5, 3, [](agent::Config& config) { config.telemetry.prometheus_retention_time = 1min; });
  const std::size_t full = fleet.order[1];
  const auto gauge = [&] { return fleet.agent(full).parts().metrics->to_prometheus(); };
  fleet.fill_disk(full, fleet.order[0]);
  fleet.world.run_for(7s);
  for (std::size_t at = 0; at < 3; ++at) {
    CHECK(fleet.unhealthy(at) == fleet.machine(full).name() + " ");
    CHECK(fleet.view(at).failure_tolerance() == 0);
  }
  CHECK_THAT(gauge(), Catch::Contains("\nconsul_raft_disk_full 1"));
  fleet.machine(full).sim_files().set_faults({});
  CHECK(fleet.eventually([&] { return fleet.cluster_defect().empty(); }, 5s));
  CHECK_THAT(gauge(), Catch::Contains("\nconsul_raft_disk_full 0"));
}

TEST_CASE("a leader with a full disk is unhealthy", "[node][autopilot]") {
  Piloted fleet(6, GENERATE(1, 3));
  const std::size_t full = fleet.order[0];
  fleet.fill_disk(full, full);
  fleet.world.run_for(10s);
  for (std::size_t at = 0; at < fleet.size(); ++at)
    CHECK_THAT(fleet.unhealthy(at), Catch::Contains(fleet.machine(full).name()));
}

TEST_CASE("a server that gossips but takes no RPC is unhealthy", "[node][autopilot]") {
  Piloted fleet(7);
  const std::size_t broken = fleet.order[2];
  fleet.crash(broken);
  fleet.config_of(broken).limits.rpc_handshake_timeout = 1ns;
  fleet.restart(broken);
  fleet.world.run_for(10s);
  for (const std::size_t at : {fleet.order[0], fleet.order[1]}) {
    for (const model::ClusterServer& server : fleet.view(at).servers)
      REQUIRE(server.status == static_cast<int>(gossip::Member::Status::kAlive));
    CHECK(fleet.unhealthy(at) == fleet.machine(broken).name() + " ");
    CHECK(fleet.view(at).failure_tolerance() == 0);
  }
}

TEST_CASE("the feature level of a missing server outlasts restarts and restores", "[node][autopilot]") {
  Fleet source(9, 1);
  const std::string foreign = source.wait_for(source.agent(0).control().save_state({}, false))->archive;
  Piloted fleet(8);
  fleet.crash(2);
  REQUIRE(fleet.eventually([&] { return fleet.put(0, "a", "1").ok(); }));
  if (GENERATE(false, true)) {
    REQUIRE(fleet.wait_for(fleet.agent(0).control().restore_state({foreign}, {})).ok());
    fleet.world.run_for(3s);
  }
  for (std::size_t at = 0; at < 2; ++at) fleet.crash(at);
  for (std::size_t at = 0; at < 2; ++at) fleet.restart(at);
  fleet.world.run_for(5s);
  const model::ProtectionCommand protection{.policy = {.service = "web", .threshold = 0.5}};
  CHECK(fleet.wait_for(fleet.backend(0).apply(protection, {})).status().message().empty());
}

std::string archive_with_feature_level() {
  Fleet source(9, 1);
  const model::ProtectionCommand protection{.policy = {.service = "web", .threshold = 0.5}};
  REQUIRE(source.wait_for(source.backend(0).apply(protection, {})).ok());
  REQUIRE(source.put(0, "restored", "yes").ok());
  return source.wait_for(source.agent(0).control().save_state({}, false))->archive;
}

TEST_CASE("a restore into a new cluster waits for the servers' feature levels", "[node][autopilot]") {
  const std::string archive = archive_with_feature_level();
  Fleet fleet(GENERATE(1U, 2U, 3U));
  const std::size_t leader = fleet.await_leader();
  CHECK(
      fleet.wait_for(fleet.agent(leader).control().restore_state({archive}, {})).status().message().empty());
}

TEST_CASE("a restore that loses its leader while it waits blames no server's version", "[node][autopilot]") {
  const std::string archive = archive_with_feature_level();
  Fleet fleet(GENERATE(1U, 2U, 3U));
  const std::size_t leader = fleet.await_leader();
  const auto restored = Fleet::begin(fleet.agent(leader).control().restore_state({archive}, {}));
  fleet.isolate(leader);
  const bool reaches_successor = GENERATE(false, true);
  if (reaches_successor) {
    const auto successor_leads = [&] { return fleet.leader_of((leader + 1) % 3).value_or(leader) != leader; };
    REQUIRE(fleet.world.run_until(successor_leads, 1min));
    fleet.isolate(leader, false);
  }
  REQUIRE(fleet.world.run_until([&] { return restored->has_value(); }, 1min));
  CHECK((*restored)->status().code() != Code::kInvalidArgument);
  CHECK((*restored)->ok() == reaches_successor);
  fleet.world.run_for(3s);
  CHECK((fleet.tables((leader + 1) % 3).find("restored=yes") != std::string::npos) == reaches_successor);
}

TEST_CASE("an upgraded non-voter gets no vote while its snapshot may lack data", "[node][autopilot]") {
  Piloted fleet(1);
  const std::size_t leader = fleet.order[0];
  const auto apply = [&](const model::Command& command) {
    REQUIRE(fleet.wait_for(fleet.backend(leader).apply(command, {})).ok());
  };
  apply(model::ProtectionCommand{.policy = {.service = "web", .threshold = 0.5}});
  const std::string archive = fleet.wait_for(fleet.agent(0).control().save_state({}, false))->archive;
  REQUIRE(fleet.wait_for(fleet.agent(0).control().restore_state({archive}, {})).ok());
  fleet.world.run_for(20s);  // a new leader would promote at once
  const std::size_t added = fleet.add("s4", [](agent::Config& config) { config.server = true; });
  fleet.world.run_for(4s);
  const std::string id = fleet.agent(added).facts().node_id;
  REQUIRE(fleet.agent(added).control().stats()["raft"]["last_snapshot_index"] != "0");
  fleet.crash(added);
  fleet.world.run_for(5s);
  const unsigned level = GENERATE(2U, 3U);  // protection needs 3
  apply(model::SystemMetadataCommand{"discovery/copy-level/" + id, std::to_string(level)});
  if (GENERATE(false, true))
    REQUIRE(fleet.eventually([&] { return fleet.view(leader).servers.size() == 3; }));
  fleet.restart(added);
  fleet.crash(leader);
  fleet.restart(leader);
  fleet.world.run_for(40s);
  CHECK(fleet.view(leader).servers.size() == 4);
  CHECK(fleet.votes(leader, id) == (level == 3));

  fleet.crash(added);
  fleet.wipe(added);
  fleet.config_of(added).node_id = id;
  fleet.restart(added);
  CHECK(fleet.eventually([&] { return fleet.votes(leader, id); }));
}

TEST_CASE("a non-voter below the level to join is removed, but no voter", "[node][autopilot]") {
  Piloted fleet(1);
  const std::size_t leader = fleet.order[0];
  fleet.world.run_for(20s);  // a new leader would promote at once
  const std::size_t added = fleet.add("s4", [](agent::Config& config) { config.server = true; });
  REQUIRE(fleet.eventually([&] { return fleet.view(leader).servers.size() == 4; }));
  const unsigned level = model::kFeatureLevel + GENERATE(0U, 1U);
  const model::SystemMetadataCommand raise{"discovery/level-to-join", std::to_string(level)};
  REQUIRE(fleet.wait_for(fleet.backend(leader).apply(raise, {})).ok());
  const bool removed = fleet.world.run_until(
      [&] {
        return fleet.agent(leader).control().stats()["raft"]["latest_configuration"].find(
                   fleet.agent(added).facts().node_id) == std::string::npos;
      },
      20s);
  CHECK(removed == (level > model::kFeatureLevel));
  CHECK(fleet.voters(leader) == (removed ? 3 : 4));
}

}  // namespace
}  // namespace discovery::node
