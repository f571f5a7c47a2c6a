// Remote mode through the public headers alone, against the agent that the CONSUL_* variables name. It is
// linked with each of the two libraries, and tests/e2e/remote_mode.py runs both programs.

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/lock.h>
#include <discovery/resolver.h>

#include "tests/support/temporary_directory.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;

template <class T>
T value_of(Result<T> result) {
  INFO(result.status().to_string());
  REQUIRE(result.ok());
  return *std::move(result);
}

template <class T>
T result_of(Async<T> operation) {
  return value_of(operation.get());
}

template <class Condition>
bool eventually(Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + 30s;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(5ms);
  }
  return true;
}

AgentOptions remote_options() { return value_of(options_from_environment(std::getenv)); }

struct Connected {
  Connected() {
    result_of(agent->ready({.timeout = 30s}));
    REQUIRE(eventually([&] { return agent->node().get().ok(); }));
    result_of(kv.erase(Erase{.key = "test/", .prefix = true}));
  }

  std::unique_ptr<Agent> agent = value_of(Agent::start(remote_options()));
  KVStore kv = agent->kv();
  Registry registry = agent->registry();
};

TEST_CASE_METHOD(Connected, "keys are written, compared, committed and watched") {
  auto watch = kv.watch("test/");
  CHECK(result_of(watch.first()).value->empty());
  const Index index = result_of(kv.put("test/a", std::string("1\0two", 5)));
  CHECK(result_of(kv.get("test/a")).value->value().value.size() == 5);
  CHECK(kv.put(Put{.key = "test/a", .if_modified = index + 1}).get().status().code() == Code::kConflict);
  result_of(kv.commit({Require{"test/a", index}, Put{"test/b", "2"}, Put{"test/c", "3"}}));
  REQUIRE(eventually([&] { return watch.latest().value->size() == 3; }));
  result_of(kv.erase("test/b"));
  REQUIRE(eventually([&] { return watch.latest().value->size() == 2; }));
  CHECK(*watch.latest().value == *result_of(kv.list("test/")).value);
  CHECK(*result_of(kv.keys("test/")).value == std::vector<std::string>{"test/a", "test/c"});
}

TEST_CASE_METHOD(Connected, "services are registered, checked, watched, resolved and drained") {
  auto watch = registry.watch("web");
  const auto passing = [&](std::size_t count) {
    return eventually([&] { return watch.latest().value->size() == count; });
  };
  const auto healthy = std::make_shared<std::atomic<bool>>(true);
  const auto probe = [healthy](const std::stop_token&) {
    return *healthy ? Status() : Status(Code::kUnavailable, "down");
  };
  Registration reported = result_of(
      registry.add({.name = "web", .id = "web-1", .port = 1, .checks = {{.probe = TtlCheck{1min}}}}));
  Registration probed =
      result_of(registry.add({.name = "web",
                              .id = "web-2",
                              .port = 2,
                              .checks = {{.probe = CallCheck{.probe = probe, .interval = 100ms}}}}));
  REQUIRE(passing(1));
  REQUIRE(reported.report(Health::kPassing).ok());
  REQUIRE(passing(2));
  *healthy = false;
  REQUIRE(passing(1));

  Resolver resolver(watch.source());
  CHECK(value_of(resolver.call([](const Instance& instance) -> Result<int> { return instance.port; })) == 1);

  result_of(reported.drain(10ms));
  result_of(probed.deregister());
  CHECK(eventually([&] { return result_of(registry.find("web", {.passing_only = false})).value->empty(); }));
}

TEST_CASE_METHOD(Connected, "a process that exits deregisters its service, but not a successor's") {
  const auto ports = [&] {
    const auto all = result_of(registry.find("restarted", {.passing_only = false})).value;
    return all->empty() ? 0 : all->front()->port;
  };
  const auto run_until_exit = [&](const auto& meanwhile) {
    const auto process = value_of(Agent::start(remote_options()));
    const Registration own = result_of(process->registry().add({.name = "restarted", .port = 1}));
    REQUIRE(eventually([&] { return ports() == 1; }));
    meanwhile();
  };
  run_until_exit([] {});
  REQUIRE(eventually([&] { return ports() == 0; }));

  std::optional<Registration> successor;
  run_until_exit([&] { successor = result_of(registry.add({.name = "restarted", .port = 2})); });
  CHECK(result_of(agent->request({"GET", "/v1/agent/service/restarted"})).status == 200);
  CHECK(eventually([&] { return ports() == 2; }));
}

TEST_CASE_METHOD(Connected, "a lock passes to the next contender with a higher fence") {
  const Session first = result_of(agent->open_session());
  const Session second = result_of(agent->open_session());
  auto leader = LeaderElection::observe(kv, "test/leader");
  const auto leads = [&](const char* name) {
    return eventually([&] { return leader.latest().value->value_or(Leader()).value == name; });
  };
  Held held = result_of(LeaderElection(first, "test/leader", "one").campaign());
  REQUIRE(leads("one"));
  CHECK(Lock(second, "test/leader").try_acquire().get().status().code() == Code::kConflict);
  auto waiting = std::async(std::launch::async, [&] {
    return LeaderElection(second, "test/leader", "two").campaign({.timeout = 30s}).get();
  });
  CHECK(waiting.wait_for(200ms) == std::future_status::timeout);
  const std::uint64_t fence = held.fence();
  result_of(held.release());
  const Held next = value_of(waiting.get());
  CHECK(next.fence() > fence);
  REQUIRE(leads("two"));
  result_of(kv.erase("test/leader"));
  CHECK(eventually([&] { return next.lost().stop_requested(); }));
}

TEST_CASE_METHOD(Connected, "a semaphore admits as many holders as it has permits") {
  const auto acquire = [&] {
    return Semaphore(result_of(agent->open_session()), "test/pool", 2).try_acquire().get();
  };
  const Held first = value_of(acquire());
  const Held second = value_of(acquire());
  CHECK(acquire().status().code() == Code::kConflict);
}

TEST_CASE_METHOD(Connected, "more watches than blocking queries all see their change") {
  AgentOptions options = remote_options();
  options.max_blocking_queries = 8;
  const auto watcher = value_of(Agent::start(options));
  std::vector<Watch<std::optional<KvPair>>> watches;
  watches.reserve(12);
  for (int i = 0; i < 12; ++i) watches.push_back(watcher->kv().watch_key("test/" + std::to_string(i)));
  for (const auto& watch : watches) result_of(watch.first());
  for (int i = 0; i < 12; ++i) result_of(kv.put("test/" + std::to_string(i), "v"));
  for (auto& watch : watches) CHECK(eventually([&] { return watch.latest().value->has_value(); }));

  options.max_blocking_queries = 0;
  CHECK_THAT(Agent::start(options).status().message(), Catch::Contains("max_blocking_queries"));
}

TEST_CASE_METHOD(Connected, "events reach their subscribers") {
  CHECK(agent->events().fire({.name = "deploy", .node_filter = "("}).get().status().code() ==
        Code::kInvalidArgument);
  std::atomic<bool> received = false;
  const auto subscription =
      agent->events().subscribe("deploy", [&](const Event& event) { received = event.payload == "v2"; });
  CHECK(eventually([&] {
    result_of(agent->events().fire({.name = "deploy", .payload = "v2"}));
    std::this_thread::sleep_for(100ms);
    return received.load();
  }));
}

TEST_CASE_METHOD(Connected, "the agent judges the templates of prepared queries") {
  const PreparedQuerySpec query{.name = "q", .service = "web", .is_template = true, .regexp = "("};
  CHECK(registry.create_query(query).get().status().code() == Code::kInvalidArgument);
}

TEST_CASE_METHOD(Connected, "a snapshot is saved and verified") {
  CHECK(result_of(agent->save_snapshot()).starts_with("\x1f\x8b"));
}

TEST_CASE_METHOD(Connected, "views are saved in the data directory") {
  const test::TemporaryDirectory directory;
  AgentOptions options = remote_options();
  options.data_dir = directory.path();
  result_of(kv.put("test/saved", "v"));
  result_of(value_of(Agent::start(options))->kv().watch_key("test/saved").first());
  CHECK(std::distance(std::filesystem::directory_iterator(options.data_dir), {}) > 0);
}

TEST_CASE("the client library names the library that has the other modes", "[client_only]") {
  const Mode mode = GENERATE(Mode::kEmbedded, Mode::kClient, Mode::kServer);
  const Status status = Agent::start({.mode = mode}).status();
  CHECK(status.code() == Code::kFailedPrecondition);
  CHECK_THAT(status.message(), Catch::Contains("discovery::discovery"));
}

}  // namespace
}  // namespace discovery
