// The public interface over HTTP, in a simulated world: a program with a remote agent on one machine, an
// embedded agent that serves HTTP on another.

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/lock.h>
#include <discovery/testing/simulation.h>

namespace discovery::testing {
namespace {

using namespace std::chrono_literals;

struct RemoteWorld {
  Simulation simulation;
  std::unique_ptr<Agent> server;
  std::unique_ptr<Agent> client;

  explicit RemoteWorld(std::uint64_t seed = 1) : simulation(seed) {
    server = start({.http_listen = "10.0.0.1:8500", .advertise = "10.0.0.1"}, "server");
    client =
        start({.mode = Mode::kRemote, .data_dir = "/cache", .remote_urls = {"http://server:8500"}}, "client");
  }

  std::unique_ptr<Agent> start(AgentOptions options, const std::string& machine) {
    auto started = simulation.start(std::move(options), machine);
    INFO(started.status().to_string());
    REQUIRE(started.ok());
    return *std::move(started);
  }
  void restart_client() {
    client.reset();
    client =
        start({.mode = Mode::kRemote, .data_dir = "/cache", .remote_urls = {"http://server:8500"}}, "client");
  }

  template <class T>
  T take(Async<T> operation) {
    Result<T> result = simulation.wait(std::move(operation));
    INFO(result.status().to_string());
    REQUIRE(result.ok());
    return *std::move(result);
  }
};

TEST_CASE("what a remote agent registers is found here and there", "[remote_agent]") {
  RemoteWorld world;
  REQUIRE(world.simulation.run_until([&] { return world.simulation.wait(world.client->node()).ok(); }));
  REQUIRE(world.take(world.client->node()) == "server");
  Registry here = world.client->registry();
  Registry there = world.server->registry();
  {
    ServiceSpec web{.name = "web", .port = 8080, .tags = {"blue"}};
    web.checks.push_back({.probe = TtlCheck{1min}, .initial = Health::kPassing});
    Registration registration = world.take(here.add(web));
    REQUIRE(world.take(there.find("web")).value->size() == 1);
    REQUIRE(*world.take(here.find("web")).value->front() == *world.take(there.find("web")).value->front());
    REQUIRE(registration.report(Health::kCritical, "ill").ok());
    REQUIRE(world.simulation.run_until([&] { return world.take(there.find("web")).value->empty(); }));
  }
  REQUIRE(world.simulation.run_until(
      [&] { return world.take(there.find("web", {.passing_only = false})).value->empty(); }));
}

TEST_CASE("a replaced process leaves its successor's registration alone", "[remote_agent]") {
  RemoteWorld world;
  const std::string action = GENERATE("exit", "deregister", "drain", "maintenance", "release");
  const Duration old_lease = GENERATE(0s, 30s);
  CAPTURE(action, old_lease.count());
  const auto next = world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "next");
  std::optional<Registration> old =
      world.take(world.client->registry().add({.name = "web", .port = 1, .lease = old_lease}));
  const Registration successor = world.take(next->registry().add({.name = "web", .port = 2}));
  if (action == "deregister") world.take(old->deregister());
  if (action == "drain") world.take(old->drain(1s));
  if (action == "maintenance") world.take(old->set_maintenance(true));
  if (action == "release") old->release();
  old.reset();
  world.client.reset();
  world.simulation.run_for(1s);
  const auto found = world.take(world.server->registry().find("web")).value;
  REQUIRE(found->size() == 1);
  CHECK(found->front()->port == 2);
  CHECK_THAT(world.take(next->request({.path = "/v1/agent/checks"})).body, Catch::Contains("lease:web"));
}

TEST_CASE("a replaced process gets its ID back if the successor exits or crashes", "[remote_agent]") {
  RemoteWorld world;
  auto next = world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "next");
  const Registration old = world.take(world.client->registry().add({.name = "web", .port = 1}));
  world.simulation.run_for(1s);
  Registration successor = world.take(next->registry().add({.name = "web", .port = 2}));
  const auto port = [&] {
    const auto found = world.take(world.server->registry().find("web")).value;
    return found->empty() ? 0 : found->front()->port;
  };
  world.simulation.run_for(1min);
  CHECK(port() == 2);
  if (GENERATE(false, true)) {
    world.simulation.crash(std::move(next));
  } else {
    world.take(successor.deregister());
  }
  for (int tick = 0; tick < 450 && port() == 2; ++tick) world.simulation.run_for(100ms);
  for (int tick = 0; tick < 450; ++tick) {
    world.simulation.run_for(100ms);
    REQUIRE(port() != 2);
  }
  CHECK(port() == 1);
}

TEST_CASE("a replaced process without a lease leaves a released successor alone", "[remote_agent]") {
  RemoteWorld world;
  const auto next = world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "next");
  Registration old = world.take(world.client->registry().add({.name = "web", .port = 1, .lease = 0s}));
  Registration successor = world.take(next->registry().add({.name = "web", .port = 2}));
  world.take(old.set_maintenance(true));
  successor.release();
  world.simulation.run_for(1min);
  world.take(old.deregister());
  const auto found = world.take(world.server->registry().find("web")).value;
  REQUIRE(found->size() == 1);
  CHECK(found->front()->port == 2);
}

TEST_CASE("a replaced process without a lease reports only after its successor has gone", "[remote_agent]") {
  RemoteWorld world;
  const auto next = world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "next");
  ServiceSpec web{.name = "web", .checks = {{.probe = TtlCheck{10min}}}, .lease = 0s};
  Registration old = world.take(world.client->registry().add(web));
  web.lease = 30s;
  Registration successor = world.take(next->registry().add(web));
  REQUIRE(successor.report(Health::kCritical).ok());
  for (int second = 0; second < 30; ++second) {
    REQUIRE(old.report(Health::kPassing).ok());
    world.simulation.run_for(1s);
    REQUIRE(world.take(world.server->registry().find("web")).value->empty());
  }
  world.take(successor.deregister());
  REQUIRE(old.report(Health::kPassing).ok());
  world.simulation.run_for(1s);
  CHECK(world.take(world.server->registry().find("web")).value->size() == 1);
}

TEST_CASE("a removal does not overtake the next registration of its ID", "[remote_agent]") {
  RemoteWorld world;
  (void)world.take(world.client->registry().add({.name = "web"}));
  const Registration again = world.take(world.client->registry().add({.name = "web"}));
  world.simulation.run_for(1s);
  CHECK(world.take(world.server->registry().find("web")).value->size() == 1);
}

TEST_CASE("a late removal spares a successor", "[remote_agent]") {
  RemoteWorld world;
  Registration old = world.take(world.client->registry().add({.name = "web"}));
  world.simulation.cut("server", "client");
  REQUIRE_FALSE(world.simulation.wait(old.deregister()).ok());
  const Registration successor = world.take(world.server->registry().add({.name = "web"}));
  world.simulation.mend("server", "client");
  world.simulation.run_for(1min);
  CHECK(world.take(world.server->registry().find("web")).value->size() == 1);
}

TEST_CASE("the successor owns the ID after the agent has lost its state", "[remote_agent]") {
  RemoteWorld world;
  const auto next = world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "next");
  const Registration old = world.take(world.client->registry().add({.name = "web", .port = 1}));
  world.simulation.run_for(1s);
  const Registration successor = world.take(next->registry().add({.name = "web", .port = 2}));
  world.simulation.run_for(GENERATE(0s, 15s));  // before and after the old process notices
  world.simulation.cut("server", "next");
  world.simulation.crash(std::move(world.server));
  world.server = world.start({.http_listen = "10.0.0.1:8500", .advertise = "10.0.0.1"}, "server");
  world.simulation.run_for(20s);
  world.simulation.mend("server", "next");
  world.simulation.run_for(1min);
  const auto found = world.take(world.server->registry().find("web")).value;
  REQUIRE(found->size() == 1);
  CHECK(found->front()->port == 2);
}

TEST_CASE("if only one process has a lease, the first to register again owns the ID", "[remote_agent]") {
  RemoteWorld world;
  const bool first_has_lease = GENERATE(false, true);
  CAPTURE(first_has_lease);
  const auto next = world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "next");
  const Registration old = world.take(
      world.client->registry().add({.name = "web", .port = 1, .lease = first_has_lease ? 30s : 0s}));
  const Registration successor =
      world.take(next->registry().add({.name = "web", .port = 2, .lease = first_has_lease ? 0s : 30s}));
  world.simulation.cut("server", "next");
  world.simulation.crash(std::move(world.server));
  world.server = world.start({.http_listen = "10.0.0.1:8500", .advertise = "10.0.0.1"}, "server");
  world.simulation.run_for(1min);
  world.simulation.mend("server", "next");
  world.simulation.run_for(2min);
  const auto found = world.take(world.server->registry().find("web")).value;
  REQUIRE(found->size() == 1);
  CHECK(found->front()->port == 1);
}

TEST_CASE("maintenance mode is restored with the service", "[remote_agent]") {
  RemoteWorld world;
  Registration web = world.take(world.client->registry().add({.name = "web"}));
  world.take(web.set_maintenance(true, "disk"));
  world.simulation.crash(std::move(world.server));
  world.server = world.start({.http_listen = "10.0.0.1:8500", .advertise = "10.0.0.1"}, "server");
  auto watch = world.server->registry().watch("web", {.passing_only = false});
  world.take(watch.first());
  REQUIRE(world.simulation.run_until([&] { return !watch.latest().value->empty(); }));
  CHECK(watch.latest().value->front()->health == Health::kMaintenance);
  world.take(web.set_maintenance(false));
  CHECK(world.simulation.run_until([&] { return watch.latest().value->at(0)->health == Health::kPassing; }));
}

TEST_CASE("a lease is renewed on reconnection", "[remote_agent]") {
  RemoteWorld world;
  const Registration web = world.take(world.client->registry().add({.name = "web", .lease = 1h}));
  world.take(world.client->request({"PUT", "/v1/agent/check/fail/lease:web"}));
  world.simulation.cut("server", "client");
  world.simulation.run_for(1min);
  const auto passing = [&] { return !world.take(world.server->registry().find("web")).value->empty(); };
  REQUIRE_FALSE(passing());
  world.simulation.mend("server", "client");
  world.simulation.run_for(1min);
  CHECK(passing());
}

TEST_CASE("a page that exceeds the response limit is read in transactions", "[remote_agent]") {
  RemoteWorld world;
  const std::string value(500'000, 'x');
  for (int i = 100; i < 205; ++i) world.take(world.server->kv().put("big/" + std::to_string(i), value));
  const auto page = world.take(world.client->kv().list_page("big/", {"big/100", 103})).value;
  REQUIRE(page->size() == 103);
  CHECK(page->front().key == "big/101");
  CHECK(page->back().key == "big/203");
  CHECK(page->back().value.size() == value.size());
}

TEST_CASE("several are registered one by one, and taken back if one fails", "[remote_agent]") {
  RemoteWorld world;
  Registry registry = world.client->registry();
  const auto both = world.take(registry.add_all({{.name = "a"}, {.name = "b"}}));
  REQUIRE(world.take(world.server->registry().find("b")).value->size() == 1);
  ServiceSpec broken{.name = "d", .meta = {{"consul-x", "reserved"}}};
  REQUIRE_FALSE(world.simulation.wait(registry.add_all({{.name = "c"}, broken})).ok());
  REQUIRE(world.take(world.server->registry().find("c")).value->empty());
}

TEST_CASE("keys are written with their index over HTTP", "[remote_agent]") {
  RemoteWorld world;
  KVStore kv = world.client->kv();
  const Index index = world.take(kv.put({"a", "1"}));
  REQUIRE(index > 0);
  REQUIRE(world.take(kv.get("a")).value->value().modified == index);
  REQUIRE(world.simulation.wait(kv.put({.key = "a", .value = "2", .if_modified = 1})).status().code() ==
          Code::kConflict);
  REQUIRE(world.take(kv.put({.key = "a", .value = "2", .if_modified = index})) > index);
  REQUIRE(world.take(kv.commit({Put{"b", "1"}, Require{"a", world.take(kv.get("a")).meta.index}})) > index);
  world.take(kv.put({"big", std::string(300'000, 'x')}));
  REQUIRE(world.take(kv.get("big")).value->value().value.size() == 300'000);
  REQUIRE(world.take(kv.list("")).value->size() == 3);
}

TEST_CASE("a watch goes through an outage with the last known view", "[remote_agent]") {
  RemoteWorld world;
  const Registration registration = world.take(world.server->registry().add({.name = "web"}));
  auto watch = world.client->registry().watch("web");
  REQUIRE(world.take(watch.next()).view.value->size() == 1);
  world.simulation.cut("server", "client");
  REQUIRE(world.simulation.run_until([&] { return !watch.latest().meta.live; }, 1min));
  REQUIRE(watch.latest().value->size() == 1);
  REQUIRE(watch.latest().meta.as_of > std::chrono::system_clock::time_point());
  world.simulation.mend("server", "client");
  REQUIRE(world.simulation.run_until([&] { return watch.latest().meta.live; }, 1min));
}

TEST_CASE("a program that is started during an outage finds what was known before", "[remote_agent]") {
  RemoteWorld world;
  const Registration registration = world.take(world.server->registry().add({.name = "web", .port = 80}));
  {
    auto watch = world.client->registry().watch("web");
    REQUIRE(world.take(watch.next()).view.value->size() == 1);
    world.simulation.run_for(3s);
  }
  world.client.reset();
  world.simulation.cut("server", "client");
  world.restart_client();
  auto watch = world.client->registry().watch("web");
  REQUIRE(world.simulation.run_until([&] { return !watch.latest().value->empty(); }, 1min));
  REQUIRE_FALSE(watch.latest().meta.live);
  const View<Instances> found = world.take(world.client->registry().find("web"));
  REQUIRE_FALSE(found.meta.live);
  REQUIRE(found.value->front()->port == 80);
}

TEST_CASE("remote sessions are renewed, and lost by the local clock when they cannot be", "[remote_agent]") {
  RemoteWorld world;
  Session session = world.take(world.client->open_session({.ttl = 10s}));
  Held held = world.take(Lock(session, "lock").acquire());
  world.simulation.run_for(5min);
  REQUIRE(session.alive());
  REQUIRE(held.alive());
  REQUIRE(world.take(world.server->kv().get("lock")).value->value().session == session.id());

  std::optional<Duration> lost_at;
  const std::stop_callback lost(held.lost(), [&] { lost_at = world.simulation.now(); });
  const Duration cut_at = world.simulation.now();
  world.simulation.cut("server", "client");
  REQUIRE(world.simulation.run_until([&] { return !session.alive(); }, 1min));
  REQUIRE(world.simulation.now() - cut_at <= 10s);
  world.simulation.run_for(100ms);
  REQUIRE(lost_at.has_value());
  REQUIRE_FALSE(held.alive());
  // The server lets others have it at twice the TTL, and never before this holder knows.
  REQUIRE(world.simulation.run_until(
      [&] { return world.take(world.server->kv().get("lock")).value->value().session.empty(); }, 1min));
  REQUIRE(*lost_at < world.simulation.now());
}

TEST_CASE("a remote holder's locks pass to another at once when it is released", "[remote_agent]") {
  RemoteWorld world;
  Session session = world.take(world.client->open_session());
  Held held = world.take(Lock(session, "lock", "client").acquire());
  const std::uint64_t fence = held.fence();
  REQUIRE(fence > 0);
  Session other = world.take(world.server->open_session());
  std::optional<Result<Held>> waiting;
  Lock(other, "lock", "server").acquire().then([&](Result<Held> result) {
    waiting.emplace(std::move(result));
  });
  world.simulation.run_for(10s);
  REQUIRE_FALSE(waiting.has_value());
  REQUIRE(world.simulation.wait(std::move(held).release()).ok());
  REQUIRE(world.simulation.run_until([&] { return waiting.has_value(); }, 1s));
  REQUIRE((*waiting)->fence() > fence);
}

TEST_CASE("events are fired and heard over HTTP", "[remote_agent]") {
  RemoteWorld world;
  world.take(world.server->events().fire({.name = "deploy", .payload = "before"}));
  std::vector<std::string> heard;
  const Subscription subscription =
      world.client->events().subscribe("deploy", [&](const Event& event) { heard.push_back(event.payload); });
  world.simulation.run_for(1s);
  world.take(world.server->events().fire({.name = "deploy", .payload = "v1"}));
  REQUIRE_FALSE(world.take(world.client->events().fire({.name = "deploy", .payload = "v2"})).empty());
  world.take(world.server->events().fire({.name = "other"}));
  world.simulation.run_for(1s);
  REQUIRE(heard == std::vector<std::string>{"v1", "v2"});

  world.simulation.cut("server", "client");
  world.simulation.run_for(1min);
  world.take(world.server->events().fire({.name = "deploy", .payload = "v3"}));
  world.simulation.mend("server", "client");
  REQUIRE(world.simulation.run_until([&] { return heard.size() == 3; }));
  REQUIRE(heard.back() == "v3");
}

TEST_CASE("a remote agent that is not there says so, and goes on trying", "[remote_agent]") {
  Simulation simulation;
  auto client = simulation.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}}, "client");
  REQUIRE(client.ok());
  REQUIRE(simulation.wait((*client)->registry().find("web")).status().code() == Code::kUnavailable);
  REQUIRE(simulation.wait((*client)->node()).status().code() == Code::kUnavailable);
  auto watch = (*client)->registry().watch("web");
  REQUIRE(simulation.wait(watch.next()).status().code() == Code::kUnavailable);
  auto server = simulation.start({.http_listen = "10.0.0.2:8500", .advertise = "10.0.0.2"}, "server");
  REQUIRE(server.ok());
  REQUIRE(simulation.wait(watch.next()).ok());
}

TEST_CASE("a remote agent's metrics tell of its connections", "[remote_agent]") {
  RemoteWorld world;
  auto watch = world.client->registry().watch("web");
  world.take(watch.first());
  std::map<std::string, double> values;
  for (const Metric& metric : world.take(world.client->metrics())) values[metric.name] = metric.value;
  REQUIRE(values.at("remote.up") == 1);
  REQUIRE(values.at("remote.watches") == 1);
}

TEST_CASE("a watch whose connection was given up by the agent alone goes on soon", "[remote_agent]") {
  // The agent gives up after 15 s without a way; the next sign of life may come when there is one again.
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    RemoteWorld world(seed);
    auto watch = world.client->kv().watch("a");
    REQUIRE(world.simulation.run_until([&] { return watch.latest().meta.live; }));
    world.simulation.run_for(10100ms);
    world.simulation.cut("server", "client");
    world.take(world.server->kv().put({"a", "1"}));
    world.simulation.run_for(15500ms);
    world.simulation.mend("server", "client");
    REQUIRE(world.simulation.run_until([&] { return watch.latest().value->size() == 1; }, 30s));
  }
}

}  // namespace
}  // namespace discovery::testing
