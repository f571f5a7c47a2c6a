// What operators see and configure: metrics, log lines and limits.

#include <cmath>
#include <future>

#include <catch2/catch.hpp>

#include "lib/foundation/base/invariant.h"
#include "lib/foundation/metrics/registry.h"
#include "lib/node/cluster/rejoin_guard.h"
#include "lib/node/embedded_agent.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

double exported(Fleet& fleet, std::size_t at, const std::string& series) {
  const std::string text = fleet.agent(at).parts().metrics->to_prometheus();
  const std::string line = "\nconsul_" + series + " ";
  const std::size_t found = text.find(line);
  INFO(series);
  REQUIRE(found != std::string::npos);
  return std::stod(text.substr(found + line.size()));
}

std::ptrdiff_t times_logged(Fleet& fleet, std::size_t at, std::string_view text) {
  const auto& lines = fleet.machine(at).log_lines();
  return std::count_if(lines.begin(), lines.end(), [&](const env::SimLogLine& line) {
    return line.message.find(text) != std::string::npos;
  });
}

TEST_CASE("leadership and writes show in metrics and in the log", "[node][operations]") {
  Fleet fleet(1, 3, [](agent::Config& config) { config.telemetry.prometheus_retention_time = 1min; });
  const std::size_t client = fleet.add("c1");
  const std::size_t first = fleet.await_leader();
  for (int i = 0; i < 3; ++i) REQUIRE(fleet.put(client, "a", "1").ok());
  CHECK(exported(fleet, first, "server_isLeader") == 1);
  CHECK(exported(fleet, first, "raft_state_leader") == 1);
  CHECK(exported(fleet, first, "raft_state_candidate") >= 1);
  CHECK(exported(fleet, first, "kvs_apply_count") == 3);
  CHECK(exported(fleet, first, "txn_apply_count") == 0);
  CHECK(exported(fleet, first, R"(raft_commitTime{quantile="0.5"})") > 0);
  CHECK(exported(fleet, first, R"(raft_leader_lastContact{quantile="0.99"})") < 100);
  CHECK(exported(fleet, client, "client_rpc") >= 3);
  CHECK(times_logged(fleet, first, "cluster leadership acquired") == 1);

  REQUIRE(fleet.wait_for(fleet.agent(first).control().transfer_leadership({}, {})).ok());
  fleet.world.run_for(2min);
  const std::size_t second = fleet.await_leader();
  CHECK(exported(fleet, first, "server_isLeader") == 0);
  CHECK(exported(fleet, first, "kvs_apply_count") == 3);  // beyond the retention time
  CHECK(std::isnan(exported(fleet, first, R"(raft_leader_lastContact{quantile="0.99"})")));
  CHECK(exported(fleet, second, "raft_leader_oldestLogAge") > 120'000);
  CHECK(times_logged(fleet, first, "cluster leadership lost") == 1);
  CHECK(times_logged(fleet, second, "election won: term=") == 1);
  CHECK(times_logged(fleet, client, "New leader elected: payload=" + fleet.machine(second).name()) == 1);

  fleet.crash(first);
  fleet.world.run_for(3s);
  CHECK(times_logged(fleet, second, "failed to contact") == 1);
}

TEST_CASE("a client agent obeys limits.rpc_rate", "[node][operations]") {
  Fleet fleet(2, 1);
  const std::size_t client = fleet.add("c1", [](agent::Config& config) {
    config.limits.rpc_rate = 1;
    config.limits.rpc_max_burst = 5;
  });
  fleet.world.run_for(12s);
  for (int i = 0; i < 5; ++i) CHECK(fleet.put(client, "a", "1").ok());
  CHECK(fleet.get(client, "a") == "RPC rate limit exceeded");
  CHECK(exported(fleet, client, "client_rpc_exceeded") == 1);
  fleet.world.run_for(1s);
  CHECK(fleet.get(client, "a") == "1");
}

TEST_CASE("a token over limits.rpc_rate is verified without a leader", "[node][operations]") {
  const std::string root = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a11";
  Fleet fleet(2, 3, [&](agent::Config& config) {
    config.acl = {.enabled = true};
    config.acl.tokens.initial_management = root;
    config.limits.rpc_rate = 0.001;
    config.limits.rpc_max_burst = 50;
  });
  const std::size_t client = fleet.add("c1");
  fleet.world.run_for(20s);
  for (int i = 0; i < 50; ++i) (void)fleet.put(client, "a", "1");
  REQUIRE(fleet.get(client, "a") == "RPC rate limit exceeded");
  fleet.crash(0);
  fleet.crash(1);
  fleet.world.run_for(2min);
  model::Read read;
  read.consistency = Consistency::kStale;
  read.call.token = root;
  CHECK(fleet.wait_for(fleet.backend(client).query(model::GetKey{"a"}, read)).ok());
}

TEST_CASE("server_rejoin_age_max counts from when the server last ran", "[node][operations]") {
  env::Simulation world(1);
  env::SimEnv& machine = world.add_env("s1");
  REQUIRE(machine.files().make_directory("/data").ok());
  {
    RejoinGuard running(machine);
    REQUIRE(running.start("/data", 6h).ok());
    world.run_for(20h);
  }
  CHECK(RejoinGuard(machine).start("/data", 6h).ok());
  world.run_for(7h);
  CHECK_THAT(RejoinGuard(machine).start("/data", 6h).message(), Catch::Contains("server_rejoin_age_max"));
  CHECK(RejoinGuard(machine).start("/data", {}).ok());
}

TEST_CASE("a token that cannot be saved does not take effect", "[node][operations]") {
  Fleet fleet(3, 1,
              [](agent::Config& config) { config.acl.enabled = config.acl.enable_token_persistence = true; });
  model::AgentControl& control = fleet.agent(0).control();
  REQUIRE(control.set_token("default", "first").ok());
  fleet.machine(0).sim_files().set_faults({.capacity = 0});
  CHECK_FALSE(control.set_token("default", "second").ok());
  CHECK(control.default_token() == "first");
}

TEST_CASE("the gossip member list is saved once a full disk has room again", "[node][operations]") {
  Fleet fleet(4, 1);
  const std::size_t client = fleet.add("c1");
  fleet.machine(client).sim_files().set_faults({.capacity = 0});
  fleet.world.run_for(10s);
  CHECK(times_logged(fleet, client, "failed to save the member list") == 1);
  fleet.machine(client).sim_files().set_faults({});
  fleet.world.run_for(30s);
  CHECK(fleet.machine(client).files().read("/data/serf/local.snapshot", 4096).ok());
}

TEST_CASE("configured services that have not changed cause no write", "[node][operations]") {
  Fleet fleet(5, 1);
  fleet.world.run_for(5s);
  model::ServiceSpec spec;
  spec.origin = model::Origin::kConfig;
  spec.service.name = "web";
  spec.checks.emplace_back().ttl = 1h;
  const auto writes = [&] {
    const double before = exported(fleet, 0, "catalog_register_count");
    REQUIRE(fleet.wait_for(fleet.agent(0).parts().local->register_service(spec, {})).ok());
    fleet.world.run_for(1s);
    return exported(fleet, 0, "catalog_register_count") - before;
  };
  CHECK(writes() == 1);
  CHECK(writes() == 0);
  spec.service.port = 80;
  CHECK(writes() == 1);
  spec.checks[0].notes = "changed";
  CHECK(writes() == 1);
}

TEST_CASE("an exception on the agent's loop is reported to its host", "[node][operations]") {
  agent::Config config;
  config.node_name = "n1";
  config.dev_mode = true;
  config.bind_addr = "127.0.0.1";
  config.ports.http = config.ports.dns = agent::kPortOff;
  std::promise<Status> broken;
  AgentHost host;
  host.load_config = [](const AgentHost::Loaded&) { base::check_invariant(false, "planted"); };
  host.broken = [&](const Status& why) { broken.set_value(why); };
  const auto started = EmbeddedAgent::start(config, {}, host);
  REQUIRE(started.ok());
  (*started)->reload([](const Status&) {});
  std::future<Status> reported = broken.get_future();
  REQUIRE(reported.wait_for(1min) == std::future_status::ready);
  CHECK_THAT(reported.get().message(), Catch::Contains("invariant violated: planted"));
}

TEST_CASE("a snapshot with multi-port services is restored only if all servers can store it",
          "[node][operations]") {
  Fleet source(6, 1);
  model::RegisterCommand entry;
  entry.node = "external";
  entry.address = "192.0.2.1";
  entry.service.emplace().name = "web";
  entry.service->port = 80;
  entry.service->ports = {{"http", 80, true}};
  REQUIRE(source.wait_for(source.backend(0).apply(entry, {})).ok());
  const std::string archive = source.wait_for(source.agent(0).control().save_state({}, false))->archive;

  Fleet fleet(7);
  fleet.crash_before_election();
  fleet.restart(0);
  fleet.restart(1);  // nobody knows the third server's feature level
  fleet.world.run_for(5s);
  const auto restore = [&] {
    return fleet.wait_for(fleet.agent(0).control().restore_state({archive}, {})).status();
  };
  CHECK_THAT(restore().message(), Catch::Contains("multi-port services"));
  fleet.restart(2);
  CHECK(fleet.eventually([&] { return restore().ok(); }));
}

TEST_CASE("rebuilt servers take over their names right after a restore", "[node][snapshots]") {
  Fleet lost(21), fleet(22);
  for (Fleet* each : {&lost, &fleet}) {
    each->await_leader();
    each->world.run_for(5s);
  }
  REQUIRE(lost.agent(0).facts().node_id != fleet.agent(0).facts().node_id);
  const std::string archive = lost.wait_for(lost.agent(0).control().save_state({}, false))->archive;
  REQUIRE(fleet.wait_for(fleet.agent(0).control().restore_state({archive}, {})).ok());
  fleet.world.run_for(30s);
  for (std::size_t at = 0; at < fleet.size(); ++at) {
    for (const env::SimLogLine& line : fleet.machine(at).log_lines())
      CHECK_THAT(line.message, !Catch::Contains("failed to update member") &&
                                   !Catch::Contains("failed to register") && !Catch::Contains("is reserved"));
  }
}

}  // namespace
}  // namespace discovery::node
