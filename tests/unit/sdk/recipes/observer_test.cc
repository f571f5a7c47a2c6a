#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <future>
#include <mutex>
#include <stdexcept>

#include <discovery/live_config.h>
#include <discovery/testing/fixture.h>

#include "lib/foundation/base/exiting.h"
#include "lib/sdk/api/observer_queue.h"
#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

using ChangeKind = StateChange::Kind;
using ChangeKinds = std::vector<ChangeKind>;

/// Records each change, calls `after`, and throws.
struct ChangeLog : Observer {
  void state_changed(const StateChange& change) override {
    {
      const std::lock_guard lock(mutex);
      changes.push_back(change);
    }
    if (after) after();
    throw std::runtime_error("the observer failed");
  }
  ChangeKinds of(const std::string& subject) {
    const std::lock_guard lock(mutex);
    ChangeKinds kinds;
    for (const StateChange& change : changes) {
      if (change.subject == subject) kinds.push_back(change.kind);
    }
    return kinds;
  }

  std::function<void()> after;
  std::mutex mutex;
  std::vector<StateChange> changes;
};

Leadership lead_until_stopped(const Agent& agent, const std::string& key) {
  return value_of(lead(agent, {.key = key}, [](const Term& term) { term.sleep_for(Duration::max()); }));
}

TEST_CASE("an outage and its end are observed once, and counted", "[observer]") {
  const bool remote = GENERATE(true, false);
  CAPTURE(remote);
  World world;
  const auto log = std::make_shared<ChangeLog>();
  const auto server = value_of(world.start(
      {.mode = Mode::kServer, .data_dir = "/data", .http_listen = "10.0.0.1:8500", .bootstrap_expect = 1},
      "server"));
  const auto agent = value_of(world.start(
      remote ? AgentOptions{.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}, .observer = log}
             : AgentOptions{.mode = Mode::kClient, .join = {"server"}, .observer = log},
      "app"));
  value_of(world.wait(agent->ready({.timeout = 30s})));
  const auto service = value_of(world.wait(agent->registry().add({.name = "web"})));
  const auto session = value_of(world.wait(agent->open_session({.ttl = 150s, .outlive_agent = true})));
  const auto instances = agent->registry().watch("db");
  const auto keys = agent->kv().watch("config/");
  const Leadership leadership = lead_until_stopped(*agent, "leader");
  world.run_for(30s);
  world.cut("server", "app");
  world.run_for(45s);
  world.mend("server", "app");
  world.run_for(5min);

  CHECK(log->of(remote ? "http://server:8500" : "dc1") ==
        ChangeKinds{ChangeKind::kConnected, ChangeKind::kDisconnected, ChangeKind::kConnected});
  for (const char* subject : {"db", "config/"})
    CHECK(log->of(subject) == ChangeKinds{ChangeKind::kWatchFailed, ChangeKind::kWatchRecovered});
  const ChangeKinds renewals{ChangeKind::kRenewalFailed, ChangeKind::kRenewalRecovered};
  CHECK(log->of(session.id()) == renewals);
  CHECK(log->of("web") == (remote ? renewals : ChangeKinds()));
  CHECK(log->of("leader") ==
        ChangeKinds{ChangeKind::kTermStarted, ChangeKind::kTermEnded, ChangeKind::kTermStarted});
  CHECK_THAT(prometheus_text(value_of(world.wait(agent->metrics()))),
             Catch::Contains("\ndiscovery_agent_state_changes{kind=\"watch_failed\"} 2\n"));
}

TEST_CASE("a refused renewal is observed with its cause", "[observer]") {
  World world;
  const auto log = std::make_shared<ChangeLog>();
  const auto server = value_of(world.start({.http_listen = "127.0.0.1:8500",
                                            .token = "root",
                                            .acl = {.enabled = true, .initial_management_token = "root"}}));
  value_of(world.wait(server->ready({.timeout = 30s})));
  const auto agent = value_of(world.start({.mode = Mode::kRemote, .token = "root", .observer = log}));
  const auto service = value_of(world.wait(agent->registry().add({.name = "web"})));
  value_of(world.wait(agent->set_token("deleted")));
  world.run_for(20s);
  REQUIRE(log->of("web") == ChangeKinds{ChangeKind::kRenewalFailed});
  CHECK(log->changes.back().cause.code() == Code::kUnauthenticated);
  value_of(world.wait(agent->set_token("root")));
  world.run_for(20s);
  CHECK(log->changes.back().kind == ChangeKind::kRenewalRecovered);
}

TEST_CASE("an invalid configuration is observed", "[observer]") {
  const auto log = std::make_shared<ChangeLog>();
  testing::Fixture fixture({.observer = log});
  REQUIRE(fixture.put("limit", "many").ok());
  const auto config = watch_config<int>(fixture.agent().kv(), "limit",
                                        [](std::string_view text) { return std::stoi(std::string(text)); });
  fixture.run_for(1s);
  REQUIRE(fixture.put("limit", "1").ok());
  CHECK(log->of("limit") == ChangeKinds{ChangeKind::kWatchFailed, ChangeKind::kWatchRecovered});
}

TEST_CASE("a lost term is observed before its function returns", "[observer]") {
  const auto log = std::make_shared<ChangeLog>();
  testing::Fixture fixture({.observer = log});
  auto gate = fixture.agent().kv().watch_key("gate");
  value_of(gate.next().get());
  const auto leadership =
      value_of(lead(fixture.agent(), {.key = "leader"}, [&](const Term&) { (void)gate.next().get(); }));
  REQUIRE(fixture.grant_term("leader").ok());
  REQUIRE(fixture.end_term("leader").ok());
  check_error(log->changes.back().cause, Code::kUnavailable, "lost");
  REQUIRE(fixture.put("gate", "open").ok());
  CHECK(log->of("leader") == ChangeKinds{ChangeKind::kTermStarted, ChangeKind::kTermEnded});
}

TEST_CASE("a stopping agent delivers its last changes and releases the observer", "[observer]") {
  World world;
  const auto log = std::make_shared<ChangeLog>();
  Candidate candidate(world, "one", {}, {.observer = log});
  world.run_for(1s);
  candidate.kill();
  REQUIRE(log->of("leader") == ChangeKinds{ChangeKind::kTermStarted, ChangeKind::kTermEnded});
  CHECK(log->changes.back().cause.code() == Code::kCancelled);
  CHECK_FALSE(Agent::start({.mode = Mode::kRemote, .remote_urls = {}, .observer = log}).ok());
  CHECK(log.use_count() == 1);
}

TEST_CASE("a global agent does not call its observer while globals are destroyed", "[observer]") {
  struct Globals {
    ~Globals() {
      leadership.reset();
      agent.reset();
      ::_exit(log->of("leader") == ChangeKinds{ChangeKind::kTermStarted} ? 0 : 1);
    }
    std::shared_ptr<ChangeLog> log = std::make_shared<ChangeLog>();
    std::unique_ptr<Agent> agent = value_of(Agent::start({.observer = log}));
    std::optional<Leadership> leadership = lead_until_stopped(*agent, "leader");
  };
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    static Globals globals;
    (void)eventually([] { return !globals.log->of("leader").empty(); });
    std::exit(2);  // NOLINT(concurrency-mt-unsafe): what is tested
  }
  int status = -1;
  CHECK((::waitpid(child, &status, 0) == child && status == 0));
}

TEST_CASE("a blocked observer holds up neither the agent, nor its end, nor a forked child", "[observer]") {
  std::promise<void> release;
  const auto log = std::make_shared<ChangeLog>();
  log->after = [gate = release.get_future().share()] { gate.wait(); };
  auto agent = value_of(Agent::start({.observer = log}));
  for (int term = 0; term < 2; ++term) {
    const Leadership leadership = lead_until_stopped(*agent, "leader");
    REQUIRE(eventually([&] { return leadership.leading() && !log->of("leader").empty(); }));
  }
  value_of(agent->kv().watch_key("leader").next().get());
  CHECK_THAT(prometheus_text(value_of(agent->metrics().get())), Catch::Contains("{kind=\"term_ended\"} 2\n"));

  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  agent.reset();
  if (child == 0) ::_exit(0);
  int status = -1;
  CHECK((::waitpid(child, &status, 0) == child && status == 0));
  release.set_value();
  CHECK(eventually([&] { return log.use_count() == 1; }));
  CHECK(log->of("leader").size() == 1);
}

TEST_CASE("an observer may use its agent and destroy it", "[observer]") {
  std::promise<void> started;
  std::promise<Status> written;
  const auto log = std::make_shared<ChangeLog>();
  auto agent = value_of(Agent::start({.observer = log}));
  log->after = [&, gate = started.get_future().share()] {
    gate.wait();
    const Status status = agent->kv().put("seen", "yes").get().status();
    agent.reset();
    written.set_value(status);
  };
  const Leadership leadership = lead_until_stopped(*agent, "leader");
  started.set_value();
  CHECK(written.get_future().get().ok());
  CHECK(eventually([&] { return log.use_count() == 1; }));
}

TEST_CASE("changes that an exit() in a callback causes do not reach the observer", "[observer]") {
  const auto log = std::make_shared<ChangeLog>();
  const auto queue = std::make_shared<api::ObserverQueue>();
  REQUIRE(queue->start(log, nullptr).ok());
  base::loop_is_exiting() = true;
  queue->state_changed({ChangeKind::kTermEnded, "leader"});
  base::loop_is_exiting() = false;
  queue->close(1min);
  CHECK(log->changes.empty());
}

TEST_CASE("a full observer queue drops the oldest changes, and counts all", "[observer]") {
  std::promise<void> release;
  const auto log = std::make_shared<ChangeLog>();
  log->after = [gate = release.get_future().share()] { gate.wait(); };
  const auto queue = std::make_shared<api::ObserverQueue>();
  REQUIRE(queue->start(log, nullptr).ok());
  queue->state_changed({ChangeKind::kConnected, "first"});
  CHECK(eventually([&] { return !log->of("first").empty(); }));
  for (int i = 0; i < 5000; ++i) queue->state_changed({ChangeKind::kWatchFailed, std::to_string(i)});
  release.set_value();
  queue->close(1min);
  REQUIRE(log->changes.size() == 4097);
  CHECK(log->changes[1].subject == "904");
  std::vector<Metric> metrics;
  queue->append_metrics(metrics);
  CHECK_THAT(prometheus_text(metrics),
             Catch::Contains("_dropped 904\n") && Catch::Contains("\"watch_failed\"} 5000\n"));
}

TEST_CASE("Prometheus text groups, escapes and adds up metrics", "[observer]") {
  const Metric calls{"a.calls", {{"to-service", "\"x\"\n"}}, MetricKind::kCounter, 2};
  CHECK(prometheus_text({}).empty());
  CHECK(prometheus_text(
            {calls, {"up", {}, MetricKind::kGauge, 1}, {"time", {}, MetricKind::kSample, 1.5, 3}, calls}) ==
        R"(# HELP discovery_a_calls discovery_a_calls
# TYPE discovery_a_calls counter
discovery_a_calls{to_service="\"x\"\n"} 4
# HELP discovery_time discovery_time
# TYPE discovery_time summary
discovery_time_sum 1.5
discovery_time_count 3
# HELP discovery_up discovery_up
# TYPE discovery_up gauge
discovery_up 1
)");
}

TEST_CASE("Prometheus text is valid with any labels", "[observer]") {
  const auto text = [](Labels labels) { return prometheus_text({{"up", std::move(labels)}}); };
  CHECK_THAT(text({{"a", "caf\xe9 \u00e9"}}), Catch::Contains("{a=\"caf\ufffd \u00e9\"}"));
  CHECK_THAT(text({{"", "1"}, {"__name__", "2"}}), Catch::Contains(R"({_="1",__name___="2"})"));
  CHECK_THAT(text({{"a.b", "1"}, {"a:b", "2"}, {"a_b", "3"}}),
             Catch::Contains(R"({a_b="1",a_b_="2",a_b__="3"})"));
}

TEST_CASE("a configuration that is still invalid after an outage is observed as failing", "[observer]") {
  World world;
  const auto log = std::make_shared<ChangeLog>();
  const auto server = value_of(world.start({.http_listen = "10.0.0.1:8500"}, "server"));
  const auto agent = value_of(
      world.start({.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}, .observer = log}, "app"));
  const auto config = watch_config<int>(agent->kv(), "limit",
                                        [](std::string_view text) { return std::stoi(std::string(text)); });
  const auto outage = [&](const char* value) {
    world.cut("server", "app");
    world.run_for(1min);
    value_of(world.wait(server->kv().put("limit", value)));
    log->changes.clear();
    world.mend("server", "app");
    world.run_for(1min);
    return log->of("limit");
  };
  for (int round = 0; round < 3; ++round)
    CHECK(outage("many") == ChangeKinds{ChangeKind::kWatchRecovered, ChangeKind::kWatchFailed});
  CHECK(outage("1") == ChangeKinds{ChangeKind::kWatchRecovered});
}

}  // namespace
}  // namespace discovery::recipes_test
