// Changes of a registration in remote mode that TCP would deliver after their timeout.

#include <cstddef>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/foundation/env/loop_tasks.h"
#include "tests/unit/sdk/api/two_clients.h"
#include "tests/unit/sdk/api/web_instances.h"

namespace discovery::api {
namespace {

/// Loses one request and its retransmissions. Other connections keep working.
struct LostRequest : TwoClients {
  /// `call` must send the change after `earlier` other requests, and time out within 10 s.
  void lose_change_of(const std::function<void()>& call, int earlier = 1) {
    constexpr Duration kDelay = 100ms;
    fleet.world.run_for(1s);
    fleet.world.set_link(machine, fleet.machine(first), {.min_delay = kDelay, .max_delay = kDelay});
    call();
    fleet.world.run_for((2 * earlier + 1) * kDelay - kGap / 2);
    fleet.world.set_link(machine, fleet.machine(first), {});
    for (Duration past{}; past < 10400ms; past += env::Simulation::kRetransmission) {
      cut_off(first, kGap);
      reconnect(first, env::Simulation::kRetransmission - kGap);
    }
  }
  /// Completes `operation` before the request's next retransmission gets through.
  template <class T>
  T meanwhile(const std::function<Async<T>()>& operation) {
    cut_off(first, kGap);
    reconnect(first, 0s);
    const auto result = node::Fleet::begin(operation());
    fleet.world.run_for(100ms);
    REQUIRE(result->has_value());
    REQUIRE((*result)->ok());
    return *std::move(**result);
  }

  static constexpr Duration kGap = 30ms;
};

TEST_CASE_METHOD(LostRequest, "a late release() does not remove the lease of the next registration",
                 "[failover]") {
  auto web = add(1, 10min);
  lose_change_of([&] { web.release(); });
  web = meanwhile<Registration>([&] { return host->registry().add(web_service(2, 10min)); });
  fleet.world.run_for(30s);
  value_of(fleet, web.deregister());
  fleet.world.run_for(1s);
  CHECK(web_instances(fleet).empty());
}

TEST_CASE_METHOD(LostRequest, "a late change of maintenance mode does not undo the next one", "[failover]") {
  const bool enables_last = GENERATE(false, true);
  const auto web = add(1, 0s);
  value_of(fleet, web.set_maintenance(enables_last));
  lose_change_of([&] { node::Fleet::begin(web.set_maintenance(!enables_last, {}, {.timeout = 10s})); });
  meanwhile<Unit>([&] { return web.set_maintenance(enables_last); });
  fleet.world.run_for(2s);
  CHECK(web_instances(fleet) == (enables_last ? "c1:1 _service_maintenance:web " : "c1:1 "));
}

TEST_CASE_METHOD(LostRequest, "a late change does not undo the next one at the agent's other URL",
                 "[failover]") {
  host.emplace(machine, at_agents({"c1", fleet.machine(first).address()}));
  const auto web = add(1, 10min);
  env::DelayedTasks tasks(machine);
  lose_change_of([&] {
    // This timeout keeps the connection to the next URL out of the gaps.
    node::Fleet::begin(web.set_maintenance(true, {}, {.timeout = 1050ms}));
    tasks.run_after(400ms, [&] { fleet.world.pause(fleet.machine(first), 9s); });  // causes the move
  });
  meanwhile<Unit>([&] { return web.set_maintenance(false); });
  fleet.world.run_for(2s);
  CHECK(web_instances(fleet) == "c1:1 ");
}

TEST_CASE_METHOD(LostRequest, "a late report does not undo the next one", "[failover]") {
  ServiceSpec spec = web_service(1, 0s);
  spec.checks.push_back({.id = "ready", .probe = TtlCheck{1h}});
  const auto web = value_of(fleet, host->registry().add(spec));
  lose_change_of([&] { REQUIRE(web.report(Health::kPassing).ok()); });
  cut_off(first, kGap);
  reconnect(first, 0s);
  REQUIRE(web.report(Health::kCritical).ok());
  fleet.world.run_for(2s);
  CHECK(web_instances(fleet) == "c1:1 ready ");
}

TEST_CASE_METHOD(LostRequest, "a late deregistration does not remove a successor", "[failover]") {
  const bool registers_first = GENERATE(false, true);
  CAPTURE(registers_first);
  auto web = add(1, 0s);
  const FleetHost next(fleet.world.add_env("next"), at_two_clients());
  env::DelayedTasks tasks(machine);
  std::optional<Registration> successor;
  const auto take_over = [&] {
    next.registry().add(web_service(2, 10min)).then([&](Result<Registration> added) {
      successor = *std::move(added);
    });
  };
  lose_change_of(
      [&] {
        node::Fleet::begin(web.drain(0s));
        tasks.run_after(registers_first ? 2s : 10600ms, take_over);
      },
      3);
  REQUIRE(successor);
  fleet.world.run_for(2s);
  CHECK(web_instances(fleet) == "c1:2 ");
}

TEST_CASE("a late change at one agentless server does not undo the next one at another", "[failover]") {
  node::Fleet fleet(1, 3, [](agent::Config& config) { config.agentless.enabled = true; });
  fleet.world.run_for(20s);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, at_agents({"s1", "s2"}));
  const auto web = value_of(fleet, host.registry().add(web_service(1, 0s)));
  fleet.world.run_for(1s);
  fleet.world.set_link(machine, fleet.machine(0), {.min_delay = 100ms, .max_delay = 100ms});
  node::Fleet::begin(web.set_maintenance(true, {}, {.timeout = 1s}));
  fleet.world.run_for(250ms);  // the read has returned
  fleet.world.block(machine, fleet.machine(0));
  // As on Linux, the close arrives later than the retransmitted request.
  fleet.world.set_link(machine, fleet.machine(0), {.min_delay = 10s, .max_delay = 10s});
  fleet.world.run_for(8s);
  value_of(fleet, web.set_maintenance(false));
  fleet.world.unblock(machine, fleet.machine(0));
  fleet.world.run_for(30s);
  CHECK(web_instances(fleet) == "_agentless:1 ");
}

TEST_CASE("a paused agentless server does not apply a deregistration that another has applied",
          "[failover]") {
  node::Fleet fleet(1, 3, [](agent::Config& config) { config.agentless.enabled = true; });
  fleet.world.run_for(20s);
  const std::size_t follower = fleet.await_leader() == 0 ? 1 : 0, other = 1 - follower;
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine,
                       at_agents({fleet.machine(follower).address(), fleet.machine(other).address()}));
  const FleetHost next(fleet.world.add_env("next"), at_agents({"s3"}));
  auto web = value_of(fleet, host.registry().add(web_service(1, 0s)));
  fleet.world.run_for(1s);
  fleet.world.set_link(machine, fleet.machine(follower), {.min_delay = 100ms, .max_delay = 100ms});
  node::Fleet::begin(web.drain(0s));
  fleet.world.run_for(650ms);  // maintenance mode is on, and the next read has returned
  fleet.world.pause(fleet.machine(follower), 20s);
  fleet.world.run_for(15s);
  REQUIRE(web_instances(fleet, 2).empty());
  const auto successor = value_of(fleet, next.registry().add(web_service(2, 0s)));
  fleet.world.run_for(20s);
  CHECK(web_instances(fleet, 2) == "_agentless:2 ");
}

TEST_CASE("a paused agentless server does not apply a timed-out change to a successor", "[failover]") {
  node::Fleet fleet(1, 3, [](agent::Config& config) { config.agentless.enabled = true; });
  fleet.world.run_for(20s);
  const std::size_t leader = fleet.await_leader();
  env::SimEnv& follower = fleet.machine((leader + 1) % 3);
  env::SimEnv& machine = fleet.world.add_env("host");
  const FleetHost host(machine, at_agents({follower.address()}));
  const FleetHost next(fleet.world.add_env("next"), at_agents({fleet.machine(leader).address()}));
  const auto web = value_of(fleet, host.registry().add(web_service(1, 10min)));
  fleet.world.run_for(5s);
  fleet.world.set_link(machine, follower, {.min_delay = 100ms, .max_delay = 100ms});
  node::Fleet::begin(web.set_maintenance(true, {}, {.timeout = 1s}));
  fleet.world.run_for(250ms);  // the read has returned
  fleet.world.pause(follower, 4s);
  fleet.world.run_for(2s);
  const auto successor = value_of(fleet, next.registry().add(web_service(2, 10min)));
  fleet.world.run_for(30s);
  CHECK(web_instances(fleet, leader) == "_agentless:2 ");
}

TEST_CASE_METHOD(TwoClients, "a deregistration at the next agent does not discard the previous one's",
                 "[failover]") {
  auto web = add(1, 0s);
  fleet.world.run_for(1s);
  fleet.world.set_link(machine, fleet.machine(first), {.min_delay = 100ms, .max_delay = 100ms});
  node::Fleet::begin(web.drain(0s));
  fleet.world.run_for(650ms);  // maintenance mode is on, and the next read has returned
  cut_off(first, 12s);
  host.reset();
  reconnect(first, 5s);
  CHECK(web_instances(fleet).empty());
}

TEST_CASE_METHOD(TwoClients, "a registration that has timed out does not arrive after the outage",
                 "[failover]") {
  host.emplace(machine, at_agents({fleet.machine(first).address()}));
  auto web = add(1, 0s);
  value_of(fleet, web.deregister());
  cut_off(first, 0s);
  REQUIRE(code_of(fleet, host->registry().add(web_service(3, 0s), {.timeout = 1s})) == "unknown_outcome");
  fleet.world.run_for(5s);
  reconnect(first, 1min);
  CHECK(web_instances(fleet).empty());
}

TEST_CASE_METHOD(TwoClients,
                 "a deregistration that has timed out still arrives, and a later add() survives it",
                 "[failover]") {
  const bool exits = GENERATE(false, true);
  CAPTURE(exits);
  host.emplace(machine, at_agents({fleet.machine(first).address()}));
  auto web = add(1, 0s);
  fleet.world.set_link(machine, fleet.machine(first), {.min_delay = 100ms, .max_delay = 100ms});
  const auto removing = node::Fleet::begin(web.drain(0s));
  for (int i = 0; !web_instances(fleet).contains("maintenance"); ++i) {
    REQUIRE(i < 1000);
    fleet.world.run_for(1ms);
  }
  fleet.world.run_for(350ms);  // that response and the next read have returned
  cut_off(first, 0s);
  REQUIRE(fleet.eventually([&] { return removing->has_value(); }));
  REQUIRE((*removing)->status().code() == Code::kUnknownOutcome);
  if (exits) host.reset();
  reconnect(first, 20s);
  CHECK(web_instances(fleet).empty());
  if (exits) return;
  web = add(1, 0s);
  fleet.world.run_for(30s);
  value_of(fleet, fleet.agent(first).parts().local->deregister_service("web", {}));  // as if from a proxy
  fleet.world.run_for(11s);
  CHECK(web_instances(fleet) == "c1:1 ");
}

TEST_CASE_METHOD(TwoClients, "a cancelled registration does not arrive after the outage", "[failover]") {
  const auto web = add(1, 0s);
  fleet.world.run_for(1s);
  cut_off(first, 0s);
  std::stop_source stop;
  ServiceSpec other = web_service(3, 0s);
  other.id = "other";
  const auto adding = node::Fleet::begin(host->registry().add(other, {.stop = stop.get_token()}));
  fleet.world.run_for(500ms);
  stop.request_stop();
  fleet.world.run_for(100ms);
  fleet.world.pause(machine, 1min);
  reconnect(first, 30s);
  CHECK(web_instances(fleet) == "c1:1 ");
}

TEST_CASE_METHOD(TwoClients, "a change that is in flight at the exit arrives after a short outage",
                 "[failover]") {
  const bool deregisters = GENERATE(false, true);
  CAPTURE(deregisters);
  auto web = add(1, 0s);
  fleet.world.run_for(1s);
  fleet.world.set_link(machine, fleet.machine(first), {.min_delay = 100ms, .max_delay = 100ms});
  const auto changing = node::Fleet::begin(deregisters ? web.deregister() : web.set_maintenance(true));
  fleet.world.run_for(250ms);  // the read has returned
  web.release();
  cut_off(first, 1s);
  host.reset();
  fleet.world.run_for(2s);
  REQUIRE(web_instances(fleet) == "c1:1 ");
  reconnect(first, 5s);
  CHECK(web_instances(fleet) == (deregisters ? "" : "c1:1 _service_maintenance:web "));
}

}  // namespace
}  // namespace discovery::api
