#include <stdexcept>
#include <thread>

#include <discovery/lock.h>
#include <discovery/resolver.h>
#include <discovery/testing/fixture.h>

#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

TEST_CASE("a fixture's changes have reached the watches when they return", "[fixture]") {
  testing::Fixture fixture;
  auto web = fixture.agent().registry().watch("web");
  auto key = fixture.agent().kv().watch_key("key");
  for (int round = 0; round < 20; ++round) {
    REQUIRE(fixture.add_instance({.name = "web", .id = "a"}).ok());
    REQUIRE(web.latest().value->size() == 1);
    REQUIRE(fixture.set_health("a", round % 2 == 0 ? Health::kCritical : Health::kMaintenance).ok());
    REQUIRE(web.latest().value->empty());
  }
  REQUIRE(fixture.set_health("a", Health::kPassing).ok());
  fixture.run_for(1h);
  CHECK(web.latest().value->size() == 1);
  REQUIRE(fixture.remove_instance("a").ok());
  CHECK(web.latest().value->empty());
  REQUIRE(fixture.put("key", "1").ok());
  CHECK(key.latest().value->has_value());
  REQUIRE(fixture.erase("key").ok());
  CHECK_FALSE(key.latest().value->has_value());
}

TEST_CASE("a fixture names mistakes and does not hang", "[fixture]") {
  CHECK_THROWS_WITH(testing::Fixture({.max_blocking_queries = 0}), Catch::Contains("max_blocking_queries"));
  testing::Fixture fixture;
  check_error(fixture.set_health("a", Health::kPassing), Code::kNotFound, "\"a\"");
  check_error(fixture.remove_instance("a"), Code::kNotFound, "\"a\"");
  check_error(fixture.add_instance({.name = "web", .checks = {{}}}), Code::kInvalidArgument, "checks");
  check_error(fixture.grant_term("leader"), Code::kDeadlineExceeded, "no candidate");
  auto watch = fixture.agent().kv().watch_key("key");
  value_of(watch.next().get());
  check_error(fixture.agent().with_timeout(watch.next(), 1s).get().status(), Code::kDeadlineExceeded,
              "deadline");
  check_error(watch.next().get().status(), Code::kDeadlineExceeded, "virtual time");
  Status in_callback;
  fixture.timers()->after(1s, [&] { in_callback = fixture.agent().node().get().status(); }, {});
  fixture.run_for(2s);
  CHECK(in_callback.code() == Code::kFailedPrecondition);
}

Async<int> succeed_on_retry(const Instance& /*instance*/, CallAttempt& attempt) {
  return attempt.number > 1 ? Async<int>(1) : Async<int>(Status(Code::kUnavailable, "down"));
}

TEST_CASE("a fixture's resolver pauses in virtual time", "[fixture]") {
  testing::Fixture fixture;
  REQUIRE(fixture.add_instance({.name = "web"}).ok());
  Resolver resolver(fixture.agent().registry().watch("web"), nullptr, {.retry = {.backoff = 2s}});
  const bool blocking = GENERATE(true, false);
  const auto block = [](const Instance& at, CallAttempt& attempt) {
    return succeed_on_retry(at, attempt).get();
  };
  const auto pauses = [&] {
    const Duration began = fixture.now();
    const Result<int> result = blocking ? resolver.call(block) : resolver.call_async(succeed_on_retry).get();
    return result.ok() && fixture.now() - began >= 1s && fixture.now() - began < 3s;
  };
  REQUIRE(pauses());  // without a first view
  CHECK(pauses());
  bool in_term = false;
  const Leadership leadership = value_of(lead(fixture.agent(), {.key = "leader"}, [&](const Term& term) {
    in_term = pauses();
    term.sleep_for(Duration::max());
  }));
  CHECK(fixture.run_until([&] { return in_term; }, 1min));
}

TEST_CASE("get() on a fixture's resolver never hangs", "[fixture]") {
  testing::Fixture fixture;
  for (const char* id : {"a", "b"}) REQUIRE(fixture.add_instance({.name = "web", .id = id}).ok());
  Resolver resolver(fixture.agent().registry().watch("web"));
  const auto read = [&](const Instance&) { return fixture.agent().kv().get("key"); };
  for (int round = 0; round < 2; ++round) CHECK(resolver.call_async(read).get().ok());

  Async<int>::Callback unanswered;
  const auto hang = [&](const Instance&, CallAttempt& attempt) {
    return attempt.hedge ? Async<int>(1)
                         : Async<int>::pending([&](auto done) { unanswered = std::move(done); });
  };
  CHECK(resolver.call_hedged(hang, 1min).get().ok());
  check_error(resolver.call_async(hang).get().status(), Code::kDeadlineExceeded, "virtual time");
  unanswered(Status(Code::kUnavailable, "late"));
  CHECK(resolver.stats().retries == 0);

  Status in_callback;
  fixture.timers()->after(1s, [&] { in_callback = resolver.call_async(read).get().status(); }, {});
  fixture.run_for(2s);
  CHECK(in_callback.code() == Code::kFailedPrecondition);
}

TEST_CASE("a fixture's resolver keeps its timeout without a first view", "[fixture]") {
  testing::Fixture fixture;
  fixture.pause("one", 3s);
  Resolver resolver(fixture.agent().registry().watch("web"), nullptr, {.timeout = 1s});
  CHECK(resolver.call([](const Instance&) { return Status(); }).code() == Code::kDeadlineExceeded);
  CHECK(fixture.paused("one"));
}

TEST_CASE("a fixture's resolver is observed on the test's thread and repeats its picks", "[fixture]") {
  struct Picks : Observer {
    void attempt_started(CallAttempt& attempt) override {
      if (std::this_thread::get_id() == test) ids += attempt.instance->id;
    }
    const std::thread::id test = std::this_thread::get_id();
    std::string ids;
  };
  const auto run = [] {
    testing::Fixture fixture;
    for (const char* id : {"a", "b", "c"}) REQUIRE(fixture.add_instance({.name = "web", .id = id}).ok());
    const auto picks = std::make_shared<Picks>();
    Resolver resolver(fixture.agent().registry().watch("web"), random_choice(), {.observer = picks});
    for (int i = 0; i < 20; ++i)
      value_of(resolver.call_async([](const Instance&) { return Async<int>(1); }).get());
    return picks->ids;
  };
  const std::string first = run();
  CHECK(first.size() == 20);
  CHECK(run() == first);
}

TEST_CASE("a resolver's blocking call works in a fixture", "[fixture]") {
  testing::Fixture fixture;
  for (const char* id : {"a", "b"}) REQUIRE(fixture.add_instance({.name = "web", .id = id}).ok());
  Resolver resolver(fixture.agent().registry().watch("web"), nullptr, {.timers = fixture.timers()});
  int attempts = 0;
  CHECK(resolver
            .call([&](const Instance&) {
              return ++attempts < 3 ? Status(Code::kUnavailable, "down") : Status();
            })
            .ok());
}

TEST_CASE("blocking leaders run in virtual time, and reproducibly", "[fixture]") {
  const auto run = [seed = GENERATE(1U, 2U, 3U)] {
    testing::Fixture fixture({}, seed);
    int beats = 0, running = 0;
    const auto work = [&, kv = fixture.agent().kv()](const Term& term) {
      ++running;
      while (term.sleep_for(1min)) beats += kv.put("beat", "x").get().ok() ? 1 : 0;
      (void)kv.erase("beat").get();
      --running;
    };
    REQUIRE(fixture.end_term("leader").ok());
    {
      const auto first = value_of(lead(fixture.agent(), {.key = "leader"}, work));
      const auto second = value_of(lead(fixture.agent(), {.key = "leader", .fast_failover = true}, work));
      for (int term = 1; term <= 3; ++term) {
        REQUIRE(fixture.end_term("leader").ok());
        fixture.run_for(1min);
        CHECK(running == 0);
        REQUIRE(fixture.grant_term("leader").ok());
        CHECK(running == 1);
        fixture.run_for(150s);
        CHECK(beats == 2 * term);
      }
    }
    CHECK(running == 0);
    return fixture.trace();
  };
  const std::uint64_t trace = run();
  const auto real = value_of(Agent::start());  // the host's threads do not matter
  CHECK(run() == trace);
}

TEST_CASE("a simulated leader's function follows its machine", "[fixture]") {
  std::optional<World> world(std::in_place);
  auto agent = value_of(world->start({.data_dir = "/data"}));
  int writes = 0;
  bool returned = false;
  const auto leadership = value_of(lead(*agent, {.key = "leader"}, [&, kv = agent->kv()](const Term& term) {
    while (kv.put("key", "x").get().ok() && term.sleep_for(1ms)) ++writes;
    (void)term.stopped().get();
    returned = true;
  }));
  REQUIRE(world->run_until([&] { return writes == 3; }));
  world->pause("one", 2s);
  world->run_for(1s);
  CHECK(writes == 3);
  world->run_for(1s + GENERATE(0, 1, 2, 3) * 700us);
  SECTION("a crash") {
    world->crash(std::move(agent));
    world->run_for(1s);
  }
  SECTION("the end of the simulation") {
    agent.reset();
    world.reset();
  }
  CHECK(returned);
}

TEST_CASE("a simulated leader's function may throw, or destroy its leadership", "[fixture]") {
  testing::Fixture fixture;
  int terms = 0;
  std::optional<Leadership> leadership;
  leadership = value_of(lead(fixture.agent(), {.key = "leader"}, [&](const Term&) {
    if (++terms == 1) throw std::runtime_error("failed");
    leadership.reset();
  }));
  fixture.run_for(1min);
  CHECK(terms == 2);
}

TEST_CASE("const handles read and write", "[fixture]") {
  const testing::Fixture fixture;
  const Agent& agent = fixture.agent();
  const KVStore kv = agent.kv();
  const Registry registry = agent.registry();
  const Events events = agent.events();
  value_of(kv.commit({Put{"key", "1"}}).get());
  CHECK(value_of(kv.list("").get()).value->size() == 1);
  const Registration service = value_of(registry.add({.name = "web"}).get());
  value_of(service.set_maintenance(true).get());
  CHECK(value_of(registry.find("web").get()).value->empty());
  value_of(events.fire({.name = "deploy"}).get());
  const Session session = value_of(agent.open_session().get());
  const Lock lock(session, "lock");
  CHECK(value_of(lock.try_acquire().get()).alive());
  value_of(session.close().get());
}

TEST_CASE("a wait that reaches the virtual time limit leaves its watch usable", "[fixture]") {
  testing::Fixture fixture;
  auto watch = fixture.agent().kv().watch_key("key");
  value_of(watch.next().get());
  for (const char* value : {"1", "2"}) {
    check_error(watch.next().get().status(), Code::kDeadlineExceeded, "virtual time");
    REQUIRE(fixture.put("key", value).ok());
    CHECK(watch.next().get().ok());
  }
}

TEST_CASE("a leader's function is released although its executor never runs again", "[fixture]") {
  const auto captured = std::make_shared<int>();
  {
    World world;
    auto agent = value_of(world.start());
    const auto leadership = value_of(
        lead_async(*agent, {.key = "leader"}, [captured](const Term& term) { return term.stopped(); }));
    world.run_for(1s);
    REQUIRE(leadership.leading());
    agent.reset();
  }
  CHECK(captured.use_count() == 1);
}

}  // namespace
}  // namespace discovery::recipes_test
