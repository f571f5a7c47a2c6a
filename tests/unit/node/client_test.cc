// Client agents, and datacenters that ask each other.

#include <random>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/snapshot.h"
#include "lib/model/catalog/prepared_query.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

model::Read beyond(Index index, Duration wait) {
  model::Read read;
  read.min_index = index;
  read.wait = wait;
  return read;
}

model::Read in_datacenter(std::string name) {
  model::Read read;
  read.call.datacenter = std::move(name);
  return read;
}

TEST_CASE("services of client agents are found everywhere, while their machines live", "[node][client]") {
  Fleet fleet(1);
  const std::size_t one = fleet.add("c1"), two = fleet.add("c2");
  REQUIRE(fleet.wait_for(fleet.offer(one, "web")).ok());  // before there is a cluster
  CHECK(fleet.eventually([&] { return fleet.find(two, "web") == "c1 "; }, 15s));
  fleet.crash(one);
  CHECK(fleet.eventually([&] { return fleet.find(two, "web").empty(); }, 15s));
  fleet.restart(one);
  CHECK(fleet.eventually([&] { return fleet.find(two, "web") == "c1 "; }, 15s));
}

TEST_CASE("who has left tells a new leader nothing of its services", "[node][client]") {
  Fleet fleet(GENERATE(1U, 2U, 3U));
  const std::size_t client = fleet.add("c1");
  REQUIRE(fleet.wait_for(fleet.offer(client, "web")).ok());
  REQUIRE(fleet.eventually([&] { return fleet.find(0, "web") == "c1 "; }));
  REQUIRE(fleet.wait_for(fleet.agent(fleet.await_leader()).control().transfer_leadership({}, {})).ok());
  REQUIRE(fleet.wait_for(fleet.agent(client).control().leave({})).ok());
  fleet.world.run_for(4s);
  CHECK(fleet.find(0, "web") == "");
}

TEST_CASE("a client leaves a server that the other servers cannot reach", "[node][client]") {
  const std::size_t frozen = GENERATE(0U, 1U, 2U);
  Fleet fleet(2);
  const std::size_t client = fleet.add("c1");
  (void)fleet.await_leader();
  REQUIRE(fleet.put(client, "a", "old").ok());
  struct : model::Sink {
    Index index = 0;
    void on_answer(const model::Answer& answer) override { index = answer.meta.index; }
    void on_error(const Status& /*status*/) override { index = 0; }
  } shown;
  model::Read read;
  read.consistency = GENERATE(Consistency::kStale, Consistency::kDefault);
  const auto watch = fleet.backend(client).watch(model::GetKey{"a"}, read, shown);
  fleet.world.run_for(20s);
  for (const std::size_t step : {1U, 2U}) {
    fleet.part(frozen, (frozen + step) % 3);
    fleet.part((frozen + step) % 3, frozen);
  }
  fleet.world.run_for(5s);
  const auto written = fleet.put((frozen + 1) % 3, "a", "new");
  REQUIRE(written.ok());
  CHECK(fleet.eventually([&] { return shown.index == written->index; }, 10s));
  CHECK(fleet.get(client, "a", Consistency::kStale) == "new");
}

TEST_CASE("a wait outlives whichever server it was with", "[node][client]") {
  const std::size_t lost = GENERATE(0U, 1U, 2U);
  Fleet fleet(2);
  const std::size_t client = fleet.add("c1");
  (void)fleet.await_leader();
  const auto written = fleet.put(client, "a", "1");
  REQUIRE(written.ok());
  const auto waiting =
      Fleet::begin(fleet.backend(client).query(model::GetKey{"a"}, beyond(written->index, 5min)));
  fleet.world.run_for(30s);
  fleet.crash(lost);
  fleet.world.run_for(12s);
  CHECK_FALSE(waiting->has_value());
  REQUIRE(fleet.put(client, "a", "2").ok());
  REQUIRE(fleet.world.run_until([&] { return waiting->has_value(); }, 1s));
  CHECK((*waiting)->ok());
}

TEST_CASE("in an outage a client agent has its last answers, and says how old they are", "[node][client]") {
  Fleet fleet(3);
  const std::size_t client = fleet.add("c1");
  (void)fleet.await_leader();
  REQUIRE(fleet.put(client, "a", "1").ok());
  model::Read modest;
  modest.accept_last_known = true;
  const auto ask = [&] { return fleet.wait_for(fleet.backend(client).query(model::GetKey{"a"}, modest)); };
  CHECK(ask()->meta.live);
  CHECK(ask()->shared->superseded());  // or DNS would keep it for ever
  fleet.isolate(client);
  for (const Duration pause : {0s, 60s}) {
    fleet.world.run_for(pause);
    const Duration began = fleet.world.now();
    const auto known = ask();
    REQUIRE(known.ok());
    CHECK(fleet.world.now() - began < 1s);
    CHECK_FALSE(known->meta.live);
    CHECK(known->meta.last_contact > pause);
    CHECK(std::get<model::KvEntries>(known->value()).size() == 1);
  }
  CHECK(fleet.get(client, "a") == "No known Consul servers");
  fleet.isolate(client, false);
  CHECK(fleet.eventually([&] { return ask()->meta.live; }));
}

TEST_CASE("operators see and change the cluster through a client agent", "[node][client]") {
  Fleet fleet(4);
  const std::size_t client = fleet.add("c1");
  const std::size_t next = (fleet.await_leader() + 1) % 3;
  REQUIRE(fleet.put(client, "a", "saved").ok());
  fleet.world.run_for(5s);
  model::AgentControl& control = fleet.agent(client).control();
  const auto cluster = fleet.wait_for(control.cluster({}, Consistency::kStale));
  REQUIRE(cluster.ok());
  CHECK(cluster->failure_tolerance() == 1);
  CHECK(cluster->leader()->log.index > 0);
  const auto saved = fleet.wait_for(control.save_state({}, false));
  REQUIRE(saved.ok());
  CHECK(
      fleet.wait_for(control.transfer_leadership(fleet.agent(next).facts().node_id, {})).status().message() ==
      "");
  REQUIRE(fleet.put(client, "a", "later").ok());
  CHECK(fleet.await_leader() == next);
  REQUIRE(fleet.wait_for(control.restore_state({saved->archive}, {})).ok());
  CHECK(fleet.get(client, "a") == "saved");
}

TEST_CASE("a stale snapshot is to be had when there is no leader", "[node][client][snapshots]") {
  Fleet fleet(4);
  const std::size_t client = fleet.add("c1");
  const std::size_t leader = fleet.await_leader();
  REQUIRE(fleet.put(client, "a", "saved in time").ok());
  fleet.world.run_for(1s);
  fleet.crash(leader);
  fleet.crash((leader + 1) % 3);
  fleet.world.run_for(1min);
  for (const std::size_t at : {(leader + 2) % 3, client}) {
    model::AgentControl& control = fleet.agent(at).control();
    CHECK(fleet.wait_for(control.save_state({}, false)).status().message() == "No cluster leader");
    const auto saved = fleet.wait_for(control.save_state({}, true));
    REQUIRE(saved.ok());
    CHECK_FALSE(saved->known_leader);
    CHECK(raft::read_archive(saved->archive)->state.find("saved in time") != std::string::npos);
  }
}

/// Keys that make an archive of several pieces.
void fill_with_noise(Fleet& fleet) {
  std::mt19937 random(1);
  std::string noise(model::SavedState::kPieceBytes * 3 / 4, '\0');
  for (const char* key : {"a", "b", "c", "d", "e"}) {
    for (char& byte : noise) byte = static_cast<char>(random());
    REQUIRE(fleet.put(0, key, noise).ok());
  }
}

TEST_CASE("a large state passes each agent in pieces", "[node][client][snapshots]") {
  Fleet fleet(4);
  const std::size_t client = fleet.add("c1");
  const std::size_t leader = fleet.await_leader();
  fill_with_noise(fleet);
  for (const std::size_t at : {leader, (leader + 1) % 3, client}) {
    REQUIRE(
        fleet.wait_for(fleet.agent(at).control().save_state({}, false)).ok());  // and is not read to its end
    const auto saved = fleet.wait_for(fleet.agent(at).control().save_state({}, false));
    REQUIRE(saved.ok());
    REQUIRE(saved->more);
    std::string archive;
    for (std::string piece = saved->archive; !piece.empty(); piece = *fleet.wait_for(saved->more())) {
      CHECK(piece.size() < 2 * model::SavedState::kPieceBytes);
      archive += piece;
    }
    CHECK(raft::read_archive(archive).ok());
  }
  fleet.world.run_for(1s);
}

TEST_CASE("the state is saved each hour, whole or not at all", "[node][snapshots]") {
  Fleet fleet(4, 1, [](agent::Config& config) { config.snapshot_dir = "/backups"; });
  fleet.await_leader();
  fill_with_noise(fleet);
  fleet.world.run_for(1min);
  env::SimFiles& disk = fleet.machine(0).sim_files();
  const std::vector<std::string> first = *disk.list("/backups");
  REQUIRE(first.size() == 1);
  REQUIRE(disk.remove("/backups/" + first.front()).ok());
  env::FileFaults full;
  full.capacity = 0;
  disk.set_faults(full);
  CHECK(raft::read_archive(fleet.wait_for(fleet.agent(0).control().save_state({}, false))->archive).ok());
  fleet.world.run_for(61min);
  CHECK(disk.list("/backups")->empty());
  disk.set_faults({});
  fleet.world.run_for(6min);
  const auto names = disk.list("/backups");
  REQUIRE(names->size() == 1);
  CHECK(raft::read_archive(*disk.read("/backups/" + names->front(), std::string::npos)).ok());
}

TEST_CASE("a client agent learns from the servers what a token may do", "[node][client]") {
  const std::string root = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a11";
  const std::string down_policy = GENERATE("extend-cache", "async-cache", "deny");
  Fleet fleet(5, 3, [&](agent::Config& config) {
    config.acl = {.enabled = true, .default_policy = "deny", .down_policy = down_policy};
    config.acl.tokens.initial_management = root;
  });
  const std::size_t client = fleet.add("c1");
  fleet.world.run_for(20s);
  const auto may = [&](const std::string& token) {
    model::Read read;
    read.call.token = token;
    const auto who = fleet.wait_for(fleet.backend(client).query(model::GetIdentity{}, read));
    return who.ok() ? std::get<model::Identities>(who->value())
                          .at(0)
                          ->require(acl::Resource::kAgent, acl::Access::kWrite, "c1")
                          .code()
                    : who.status().code();
  };
  CHECK(may(root) == Code::kOk);
  CHECK(may("") == Code::kPermissionDenied);
  CHECK(may("stranger") == Code::kUnauthenticated);
  CHECK(fleet.put(client, "a", "1").status().code() == Code::kPermissionDenied);
  fleet.isolate(client);
  fleet.world.run_for(2min);
  CHECK(may(root) == (down_policy == "deny" ? Code::kUnavailable : Code::kOk));
  CHECK(may("stranger") == Code::kUnavailable);
}

TEST_CASE("the default policy counts for strangers while servers are away, and never for recovery",
          "[node][client]") {
  Fleet fleet(5, 3, [&](agent::Config& config) {
    config.acl = {.enabled = true, .default_policy = "allow", .down_policy = "extend-cache"};
    config.acl.tokens.agent_recovery = "recovery";
  });
  const std::size_t client = fleet.add("c1");
  fleet.world.run_for(20s);
  const auto writes_keys = [&](std::size_t at, const std::string& token) {
    model::Read read;
    read.call.token = token;
    const auto who = fleet.wait_for(fleet.backend(at).query(model::GetIdentity{}, read));
    REQUIRE(who.ok());
    return std::get<model::Identities>(who->value())
        .at(0)
        ->allows(acl::Resource::kKey, acl::Access::kWrite, "a");
  };
  CHECK_FALSE(writes_keys(0, "recovery"));
  CHECK_FALSE(writes_keys(client, "recovery"));
  fleet.isolate(client);
  fleet.world.run_for(2min);
  CHECK(writes_keys(client, "stranger"));
}

TEST_CASE("the RPC rate limit leaves no token to the default policy", "[node][client]") {
  const std::string root = "7c6b1c8e-5ad5-4b1f-9f0f-3c2c6e1d0a11";
  Fleet fleet(5, 1, [&](agent::Config& config) {
    config.acl = {.enabled = true, .default_policy = "allow", .down_policy = "extend-cache"};
    config.acl.tokens.initial_management = root;
    config.limits.rpc_rate = 1;
    config.limits.rpc_max_burst = 20;
  });
  const std::size_t client = fleet.add("c1");
  fleet.world.run_for(1min);
  const auto accessor_of = [&](const std::string& token) -> std::string {
    model::Read read;
    read.call.token = token;
    const auto who = fleet.wait_for(fleet.backend(client).query(model::GetIdentity{}, read));
    return who.ok() ? std::get<model::Identities>(who->value()).at(0)->accessor : who.status().message();
  };
  const std::string accessor = accessor_of(root);
  fleet.isolate(client);
  fleet.world.run_for(20min);  // the token's reserved share ends
  for (int i = 0; i < 30; ++i)
    fleet.backend(client).apply(model::KvOperation{.key = "a", .value = "b"}, {}).then([](const auto&) {});
  CHECK(accessor_of("invented") == "RPC rate limit exceeded");
  CHECK(accessor_of(root) == "RPC rate limit exceeded");
  fleet.world.run_for(1min);
  CHECK(accessor_of(root) == accessor);
}

TEST_CASE("datacenters answer for each other, the nearest first, and one that is cut off harms nobody",
          "[node][client]") {
  Fleet fleet(6);
  const std::size_t client = fleet.add("c1"), far = fleet.add_datacenter("far"),
                    near = fleet.add_datacenter("near");
  for (std::size_t i = 0; i < fleet.size(); ++i)
    if (i != far)
      fleet.world.set_link(fleet.machine(i), fleet.machine(far), {.min_delay = 100ms, .max_delay = 101ms});
  for (const std::size_t at : {far, near}) REQUIRE(fleet.wait_for(fleet.offer(at, "web")).ok());
  fleet.world.run_for(5min);
  const auto names = fleet.wait_for(fleet.backend(client).query(model::ListDatacenters{}, {}));
  CHECK(std::get<model::Names>(names->value()) == model::Names{"dc1", "near", "far"});
  CHECK(fleet.find(client, "web").empty());
  CHECK(fleet.find(client, "web", in_datacenter("far")) == "far ");
  CHECK(fleet.find(0, "web", in_datacenter("none")) == "No path to datacenter");
  REQUIRE(fleet
              .wait_for(fleet.backend(client).apply(model::KvOperation{.key = "a", .value = "1"},
                                                    in_datacenter("far").call))
              .ok());
  CHECK(fleet.get(far, "a") == "1");
  CHECK(fleet.get(client, "a") == "nothing");

  model::UserEvent event;
  event.name = "deploy";
  REQUIRE(fleet.wait_for(fleet.agent(client).parts().events->fire(event, in_datacenter("far").call)).ok());
  CHECK(fleet.wait_for(fleet.agent(far).parts().events->list({}, {}))->events.size() == 1);

  auto query = std::make_shared<model::PreparedQuery>();
  query->name = query->service.service = "web";
  query->service.failover.nearest_n = 2;
  REQUIRE(fleet.wait_for(fleet.backend(client).apply(model::PreparedQueryCommand{false, query}, {})).ok());
  const auto execute = [&] {
    const auto answer = fleet.wait_for(fleet.backend(client).query(model::ExecutePreparedQuery{"web"}, {}));
    REQUIRE(answer.ok());
    const auto& found = *std::get<model::QueryExecutions>(answer->value()).at(0);
    return found.nodes.to_vector().at(0).node->name + " in " + found.datacenter + " after " +
           std::to_string(found.failovers);
  };
  CHECK(execute() == "near in near after 1");
  fleet.isolate(near);
  CHECK(execute() == "far in far after 2");
  const Duration began = fleet.world.now();
  REQUIRE(fleet.wait_for(fleet.offer(client, "web")).ok());
  CHECK(execute() == "c1 in dc1 after 0");
  CHECK(fleet.world.now() - began < 100ms);
  fleet.world.run_for(5min);
  CHECK(fleet.find(0, "web", in_datacenter("near")) == "Remote DC has no server currently reachable");
}

TEST_CASE("a restarted server does not deny a datacenter that it has yet to rejoin", "[node][client]") {
  Fleet fleet(1, 1, [](agent::Config& config) { config.wan.reconnect_timeout = 20min; });
  const std::size_t far = fleet.add_datacenter("far");
  if (GENERATE(false, true)) fleet.add_datacenter("near");
  REQUIRE(fleet.wait_for(fleet.offer(far, "web")).ok());
  fleet.world.run_for(1min);
  fleet.isolate(far);
  fleet.world.run_for(GENERATE(0min, 5min));
  fleet.crash(0);
  fleet.restart(0);
  // DNS turns the first into SERVFAIL, and the second into NXDOMAIN.
  CHECK(fleet.find(0, "web", in_datacenter("far")) == "Remote DC has no server currently reachable");
  CHECK(fleet.find(0, "web", in_datacenter("ar")) == "No path to datacenter");
  fleet.world.run_for(15min);
  CHECK(fleet.find(0, "web", in_datacenter("far")) == "Remote DC has no server currently reachable");
  fleet.world.run_for(10min);
  CHECK(fleet.find(0, "web", in_datacenter("far")) == "No path to datacenter");
  fleet.isolate(far, false);
  CHECK(fleet.eventually([&] { return fleet.find(0, "web", in_datacenter("far")) == "far "; }, 5min));
}

TEST_CASE("datacenters that both restart during a partition find each other after it", "[node][client]") {
  Fleet fleet(1, 1);
  const std::size_t far = fleet.add_datacenter("far");
  REQUIRE(fleet.wait_for(fleet.offer(far, "web")).ok());
  fleet.world.run_for(1min);
  fleet.isolate(far);
  fleet.config_of(far).wan.retry_join.clear();
  for (const std::size_t server : {std::size_t{0}, far}) {
    fleet.crash(server);
    fleet.restart(server);
  }
  fleet.world.run_for(10min);
  fleet.isolate(far, false);
  CHECK(fleet.eventually([&] { return fleet.find(0, "web", in_datacenter("far")) == "far "; }, 2min));
}

TEST_CASE("a stranger that takes a saved WAN address is not federated", "[node][client]") {
  Fleet fleet(1, 1);
  const std::size_t far = fleet.add_datacenter("far");
  fleet.world.run_for(1min);
  fleet.crash(far);
  fleet.crash(0);
  fleet.restart(0);
  fleet.world.run_for(1min);
  fleet.wipe(far);
  fleet.config_of(far).node_name = fleet.config_of(far).datacenter = "stranger";
  fleet.config_of(far).wan.retry_join.clear();
  fleet.restart(far);
  fleet.world.run_for(5min);
  CHECK(fleet.find(0, "web", in_datacenter("stranger")) == "No path to datacenter");
  CHECK(fleet.find(far, "web", in_datacenter("dc1")) == "No path to datacenter");
}

TEST_CASE("only the saved WAN addresses that stay unreachable expire", "[node][client]") {
  Fleet fleet(1, 1, [](agent::Config& config) { config.wan.reconnect_timeout = 20min; });
  const std::size_t far = fleet.add_datacenter("far"), near = fleet.add_datacenter("near");
  fleet.world.run_for(1min);
  fleet.crash(far);
  fleet.crash(near);
  fleet.wipe(near);  // so that it does not report the failed server
  fleet.crash(0);
  fleet.restart(0);
  fleet.restart(near);
  fleet.world.run_for(25min);
  fleet.crash(near);
  fleet.crash(0);
  fleet.restart(0);
  CHECK(fleet.find(0, "web", in_datacenter("near")) == "Remote DC has no server currently reachable");
  CHECK(fleet.find(0, "web", in_datacenter("far")) == "No path to datacenter");
}

TEST_CASE("a client agent's last known answers are bounded in bytes", "[node][client]") {
  Fleet fleet(1, 1);
  const std::size_t client = fleet.add("c1");
  model::Read read;
  read.accept_last_known = true;
  const auto knows = [&](int key) {
    return fleet.wait_for(fleet.backend(client).query(model::GetKey{std::to_string(key)}, read)).ok();
  };
  for (int key = 0; key < 40; ++key) {
    REQUIRE(fleet.put(0, std::to_string(key), std::string(500'000, 'x')).ok());
    REQUIRE(knows(key));
  }
  fleet.crash(0);
  CHECK(knows(39));
  CHECK_FALSE(knows(0));
}

TEST_CASE("a consistent blocking query does not share an answer that is already on its way",
          "[node][client]") {
  Fleet fleet(1, 1);
  const std::size_t client = fleet.add("c1");
  model::Read read;
  read.min_index = fleet.put(client, "a", "1")->index;
  read.consistency = Consistency::kConsistent;
  Fleet::begin(fleet.backend(client).query(model::GetKey{"a"}, read));
  fleet.world.run_for(1s);
  fleet.world.set_link({.min_delay = 100ms, .max_delay = 100ms});
  REQUIRE(fleet.put(0, "a", "2").ok());
  fleet.world.run_for(10ms);
  const Index latest = fleet.put(0, "a", "3")->index;
  CHECK(fleet.wait_for(fleet.backend(client).query(model::GetKey{"a"}, read))->meta.index == latest);
}

}  // namespace
}  // namespace discovery::node
