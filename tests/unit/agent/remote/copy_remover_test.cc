// The copies of a registration that moves between agents leave behind.

#include "lib/agent/remote/copy_remover.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/agent/remote/link.h"
#include "lib/agent/remote/remote_agent.h"
#include "tests/unit/agent/remote/odd_world.h"

namespace discovery::remote {
namespace {

using namespace std::chrono_literals;

/// Two separate agents, and a program that reaches them by the name "agents".
struct TwoAgents : testing::RemoteWorld {
  explicit TwoAgents(std::vector<std::string> urls = {"http://agents:8500"}, std::string other_node = "two") {
    agent::Config config;
    config.node_name = std::move(other_node);
    other = node::testing::make_agent(other_machine, std::move(config));
    REQUIRE(other->start().ok());
    resolve_to(machine.address(), other_machine.address());
    backend = testing::connect(client, {.urls = std::move(urls)});
    remote = std::make_unique<RemoteAgent>(client, *backend);
    simulation.run_for(1s);
  }

  /// Machines named "agents" stand for the name's records.
  void resolve_to(const std::string& first, const std::string& second = {}) {
    first_record.set_address(first);
    second_record.set_address(second.empty() ? first : second);
  }
  /// Both stay reachable, but the next connection goes to `to`.
  void switch_name(const env::SimEnv& from, const env::SimEnv& to) {
    resolve_to(to.address());
    simulation.run_for(2s);  // lookups are cached
    simulation.reset_streams(client, from);
  }

  void add(const std::string& id, Duration lease = 1h) {
    model::ServiceSpec spec;
    spec.service.name = id;
    if (lease > 0s) {
      model::CheckSpec& check = spec.checks.emplace_back();
      check.id = "lease:" + id;
      check.ttl = lease;
      check.status = "passing";
    }
    REQUIRE(wait_for(remote->register_service(spec, {})).ok());
  }
  std::size_t services_at(node::AgentStack& stack) {
    return wait_for(stack.parts().local->services("", {}))->size();
  }
  /// As "first second".
  std::string counts() {
    return std::to_string(services_at(*agent)) + " " + std::to_string(services_at(*other));
  }
  std::ptrdiff_t warnings_with(const std::string& text) {
    return std::ranges::count_if(client.log_lines(), [&](const env::SimLogLine& line) {
      return line.level == Level::kWarn && line.message.contains(text);
    });
  }
  /// Waits as a program that exits does.
  bool settles_within(Duration limit) {
    const auto is_settled = std::make_shared<bool>(false);
    backend->link().when_settled([is_settled] { *is_settled = true; });
    return run_until([&] { return *is_settled; }, limit);
  }

  env::SimEnv& other_machine = simulation.add_env("other");
  env::SimEnv& spare_machine = simulation.add_env("spare");
  env::SimEnv& first_record = simulation.add_env("agents");
  env::SimEnv& second_record = simulation.add_env("agents");
  std::unique_ptr<node::AgentStack> other;
  std::unique_ptr<RemoteAgent> remote;
};

model::ServiceSpec successor_with_lease() {
  model::ServiceSpec successor;
  successor.service.name = "web";
  successor.service.port = 80;
  model::CheckSpec& lease = successor.checks.emplace_back();
  lease.id = "lease:web";
  lease.ttl = 1min;
  lease.status = "passing";
  return successor;
}

TEST_CASE("a move between the addresses of a name leaves no copy") {
  const Duration lease = GENERATE(Duration(0s), Duration(1h));
  const Duration outage = GENERATE(Duration(30s), Duration(10min));
  const bool deregisters = GENERATE(false, true);
  CAPTURE(lease, outage, deregisters);
  TwoAgents it;
  it.add("web", lease);
  it.simulation.block(it.client, it.machine);
  it.simulation.run_for(outage);
  REQUIRE(it.counts() == "1 1");
  if (deregisters) {
    REQUIRE(it.wait_for(it.remote->deregister_service("web", {})).ok());
    CHECK(it.settles_within(100ms));  // an exit does not wait for an agent that has failed
  }
  it.simulation.unblock(it.client, it.machine);
  it.simulation.run_for(15s);
  CHECK(it.counts() == (deregisters ? "0 0" : "0 1"));
}

TEST_CASE("a copy is removed from an address that the name has just lost") {
  TwoAgents it;
  it.add("web");
  it.switch_name(it.machine, it.other_machine);
  it.simulation.run_for(10s);
  CHECK(it.counts() == "0 1");
}

TEST_CASE("an exit right after a move removes the copies at the previous agent") {
  const Duration delay = GENERATE(Duration(0s), Duration(100ms));
  CAPTURE(delay);
  TwoAgents it;
  for (const char* id : {"a", "b", "c"}) it.add(id);
  it.switch_name(it.machine, it.other_machine);
  // The removal of one service is under way when the others are deregistered.
  it.simulation.set_link(it.client, it.machine, {.min_delay = 20ms, .max_delay = 20ms});
  it.simulation.run_for(delay);
  for (const char* id : {"c", "b", "a"}) REQUIRE(it.wait_for(it.remote->deregister_service(id, {})).ok());
  REQUIRE(it.settles_within(1s));
  it.remote.reset();
  CHECK(it.counts() == "0 0");
}

TEST_CASE("the removal of a copy is not retransmitted after its timeout") {
  const bool times_out = GENERATE(false, true);
  CAPTURE(times_out);
  TwoAgents it;
  it.add("web");
  it.switch_name(it.machine, it.other_machine);
  it.simulation.set_link(it.client, it.machine, {.min_delay = 100ms, .max_delay = 100ms});
  REQUIRE(it.wait_for(it.remote->deregister_service("web", {})).ok());
  it.simulation.run_for(450ms);  // it has connected, and the read has returned
  it.simulation.block(it.client, it.machine);
  it.simulation.run_for(times_out ? Limits().pulse_timeout : 100ms);
  it.remote.reset();
  it.simulation.unblock(it.client, it.machine);
  it.simulation.run_for(5s);
  CHECK(it.counts() == (times_out ? "1 0" : "0 0"));
}

TEST_CASE("an exit waits only briefly for an agent that has just fallen silent") {
  TwoAgents it;
  it.add("web");
  it.simulation.block(it.client, it.machine);
  REQUIRE(it.run_until(
      [&] { return it.backend->link().connections().current().address == it.other_machine.address(); }));
  REQUIRE(it.wait_for(it.remote->deregister_service("web", {})).ok());
  CHECK(it.settles_within(600ms));
}

TEST_CASE("an address that its name has lost gets no requests a minute after its last use") {
  const std::string delay = GENERATE("none", "outage", "pause");
  CAPTURE(delay);
  TwoAgents it;
  it.add("web");
  it.simulation.block(it.client, it.machine);
  it.resolve_to(it.other_machine.address());
  if (delay == "outage") it.simulation.block(it.client, it.other_machine);
  if (delay == "pause") it.simulation.pause(it.client, 2min);
  it.simulation.run_for(100s);
  it.stop_agent();
  int connections = 0;
  const auto stranger = std::move(*it.machine.listen({it.machine.address(), 8500}, {}));
  stranger->start([&](const std::unique_ptr<env::Stream>&) { ++connections; });
  it.simulation.unblock(it.client, it.machine);
  it.simulation.unblock(it.client, it.other_machine);
  it.simulation.run_for(5min);
  CHECK(it.services_at(*it.other) == 1);
  CHECK(connections == 0);
  CHECK(it.warnings_with("previous agent at " + it.machine.address()) == 1);
}

TEST_CASE("a copy is removed when its address returns to the name") {
  TwoAgents it;
  it.add("web", 0s);
  it.simulation.block(it.client, it.machine);
  it.resolve_to(it.other_machine.address());
  it.simulation.run_for(3min);
  it.simulation.unblock(it.client, it.machine);
  it.resolve_to(it.machine.address(), it.other_machine.address());
  it.simulation.run_for(20s);
  CHECK(it.counts() == "0 1");
}

TEST_CASE("a move back removes a service that was deregistered meanwhile") {
  TwoAgents it;
  it.add("web");
  it.simulation.block(it.client, it.machine);
  it.resolve_to(it.other_machine.address());
  it.simulation.run_for(3min);
  REQUIRE(it.wait_for(it.remote->deregister_service("web", {})).ok());
  it.simulation.unblock(it.client, it.machine);
  it.add("api");
  it.switch_name(it.other_machine, it.machine);
  it.simulation.run_for(30s);
  CHECK(it.counts() == "1 0");

  // The earlier failures no longer count against it.
  it.switch_name(it.machine, it.other_machine);
  REQUIRE(it.wait_for(it.remote->deregister_service("api", {})).ok());
  REQUIRE(it.settles_within(1s));
  CHECK(it.counts() == "0 0");
}

TEST_CASE("agents of different clusters share nothing, although their nodes have one name") {
  TwoAgents it({"http://agents:8500"}, "one");
  it.add("web");
  it.switch_name(it.machine, it.other_machine);
  it.simulation.run_for(10s);
  CHECK(it.counts() == "0 1");
}

TEST_CASE("a copy is removed although another process has the ID at the new agent") {
  TwoAgents it;
  it.add("web");
  REQUIRE(it.wait_for(it.other->parts().local->register_service(successor_with_lease(), {})).ok());
  it.switch_name(it.machine, it.other_machine);
  it.simulation.run_for(10s);
  CHECK(it.counts() == "0 1");
  REQUIRE(it.wait_for(it.other->parts().local->deregister_service("web", {})).ok());
  REQUIRE(it.wait_for(it.remote->update_check("lease:web", "passing", "", {})).ok());
  it.simulation.run_for(1s);
  CHECK(it.counts() == "0 1");
}

TEST_CASE("a move leaves another registration without a lease alone, with a warning") {
  TwoAgents it;
  it.add("web");
  model::ServiceSpec neighbour = successor_with_lease();
  neighbour.checks.clear();
  REQUIRE(it.wait_for(it.other->parts().local->register_service(neighbour, {})).ok());
  it.switch_name(it.machine, it.other_machine);
  it.simulation.run_for(5min);
  REQUIRE(it.wait_for(it.remote->deregister_service("web", {})).ok());
  CHECK(it.counts() == "0 1");
  CHECK(it.warnings_with("without a lease") == 1);
}

TEST_CASE("a service without a lease leaves no copy for a successor, and returns after it") {
  const bool expires = GENERATE(false, true);
  CAPTURE(expires);
  TwoAgents it;
  it.add("web", 0s);
  auto& local = *it.other->parts().local;
  REQUIRE(it.wait_for(local.register_service(successor_with_lease(), {})).ok());
  const auto port = [&] { return it.wait_for(local.services("", {}))->at(0).service->port; };
  it.switch_name(it.machine, it.other_machine);
  it.simulation.run_for(10s);
  REQUIRE(it.wait_for(it.remote->set_service_maintenance("web", true, "upgrade", {})).ok());
  it.simulation.run_for(30s);
  REQUIRE(it.counts() == "0 1");
  CHECK(port() == 80);

  if (!expires) REQUIRE(it.wait_for(local.deregister_service("web", {})).ok());
  it.simulation.run_for(expires ? 30s : 11s);
  REQUIRE(it.counts() == "0 1");
  CHECK(port() == 0);
  CHECK(std::ranges::count(*it.wait_for(local.checks("", {})), "_service_maintenance:web",
                           [](const auto& check) { return check->check_id.str(); }) == 1);
}

TEST_CASE("a registration returns if it was taken for a copy") {
  TwoAgents it({"http://agents:8500", "http://server:8500"});
  it.resolve_to(it.machine.address());
  it.add("web");
  it.stop_agent();
  it.resolve_to(it.spare_machine.address());
  it.simulation.run_for(2s);
  it.start_agent();
  REQUIRE(it.run_until([&] { return it.backend->link().connections().current().url == 1; }));
  it.resolve_to(it.machine.address());
  it.simulation.run_for(1min);
  CHECK(it.counts() == "1 0");
}

TEST_CASE("a copy is removed from the agent of a previous URL at its new address") {
  TwoAgents it({"http://agents:8500", "http://other:8500"});
  it.resolve_to(it.machine.address());
  it.add("web");
  it.simulation.block(it.client, it.machine);
  it.simulation.run_for(30s);
  REQUIRE(it.counts() == "1 1");

  // Another agent gets the copy, as if it had the first one's data directory.
  const auto successor = node::testing::make_agent(it.spare_machine, {});
  REQUIRE(successor->start().ok());
  model::ServiceSpec copy;
  copy.service.name = "web";
  model::CheckSpec& lease = copy.checks.emplace_back();
  lease.id = "lease:web";
  lease.ttl = 1h;
  lease.notes = it.wait_for(it.remote->checks("", {}))->at(0)->notes.str();
  REQUIRE(it.wait_for(successor->parts().local->register_service(copy, {})).ok());
  it.resolve_to(it.spare_machine.address());
  it.simulation.run_for(2min);
  CHECK(it.services_at(*successor) == 0);
  CHECK(it.services_at(*it.other) == 1);
}

TEST_CASE("a move between two addresses of one agent interrupts only a registration without checks") {
  const bool has_check = GENERATE(false, true);
  CAPTURE(has_check);
  TwoAgents it;
  agent::Config config;
  config.dev_mode = true;
  config.node_name = "local";
  config.node_id = "8d85027d-1b8b-63af-a8a8-08c1179ed0a4";
  config.bind_addr = it.client.address();
  config.client_addr = {"0.0.0.0"};
  const auto local =
      std::move(*node::AgentStack::create(it.client, std::move(config), {.dns_over_udp = false}));
  REQUIRE(local->start().ok());
  const auto move_to = [&](const std::string& address) {
    it.resolve_to(address);
    it.simulation.run_for(2s);
    it.simulation.reset_streams(it.client, it.machine);
    it.simulation.reset_streams(it.client, it.client);
    REQUIRE(it.wait_for(it.remote->fetch_self({}))->node_name == "local");
  };
  move_to("127.0.0.1");
  it.add("web", has_check ? 1h : 0h);
  testing::Seen seen;
  const auto watch = local->parts().backend->watch(testing::health_of("web"), {}, seen);
  it.simulation.run_for(1s);
  REQUIRE(seen.rows() == 1);
  seen.answers.clear();

  move_to("127.0.0.2");
  if (!has_check) {
    REQUIRE(it.run_until([&] { return !seen.answers.empty(); }));
    it.simulation.run_for(100ms);
    CHECK(seen.rows() == 1);
    seen.answers.clear();
  }
  it.simulation.run_for(2min);
  CHECK(seen.answers.empty());
  CHECK(it.services_at(*local) == 1);
  it.remote.reset();
}

TEST_CASE("a copy that another process has replaced stays") {
  TwoAgents it;
  it.add("web");
  it.simulation.block(it.client, it.machine);
  it.simulation.run_for(30s);
  model::ServiceSpec replacement;
  replacement.service.name = "web";
  replacement.replace_existing_checks = true;
  REQUIRE(it.wait_for(it.agent->parts().local->register_service(replacement, {})).ok());
  REQUIRE(it.wait_for(it.remote->deregister_service("web", {})).ok());
  it.simulation.unblock(it.client, it.machine);
  it.simulation.run_for(1min);
  CHECK(it.counts() == "1 0");
}

TEST_CASE("a registration whose response is lost is removed after a move") {
  const bool shares_name = GENERATE(false, true);
  const bool has_lease = GENERATE(false, true);
  CAPTURE(shares_name, has_lease);
  using Urls = std::vector<std::string>;
  TwoAgents it(shares_name ? Urls{"http://agents:8500"} : Urls{"http://server:8500", "http://other:8500"});
  it.simulation.set_link(it.client, it.machine, {.min_delay = 50ms, .max_delay = 50ms});
  model::ServiceSpec spec;
  spec.service.name = "web";
  model::CheckSpec& lease = spec.checks.emplace_back();
  lease.id = "lease:web";
  lease.ttl = 1h;
  if (!has_lease) spec.checks.clear();
  it.remote->register_service(spec, {}).then([](const Result<Unit>&) {});
  while (it.services_at(*it.agent) == 0) it.simulation.run_for(1ms);
  it.simulation.block(it.client, it.machine);
  it.simulation.reset_streams(it.client, it.machine);
  it.simulation.run_for(30s);
  REQUIRE(it.counts() == "1 1");
  it.simulation.unblock(it.client, it.machine);
  it.simulation.run_for(15s);
  CHECK(it.counts() == "0 1");
}

TEST_CASE_METHOD(OddWorld, "an agent that never shows a service is not flooded after a move") {
  answer = [](const std::string& head) { return Script{http(head.starts_with("PUT") ? 200 : 404, "")}; };
  env::SimEnv& first = world.add_env("first");
  const auto first_listener = std::move(*first.listen({first.address(), 8500}, {}));
  serve(*first_listener);
  const auto moving = testing::connect(client, {.urls = {"http://first:8500", "http://server:8500"}});
  RemoteAgent agent(client, *moving);
  model::ServiceSpec spec;
  spec.service.name = "web";
  agent.register_service(spec, {}).then([](const Result<Unit>&) {});
  world.run_for(5s);
  REQUIRE(count("/service/register") == 1);
  world.block(client, first);
  world.run_for(20s);
  CHECK(count("/service/register") > 1);
  CHECK(count("/service/register") < 10);
}

/// CopyRemover alone, with scripted agents at every loopback address.
struct ScriptedCopies : OddWorld {
  ScriptedCopies() { serve(*loopback); }
  void note_sent(const std::string& address, const std::string& id) {
    copies.ledger().note_sent({0, address}, id, {}, {}, std::nullopt);
  }

  const std::unique_ptr<env::Listener> loopback = std::move(*client.listen({"0.0.0.0", 8500}, {}));
  const Options options{.urls = {"http://localhost:8500"}};
  Link link{client, options, {*parse_server_url(options.urls.front())}, nullptr};
  CopyRemover::Intent intent = CopyRemover::Intent::kGone;
  CopyRemover copies{
      link, "1", {[this](const std::string&) { return intent; }, [](const std::string&) {}, {}}};
};

TEST_CASE_METHOD(ScriptedCopies, "only the latest agents are remembered") {
  answer = [](const std::string&) { return Script{http(404, "")}; };
  for (int agent = 1; agent <= 40; ++agent) {
    note_sent("127.0.0." + std::to_string(agent), "at-" + std::to_string(agent) + "-");
    world.run_for(1ms);
  }
  world.run_for(10s);
  CHECK(count("/at-") == 32);
  CHECK(count("/at-8-") == 0);
  CHECK(count("/at-9-") == 1);
}

TEST_CASE_METHOD(ScriptedCopies, "copies stay while a service moves, and a refusal slows their removal") {
  answer = [](const std::string&) { return Script{http(403, "Permission denied")}; };
  intent = CopyRemover::Intent::kMoving;
  note_sent("127.0.0.1", "web");
  copies.ledger().note_read(link.connections().current(), "web", {}, {}, {.site = {.node = "other"}});
  world.run_for(10s);
  CHECK(count("/web") == 0);
  intent = CopyRemover::Intent::kAtAgentInUse;
  world.run_for(30s);
  CHECK(count("/web") == 2);
}

}  // namespace
}  // namespace discovery::remote
