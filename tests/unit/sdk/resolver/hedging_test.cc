#include <atomic>
#include <future>
#include <limits>
#include <set>
#include <stdexcept>
#include <thread>

#include <catch2/catch.hpp>

#include <discovery/resolver.h>
#include <discovery/testing/simulation.h>

#include "lib/sdk/resolver/timer_threads.h"
#include "tests/unit/foundation/balance/fleet.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;

Resolver::Source fixed_source(std::size_t count) {
  return [view = fleet::view(count)] { return View<Instances>{{}, view}; };
}

/// Calls in virtual time. Each attempt follows the next step of a script, and returns its number.
struct ScriptedCalls {
  struct Step {
    Duration takes;
    Code code = Code::kOk;
  };

  explicit ScriptedCalls(std::size_t instances, ResolverOptions options = {},
                         BalancerPtr policy = round_robin())
      : resolver(fixed_source(instances), std::move(policy), [&] {
          options.timers = timers;
          options.seed = 1;
          return options;
        }()) {}

  Async<std::size_t> attempt(const Instance& instance, Step step) {
    const std::size_t number = tried.size();
    tried.push_back(instance.id);
    const std::stop_source stop;
    const auto start = [this, step, number, token = stop.get_token()](Async<std::size_t>::Callback callback) {
      const auto done = std::make_shared<Async<std::size_t>::Callback>(std::move(callback));
      const auto on_stop = std::make_shared<std::stop_callback<std::function<void()>>>(token, [this, done] {
        if (!*done) return;
        ++stopped;
        std::exchange(*done, nullptr)(Status(Code::kCancelled, "stopped"));
      });
      const auto end = [done, on_stop, step, number] {
        using R = Result<std::size_t>;
        if (*done)
          std::exchange(*done, nullptr)(step.code == Code::kOk ? R(number) : R(Status(step.code, "failed")));
      };
      timers->after(step.takes, end, {});
    };
    return Async<std::size_t>::stoppable(start, stop);
  }

  Async<std::size_t> operation(const std::vector<Step>& script, const Routing& routing = {}) {
    tried.clear();
    return resolver.call_hedged(
        [this, script](const Instance& at) { return attempt(at, script.at(tried.size())); }, 10ms, routing);
  }

  Result<std::size_t> call(const std::vector<Step>& script, const Routing& routing = {}) {
    const Duration began = world.now();
    auto result = world.wait(operation(script, routing));
    took = world.now() - began;
    return result;
  }

  testing::Simulation world{1};
  std::shared_ptr<TimerClock> timers = world.timers();
  Resolver resolver;
  std::vector<std::string> tried;
  int stopped = 0;
  Duration took{};
};

TEST_CASE("a slow attempt is hedged at other instances, and the losers are stopped", "[hedging]") {
  ScriptedCalls calls(5);
  CHECK(*calls.call({{9ms}}) == 0);
  calls.world.run_for(1s);
  CHECK(calls.tried.size() == 1);
  CHECK(*calls.call({{1s}, {2ms}}) == 1);
  CHECK(calls.took == 12ms);
  CHECK(calls.stopped == 1);
  CHECK(*calls.call({{50ms}, {1s}, {1s}}) == 0);
  CHECK(std::set(calls.tried.begin(), calls.tried.end()).size() == 3);
  CHECK(calls.stopped == 3);
  CHECK(calls.resolver.stats().hedges == 3);
  CHECK(calls.resolver.stats().failures == 0);
}

TEST_CASE("a hedge never goes to an instance that the call has tried", "[hedging]") {
  ScriptedCalls calls(2, {.attempts = 5});
  CHECK(*calls.call({{1s}, {1s}}) == 0);
  CHECK(calls.tried.size() == 2);
  CHECK(calls.resolver.stats().hedges == 1);
}

TEST_CASE("a failed attempt does not end a call that has another in progress", "[hedging]") {
  ScriptedCalls calls(5, {.attempts = 2});
  CHECK(*calls.call({{50ms}, {1ms, Code::kUnavailable}}) == 0);
  CHECK(*calls.call({{11ms, Code::kInternal}, {5ms}}) == 1);
  CHECK(*calls.call({{50ms}}) == 0);  // the hedge throws, because the script has no step for it
  CHECK(calls.call({{50ms, Code::kInternal}, {1ms, Code::kUnavailable}}).status().code() == Code::kInternal);
  CHECK(calls.call({{50ms}, {1ms, Code::kNotFound}}).status().code() == Code::kNotFound);
  CHECK(calls.took == 11ms);
}

TEST_CASE("a retry restarts the hedging delay", "[hedging]") {
  ScriptedCalls calls(5);
  CHECK(*calls.call({{6ms, Code::kUnavailable}, {1s}, {1ms}}) == 2);
  CHECK(calls.took == 17ms);
}

TEST_CASE("hedges and retries share one budget", "[hedging]") {
  ScriptedCalls calls(5, {.attempts = 2, .retry_ratio = 0.05, .min_retries_per_second = 0});
  for (int i = 0; i < 200; ++i) REQUIRE(calls.call({{20ms}, {20ms}}).ok());
  CHECK(calls.resolver.stats().hedges == 10);
  CHECK(calls.resolver.stats().refused_hedges == 190);
  CHECK(!calls.call({{1ms, Code::kUnavailable}, {1ms}}).ok());
}

TEST_CASE("no hedge starts after the deadline or a stop request", "[hedging]") {
  ScriptedCalls calls(5);
  CHECK(*calls.call({{50ms}, {1ms}}, {.timeout = 10ms}) == 0);
  auto operation = calls.operation({{1s}, {1s}, {1s}});
  calls.timers->after(15ms, [stop = operation.stop_source()]() mutable { stop.request_stop(); }, {});
  const auto result = calls.world.wait(std::move(operation));
  CHECK(result.status().code() == Code::kCancelled);
  calls.world.run_for(2s);
  CHECK(calls.tried.size() == 2);
  CHECK(calls.stopped == 2);
}

TEST_CASE("the balancer learns that an instance which loses to hedges is slow", "[hedging]") {
  ScriptedCalls calls(5, {}, least_loaded());
  const auto attempt = [&](const Instance& at) { return calls.attempt(at, {at.id == "i0" ? 1000ms : 1ms}); };
  for (int i = 0; i < 500; ++i) REQUIRE(calls.world.wait(calls.resolver.call_hedged(attempt, 10ms)).ok());
  CHECK(calls.resolver.stats().hedges == 1);
}

TEST_CASE("hedging ejects a dead instance, but none that only loses every race", "[hedging]") {
  const bool dead = GENERATE(true, false);
  const Duration timeout = GENERATE(Duration(), Duration(100ms));
  ScriptedCalls calls(3, {.timeout = timeout, .retry_ratio = 1}, eject_outliers(round_robin()));
  int at_first = 0;
  const auto attempt = [&](const Instance& at, Duration left) {
    if (at.id != "i0") return calls.attempt(at, {1ms});
    ++at_first;
    return calls.attempt(at, dead ? ScriptedCalls::Step{left > 0s ? left : 1h, Code::kDeadlineExceeded}
                                  : ScriptedCalls::Step{50ms});
  };
  for (int i = 0; i < 600; ++i) {
    if (i == 500) at_first = 0;
    REQUIRE(calls.world.wait(calls.resolver.call_hedged(attempt, 10ms)).ok());
  }
  CHECK((at_first == 0) == dead);
}

TEST_CASE("a stopped loser does not reset its instance's failures", "[hedging]") {
  ScriptedCalls calls(2, {},
                      eject_outliers(consistent_hash({.load_percent = 0}), {.consecutive_failures = 2}));
  CHECK(!calls.call({{1ms, Code::kInternal}}).ok());
  const std::string failing = calls.tried[0];
  CHECK(*calls.call({{1s}, {1ms}}) == 1);
  CHECK(!calls.call({{1ms, Code::kInternal}}).ok());
  CHECK((*calls.resolver.pick())->id != failing);
}

TEST_CASE("a completion callback may throw on the timer's thread", "[hedging]") {
  Resolver resolver(fixed_source(2));
  Async<int>::Callback first;
  std::atomic<int> attempts = 0;
  std::promise<void> completed;
  const auto attempt = [&](const Instance&) {
    if (attempts++ > 0) return Async<int>(2);
    return Async<int>::pending([&](auto done) { first = std::move(done); });
  };
  auto completion = completed.get_future();
  resolver.call_hedged(attempt, 20ms).then([&](const Result<int>&) {
    completed.set_value();
    throw std::runtime_error("boom");
  });
  CHECK(completion.wait_for(30s) == std::future_status::ready);
  std::exchange(first, nullptr)(1);
}

TEST_CASE("obsolete timers do not pile up behind a pending one", "[hedging]") {
  const auto timers = resolver::make_timer_threads();
  const auto captured = std::make_shared<int>();
  timers->after(1h, [] {}, {});
  for (int i = 0; i < 10000; ++i) {
    std::stop_source finished;
    timers->after(
        1h, [captured] {}, finished.get_token());
    finished.request_stop();
  }
  CHECK(captured.use_count() < 100);
}

TEST_CASE("calls complete however many others block in the observer", "[hedging]") {
  struct Hung : Observer {
    void attempt_started(CallAttempt& /*attempt*/) override {
      if (!at_end) released.wait();
      ++started;
    }
    void attempt_ended(const CallAttempt& /*attempt*/) override {
      released.wait();
      ++ended;
    }
    bool at_end = false;
    std::shared_future<void> released;
    std::atomic<std::size_t> started = 0, ended = 0, succeeded = 0;
  };
  const auto reaches = [](const std::atomic<std::size_t>& counter, std::size_t count) {
    for (int i = 0; i < 20'000 && counter != count; ++i) std::this_thread::sleep_for(1ms);
    return counter == count;
  };
  constexpr std::size_t kCalls = 1000, kBlocked = 192;
  const auto hung = std::make_shared<Hung>();
  std::promise<void> release;
  hung->at_end = GENERATE(false, true);
  hung->released = release.get_future().share();
  Resolver resolver(fixed_source(3), nullptr, {.observer = hung});
  for (std::size_t i = 0; i < kCalls; ++i) {
    resolver.call_async([](const Instance&) { return Async<int>(1); })
        .then([hung](const Result<int>& result) {
          if (result.ok()) ++hung->succeeded;
        });
  }
  CHECK(reaches(hung->succeeded, kCalls - kBlocked));
  release.set_value();
  CHECK(reaches(hung->succeeded, kCalls));
  CHECK(reaches(hung->ended, hung->started));
  CHECK(hung->started + resolver.stats().unobserved_attempts == kCalls);
}

TEST_CASE("extreme timeouts and budgets are clamped", "[hedging]") {
  constexpr double kNan = std::numeric_limits<double>::quiet_NaN();
  Resolver resolver(fixed_source(3), nullptr, {.retry_ratio = kNan, .min_retries_per_second = kNan});
  CHECK(resolver.call([](const Instance&) { return Status(); }, {.timeout = Duration::max()}).ok());
  CHECK(!resolver.call([](const Instance&) { return Status(Code::kUnavailable, "down"); }).ok());
  CHECK(resolver.stats().retries == 0);
}

TEST_CASE("an invalid delay or policy fails the call by name", "[hedging]") {
  const auto attempt = [](const Instance&) { return Async<int>(1); };
  CHECK(Resolver(fixed_source(1)).call_hedged(attempt, 0s).get().status() ==
        invalid_argument("call_hedged: delay must be positive"));
  Resolver invalid(fixed_source(1), eject_outliers(prefer_zone(nullptr, {})));
  CHECK(invalid.status() == invalid_argument("ZoneOptions::zone must not be empty"));
  CHECK(invalid.call([](const Instance&) { return Status(); }) == invalid.status());
  CHECK(invalid.call_async(attempt).get().status() == invalid.status());
  CHECK(!invalid.pick());
}

TEST_CASE("a hedge that blocks delays only its own call, which never completes under it", "[hedging]") {
  Resolver resolver(fixed_source(3), round_robin(), {.attempts = 2, .min_retries_per_second = 1000});
  struct Stuck {
    Async<int>::Callback first;
    std::promise<void> hedging, release;
    std::future<Result<int>> result;
  };
  std::vector<Stuck> calls(4);
  for (Stuck& call : calls) {
    const auto attempt = [&call, number = 0](const Instance&) mutable {
      if (number++ == 0) return Async<int>::pending([&call](auto done) { call.first = std::move(done); });
      call.hedging.set_value();
      call.release.get_future().wait();
      return Async<int>(2);
    };
    const auto hedging = call.hedging.get_future();
    call.result = resolver.call_hedged(attempt, 1ms).future();
    REQUIRE(hedging.wait_for(30s) == std::future_status::ready);
  }
  for (Stuck& call : calls) {
    std::exchange(call.first, nullptr)(1);
    CHECK(call.result.wait_for(0s) == std::future_status::timeout);
    call.release.set_value();
    CHECK(*call.result.get() == 1);
  }
}

TEST_CASE("attempts that race complete a call once, also when the resolver is gone", "[hedging]") {
  for (int round = 0; round < 200; ++round) {
    std::atomic<int> attempts = 0;
    Async<int>::Callback first;
    const auto attempt = [&](const Instance&) {
      if (attempts++ > 0) return Async<int>(2);
      return Async<int>::pending([&](auto done) { first = std::move(done); });
    };
    // A second completion would throw from the promise.
    auto result = Resolver(fixed_source(3)).call_hedged(attempt, 100us).future();
    std::this_thread::sleep_for(round * 1us);
    std::exchange(first, nullptr)(1);
    REQUIRE(*result.get() <= attempts);
  }
}

TEST_CASE("a lease retries at untried instances, within the attempts", "[lease]") {
  Resolver resolver(fixed_source(3), consistent_hash(), {.min_retries_per_second = 1000});
  for (std::uint64_t hash = 0; hash < 50; ++hash) {
    std::multiset<std::string> ids;
    for (auto lease = resolver.pick({.hash = hash}); lease; lease = lease->retry()) {
      ids.insert((*lease)->id);
      if (hash % 2 == 0) lease->done(false);
    }
    REQUIRE(ids == std::multiset<std::string>{"i0", "i1", "i2"});
  }
  auto lease = resolver.pick();
  CHECK(lease->retry());
  CHECK(!lease->retry());
}

TEST_CASE("a lease retries within the budget and the time, and reports its failure", "[lease]") {
  ScriptedCalls calls(3, {.attempts = 2, .min_retries_per_second = 0});
  int retries = 0;
  for (int i = 0; i < 100; ++i) retries += calls.resolver.pick()->retry() ? 1 : 0;
  CHECK(retries == 20);
  CHECK(calls.resolver.stats().refused_retries == 80);

  ScriptedCalls other(2, {}, eject_outliers(round_robin(), {.consecutive_failures = 1}));
  auto late = other.resolver.pick({.timeout = 1s});
  other.world.run_for(1s);
  CHECK(!late->retry());
  for (int i = 0; i < 4; ++i) CHECK((*other.resolver.pick())->id != (*late)->id);
  std::stop_source stop;
  auto stopped = other.resolver.pick({.stop = stop.get_token()});
  stop.request_stop();
  CHECK(!stopped->retry());
}

}  // namespace
}  // namespace discovery
