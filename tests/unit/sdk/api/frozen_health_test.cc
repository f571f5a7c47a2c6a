// Lookups and watches while the servers cannot keep the statuses of agentless instances current.

#include <catch2/catch.hpp>

#include "lib/model/staleness.h"
#include "tests/unit/node/agentless_fleet.h"
#include "tests/unit/sdk/api/fleet_host.h"

namespace discovery::api {
namespace {

TEST_CASE("health is not live while full disks keep it from changing", "[outage][agentless]") {
  const std::string mode = GENERATE("server", "client", "remote");
  const std::string disks = GENERATE("all", "followers", "only server");
  CAPTURE(mode, disks);
  node::AgentlessFleet fleet({}, disks == "only server" ? 1 : 3);
  const auto host = host_in(fleet, mode);
  REQUIRE(fleet.enrol("a", node::kHttpProbe) == "200 ");
  auto web = host->registry().watch("web");
  auto keys = host->kv().watch("config/");
  const auto shows = [](Watch<Instances>& watch, std::size_t instances, bool live) {
    return watch.latest().meta.live == live && watch.latest().value->size() == instances;
  };
  REQUIRE(fleet.eventually([&] { return shows(web, 1, true); }));

  for (const std::size_t listed : {1U, 0U}) {  // it fails, then it recovers
    CAPTURE(listed);
    fleet.fill_disks(/*also_of_leader=*/disks != "followers");
    const auto changed_at = fleet.machine(0).clock().wall();
    fleet.target.status = listed == 1 ? 500 : 200;
    REQUIRE(fleet.eventually([&] { return shows(web, listed, false); }, 10s));
    CHECK_FALSE(fleet.eventually([&] { return web.latest().meta.live || !keys.latest().meta.live; }, 40s));
    const auto found = value_of(fleet, host->registry().find("web"));
    CHECK_FALSE(found.meta.live);
    CHECK(std::chrono::abs(found.meta.as_of - changed_at) < 7s);
    auto late = host->registry().watch("web"), unchanged = host->registry().watch("consul");
    CHECK(value_of(fleet, late.first()).value->size() == listed);
    CHECK(std::chrono::abs(late.latest().meta.as_of - changed_at) < 12s);
    CHECK_FALSE(value_of(fleet, unchanged.first()).meta.live);

    fleet.free_disks();
    CHECK(
        fleet.eventually([&] { return shows(web, 1 - listed, true) && shows(late, 1 - listed, true); }, 10s));
    CHECK(fleet.eventually([&] { return unchanged.latest().meta.live; }, 5s));
  }
}

TEST_CASE("health is live again after a refused write that nobody repeats", "[outage][agentless]") {
  node::AgentlessFleet fleet;
  REQUIRE(fleet.enrol("a", R"("TTL": "1h", "Status": "passing")") == "200 ");
  fleet.restart_with_setting(fleet.follower, GENERATE(false, true));
  const FleetHost host(fleet, fleet.follower);
  const auto is_live = [&] { return value_of(fleet, host.registry().find("web")).meta.live; };
  fleet.fill_disks();
  CHECK(is_live());
  REQUIRE(fleet.write(fleet.leader, "agent/check/warn/service:a") != "200 ");
  CHECK(fleet.eventually(std::not_fn(is_live), 5s));
  fleet.free_disks();
  CHECK(fleet.eventually(is_live, 5s));
}

TEST_CASE("an instance that no server checks is not listed as live", "[outage][agentless]") {
  const std::string mode = GENERATE("server", "client", "remote");
  const bool is_external = GENERATE(false, true);
  CAPTURE(mode, is_external);
  constexpr std::size_t kEnabled = 2;
  node::AgentlessFleet fleet(
      [](agent::Config& config) { config.agentless.enabled = config.node_name == "s3"; });
  fleet.follower = kEnabled;  // receives the registration
  REQUIRE_THAT(is_external ? fleet.enrol_external(node::kHttpProbe) : fleet.enrol("a", node::kHttpProbe),
               Catch::StartsWith("200"));
  const auto host = host_in(fleet, mode);
  value_of(fleet, fleet.offer(0, "other"));
  value_of(fleet, host->registry().create_query({.name = "query", .service = "web"}));
  auto web = host->registry().watch("web"), query = host->registry().watch_query("query"),
       other = host->registry().watch("other");
  const auto both_show = [&](std::size_t instances, bool live) {
    return std::ranges::all_of(std::array{&web, &query}, [&](Watch<Instances>* watch) {
      return watch->latest().meta.live == live && watch->latest().value->size() == instances;
    });
  };
  REQUIRE(fleet.eventually([&] { return both_show(1, true); }));

  fleet.crash(kEnabled);
  // A client agent may first have to leave that server.
  CHECK(fleet.eventually([&] { return !web.latest().meta.live; }, mode == "client" ? 10s : 6s));
  CHECK(fleet.eventually([&] { return both_show(1, false); }, 12s));  // remote mode polls a prepared query
  CHECK_FALSE(fleet.eventually([&] { return !both_show(1, false) || !other.latest().meta.live; }, 15s));
  fleet.restart(kEnabled);
  CHECK(fleet.eventually([&] { return both_show(1, true); }, 30s));
  fleet.crash(kEnabled);
  CHECK(fleet.eventually([&] { return both_show(0, true); }, 90s));
}

TEST_CASE("frozen statuses keep their age on every way to a caller", "[outage][agentless]") {
  node::AgentlessFleet fleet;
  fleet.enrol_many();
  const auto freeze = [&] {
    fleet.fill_disks();
    fleet.target.status = 500;
    fleet.world.run_for(40s);
  };
  SECTION("through a failover") {
    const FleetHost host(fleet, fleet.add_datacenter("dc2"));
    fleet.world.run_for(20s);
    REQUIRE_THAT(
        *fleet.wait_for(fleet.send(
            3, "POST", "query",
            R"({"Name": "q", "Service": {"Service": "web", "Failover": {"Datacenters": ["dc1"]}}})")),
        Catch::StartsWith("200"));
    CHECK(value_of(fleet, host.registry().execute("q")).meta.live);
    freeze();
    CHECK_FALSE(value_of(fleet, host.registry().execute("q")).meta.live);
  }
  SECTION("after a restart") {
    for (std::size_t at = 0; at < 3; ++at) fleet.restart_with_setting(at, false);
    const std::size_t restarted = (fleet.await_leader() + 1) % 3;
    fleet.crash(restarted);
    fleet.restart(restarted);
    for (int read = 0; read < 100; ++read, fleet.world.run_for(20ms))
      REQUIRE(fleet.checks(restarted).meta.last_contact > 3s);
  }
  SECTION("in a saved view") {
    AgentOptions options{.mode = Mode::kRemote, .remote_urls = {"http://s1:8500"}};
    options.data_dir = "/data";
    const auto host = GENERATE(false, true)
                          ? host_in(fleet, "client")
                          : std::make_unique<FleetHost>(fleet.world.add_env("host"), options);
    auto web = host->registry().watch("web");
    value_of(fleet, web.first());
    freeze();
    const auto latest = value_of(fleet, host->registry().find("web")).meta.as_of + 5s;
    for (std::size_t at = 0; at < 3; ++at) fleet.crash(at);
    fleet.world.run_for(1min);
    CHECK(web.latest().meta.as_of < latest);
    CHECK(value_of(fleet, host->registry().find("web")).meta.as_of < latest);
  }
}

TEST_CASE("a watch does not go back to older statuses", "[outage]") {
  const model::Answer outdated{{.index = 22, .last_contact = 4s, .known_leader = true},
                               std::make_shared<const model::SharedAnswer>(model::Checks())};
  CHECK(model::check_current(outdated, 22).ok());
  CHECK(model::check_current(outdated, 85).code() == Code::kUnavailable);
}

TEST_CASE("an election or a short pause leaves health live", "[outage][agentless]") {
  const bool pauses = GENERATE(false, true);
  node::AgentlessFleet fleet([=](agent::Config& config) { config.raft_multiplier = pauses ? 10 : 1; });
  fleet.enrol_many();
  const FleetHost host(fleet, fleet.follower);
  auto web = host.registry().watch("web");
  REQUIRE(value_of(fleet, web.first()).meta.live);
  pauses ? fleet.world.pause(fleet.machine(fleet.leader), 1s) : fleet.crash(fleet.leader);
  CHECK_FALSE(fleet.eventually([&] { return !web.latest().meta.live; }, 20s));
}

TEST_CASE("a longer pause of the leader ages health for at most three times its length",
          "[outage][agentless]") {
  const Duration pause = GENERATE(1500ms, 2s, 2500ms, 4s);
  CAPTURE(pause.count());
  node::AgentlessFleet fleet([](agent::Config& config) { config.raft_multiplier = 10; });
  fleet.enrol_many();
  const FleetHost host(fleet, fleet.follower);
  auto web = host.registry().watch("web");
  REQUIRE(value_of(fleet, web.first()).meta.live);
  fleet.world.pause(fleet.machine(fleet.leader), pause);
  fleet.world.run_for(3 * pause);
  CHECK_FALSE(fleet.eventually([&] { return !web.latest().meta.live; }, 20s));
}

TEST_CASE("a stale read at a server without a leader is not live", "[outage]") {
  node::Fleet fleet(1);
  const auto host = host_in(fleet, GENERATE("server", "remote"));
  value_of(fleet, host->kv().put("config/a", "b"));
  fleet.world.run_for(5s);
  const Read stale{.consistency = Consistency::kStale};
  CHECK(value_of(fleet, host->kv().list("config/", stale)).meta.live);
  fleet.isolate(0);
  fleet.world.run_for(10s);
  CHECK_FALSE(value_of(fleet, host->kv().list("config/", stale)).meta.live);
  CHECK_FALSE(value_of(fleet, host->kv().list_page("config/", {}, stale)).meta.live);
}

}  // namespace
}  // namespace discovery::api
