#include <atomic>
#include <mutex>
#include <stdexcept>
#include <thread>

#include <catch2/catch.hpp>

#include "lib/sdk/resolver/resolver_state.h"
#include "tests/support/latch.h"
#include "tests/unit/sdk/resolver/observed_calls.h"

namespace discovery::observed {
namespace {

using namespace std::chrono_literals;

std::vector<Metric> series(const Resolver& resolver, const std::string& name) {
  auto all = resolver.metrics();
  std::erase_if(all, [&](const Metric& metric) { return metric.name != "resolver." + name; });
  return all;
}

TEST_CASE("an observer sees each attempt, and may be slow, call the resolver and throw", "[observer]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kHedged, Driver::kLease);
  Calls calls(3);
  calls.recorder->hook = [&] {
    calls.timers->now += 1s;
    calls.resolver.metrics();
    throw std::runtime_error("boom");
  };
  const Function function = [&](CallAttempt& attempt) {
    calls.timers->now += 5ms;
    return attempt.headers["span"] == "2" ? Status() : Status(Code::kUnavailable, "failed");
  };
  CallAttempt last;
  const auto made = calls.call(driver, function, {.context = 7, .final_attempt = &last});
  REQUIRE(made.size() == 2);
  CHECK(made[0].outcome == AttemptOutcome::kTransient);
  CHECK(made[1].outcome == AttemptOutcome::kSuccess);
  CHECK(std::any_cast<int>(made[1].context) == 7);
  CHECK(last.instance == (driver == Driver::kLease ? nullptr : made[1].instance));

  CHECK(calls.call(driver, function, {.timeout = 1s}).at(0).outcome == AttemptOutcome::kNeutral);
  const Metric latency = series(calls.resolver, "attempt_ms").at(0);
  CHECK(latency.count == 2);
  CHECK(latency.value == 10);
  CHECK(latency.labels == Labels{{"resolver", "web"}});
  CHECK(series(calls.resolver, "failed_attempts").at(0).value == 1);
  CHECK(series(calls.resolver, "open_attempts").at(0).value == 0);
}

TEST_CASE("a call that is stopped while its observer runs sends nothing", "[observer]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kHedged);
  Calls calls(3);
  std::stop_source stop;
  calls.recorder->hook = [&] { stop.request_stop(); };
  CHECK(calls.call(driver, failing(Code::kInternal), {.stop = stop.get_token()}).size() == 1);
  CHECK(calls.result.code() == Code::kCancelled);
}

TEST_CASE("a hedge is not sent if the call succeeds while its observer runs", "[observer]") {
  Calls calls(3);
  Async<int>::Callback answer;
  int sent = 0;
  const auto send = [&](const Instance&) {
    return ++sent > 1 ? Async<int>(2) : Async<int>::pending([&](auto done) { answer = std::move(done); });
  };
  auto result = calls.resolver.call_hedged(send, 1ms).future();
  calls.recorder->hook = [&] {
    if (answer) std::exchange(answer, nullptr)(1);
  };
  calls.timers->run();
  CHECK(*result.get() == 1);
  CHECK(sent == 1);
  CHECK(calls.recorder->attempts.size() == 2);
}

TEST_CASE("dropped leases and the losers of a hedge end too", "[observer]") {
  Calls calls(3);
  calls.resolver.pick();
  CHECK(std::exchange(calls.recorder->attempts, {}).at(0).outcome == AttemptOutcome::kNeutral);
  Async<int>::Callback slow;
  const auto function = [&](const Instance&, CallAttempt& attempt) {
    return attempt.hedge ? Async<int>(2) : Async<int>::pending([&](auto done) { slow = std::move(done); });
  };
  int classified = 0;
  const auto classify = [&](const CallAttempt& attempt) {
    ++classified;
    return attempt.outcome;
  };
  CallAttempt last;
  auto result =
      calls.resolver.call_hedged(function, 1s, {.retry = {.classify = classify}, .final_attempt = &last})
          .future();
  calls.timers->run();
  CHECK(*result.get() == 2);
  slow(1);
  CHECK(last.hedge);
  CHECK(classified == 1);
  CHECK(calls.recorder->attempts.size() == 2);
}

TEST_CASE("a call through lease() counts once as a failure", "[observer]") {
  Calls calls(3);
  const Function connect = [](CallAttempt&) { return Status(); };
  calls.resolver.lease(connect)->retry()->done(true);
  calls.resolver.pick()->done(false);
  CHECK(calls.resolver.lease(connect).ok());
  CHECK(calls.resolver.stats().failures == 0);
  calls.resolver.lease(connect)->done(false);
  CHECK(!calls.resolver.lease(failing(Code::kUnavailable)).ok());
  CHECK(calls.resolver.stats().failures == 2);
}

/// Blocks in the call that uses up `steps`.
struct Blocker : Observer {
  void attempt_started(CallAttempt& /*attempt*/) override { step(); }
  void attempt_ended(const CallAttempt& /*attempt*/) override { step(); }
  void state_changed(const StateChange& /*change*/) override { step(); }
  void step() {
    if (--steps != 0) return;
    blocked.count_down();
    released.wait();
  }
  std::atomic<int> steps = 0;
  TestLatch blocked{1}, released{1};
};

/// An event loop on the test's thread, on which no time passes.
struct HostLoop : Timers {
  void after(Duration delay, std::function<void()> task, std::stop_token obsolete) override {
    const std::lock_guard lock(mutex);
    if (delay == 0s) Timers::after(delay, std::move(task), std::move(obsolete));
  }
  void run_until(const std::function<bool()>& reached) {
    for (; !reached(); std::this_thread::yield()) {
      std::unique_lock lock(mutex);
      const auto due = std::exchange(tasks, {});
      lock.unlock();
      for (const auto& task : due) task.second();
    }
  }
  std::mutex mutex;
};

TEST_CASE("a blocked observer does not hold the thread of asynchronous calls", "[observer]") {
  const auto blocker = std::make_shared<Blocker>();
  blocker->steps = GENERATE(1, 2, 3, 4, 5);
  const bool hedged = GENERATE(false, true);
  const bool has_timers = GENERATE(false, true);
  const auto loop = std::make_shared<HostLoop>();
  Resolver resolver([view = fleet::view(3)] { return View<Instances>{.value = view}; },
                    eject_outliers(round_robin(), {.consecutive_failures = 1}),
                    {.timers = has_timers ? loop : nullptr, .observer = blocker});
  std::atomic<int> completed = 0, failed = 0, off_loop = 0;
  const auto note_thread = [&, own = std::this_thread::get_id()] {
    off_loop += std::this_thread::get_id() != own;
  };
  const auto function = [&](const Instance&, CallAttempt& attempt) {
    note_thread();
    const Result<int> result = attempt.number > 1 ? Result<int>(1) : Status(Code::kUnavailable, "failed");
    return Async<int>::pending([loop, result](auto done) {
      loop->after({}, [result, kept = std::make_shared<decltype(done)>(std::move(done))] { (*kept)(result); },
                  {});
    });
  };
  const auto call = [&] {
    (hedged ? resolver.call_hedged(function, 1h) : resolver.call_async(function))
        .then([&](const auto& result) {
          note_thread();
          failed += !result.ok();
          ++completed;
        });
  };
  call();
  loop->run_until([&] { return blocker->blocked.try_wait(); });
  call();
  loop->run_until([&] { return completed == 1; });
  blocker->released.count_down();
  loop->run_until([&] { return completed == 2; });
  CHECK(failed == 0);
  if (has_timers) CHECK(off_loop == 0);
}

TEST_CASE("a blocked observer holds up no other call", "[observer]") {
  const auto blocker = std::make_shared<Blocker>();
  blocker->steps = GENERATE(1, 2, 3);
  Resolver resolver([view = fleet::view(3)] { return View<Instances>{.value = view}; },
                    eject_outliers(round_robin(), {.consecutive_failures = 1}), {.observer = blocker});
  const std::jthread thread([&] { resolver.pick()->done(false); });
  blocker->blocked.wait();
  CHECK(resolver.call([](const Instance&) { return Status(); }).ok());
  blocker->released.count_down();
}

TEST_CASE("ejections reach the observer and the metrics through nested policies", "[observer]") {
  Calls calls(300, {.name = "reads"},
              nearest(slow_start(eject_outliers(round_robin(), {.consecutive_failures = 1}))));
  calls.recorder->hook = [] { throw std::runtime_error("boom"); };
  const Status broken(Code::kInternal, "broken");
  const auto call = [&] {
    (void)calls.resolver.call([&](const Instance& at) { return at.id == "i7" ? broken : Status(); });
  };
  for (int i = 0; i < 300; ++i) call();
  const auto& changes = calls.recorder->changes;
  REQUIRE(changes.size() == 1);
  CHECK(changes[0].kind == StateChange::Kind::kInstanceEjected);
  CHECK(changes[0].subject == "node-of-i7/i7");
  CHECK(changes[0].cause == broken);
  const auto ejected = series(calls.resolver, "instance.ejected");
  REQUIRE(ejected.size() == 100);
  CHECK(ejected[0].value == 1);
  CHECK(ejected[0].labels ==
        Labels{{"resolver", "reads"}, {"source", "0"}, {"node", "node-of-i7"}, {"id", "i7"}});
  calls.timers->now += 30s;
  calls.resolver.pick();
  CHECK(changes.at(1).kind == StateChange::Kind::kInstanceRestored);
  CHECK(series(calls.resolver, "ejected").at(0).value == 0);
  CHECK(series(calls.resolver, "ejections").at(0).value == 1);
}

TEST_CASE("the changes that wait for a hung observer are bounded", "[observer]") {
  const Calls calls(2);
  detail::ResolverState state([&] { return View<Instances>{.value = calls.view}; }, nullptr,
                              eject_outliers(round_robin(), {.consecutive_failures = 1}), calls.complete({}));
  for (int i = 0; i < 40'000; ++i) {  // a restoration and an ejection each
    calls.timers->now += 6min;
    state.done(*state.pick(0, {}, resolver::Accept::kAny), {.ok = false, .now = calls.timers->now});
  }
  state.announce();
  CHECK(calls.recorder->changes.size() == 65536);
}

TEST_CASE("an interval without a success does not shorten the next ejection", "[observer]") {
  Calls calls(2, {}, eject_outliers(round_robin(), {.consecutive_failures = 1}));
  const auto is_ejected_after = [&](Duration time) {
    calls.timers->now += time;
    calls.resolver.pick();
    return series(calls.resolver, "ejected").at(0).value == 1;
  };
  const auto eject = [&] {
    for (int i = 0; i < 2; ++i)
      if (auto lease = calls.resolver.pick(); (*lease)->id == "i0") lease->done(false);
  };
  eject();
  CHECK(!is_ejected_after(30s));
  CHECK(!is_ejected_after(10s));
  eject();
  CHECK(is_ejected_after(59s));
}

TEST_CASE("departed instances are forgotten, unless an attempt is open", "[observer]") {
  Calls calls(1);
  const auto open = calls.resolver.pick();
  for (int i = 1; i < 1100; ++i) {
    calls.view = fleet::view({fleet::instance("i" + std::to_string(i))});
    calls.resolver.pick()->done(true);
  }
  calls.view = fleet::view(2);
  const auto known = series(calls.resolver, "instance.open_attempts");
  REQUIRE(known.size() == 1);
  CHECK(known[0].value == 1);
}

TEST_CASE("an ejection ends when the policy forgets a departed instance", "[observer]") {
  Calls calls(2, {}, eject_outliers(round_robin(), {.consecutive_failures = 1}));
  calls.resolver.pick()->done(false);
  for (int i = 2; i < 1028; ++i) {
    calls.view = fleet::view({fleet::instance("i1"), fleet::instance("i" + std::to_string(i))});
    calls.resolver.pick()->done(true);
  }
  calls.view = fleet::view(2);
  calls.timers->now += 1h;
  calls.resolver.pick()->done(true);
  CHECK(series(calls.resolver, "ejected").at(0).value == 0);
  CHECK(calls.recorder->changes.back().kind == StateChange::Kind::kInstanceRestored);
}

}  // namespace
}  // namespace discovery::observed
