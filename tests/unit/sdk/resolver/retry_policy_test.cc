#include <random>
#include <stdexcept>

#include <catch2/catch.hpp>

#include "tests/unit/sdk/resolver/observed_calls.h"

namespace discovery::observed {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a call overrides the retry policy member by member", "[retry]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kHedged, Driver::kLease);
  Calls calls(9,
              {.attempts = 2,
               .retry = {.attempts = 4, .connect_timeout = 2s, .attempt_timeout = 3s, .idempotent = true}});
  const Function hang = [&](CallAttempt& attempt) {
    calls.timers->now += attempt.timeout;
    return Status(Code::kDeadlineExceeded, "late");
  };
  CHECK(calls.call(driver, hang).size() == 4);
  CHECK(calls.call(driver, hang, {.retry = {.attempts = 5}}).size() == 5);
  CHECK(calls.call(driver, hang, {.retry = {.attempt_timeout = 0s}}).size() == 1);
  const auto made = calls.call(driver, hang, {.timeout = 1h, .deadline = calls.timers->wall() + 4s});
  REQUIRE(made.size() == 2);
  CHECK(std::pair(made[0].timeout, made[0].connect_timeout) == std::pair<Duration, Duration>(3s, 2s));
  CHECK(std::pair(made[1].timeout, made[1].connect_timeout) == std::pair<Duration, Duration>(1s, 1s));
}

TEST_CASE("by default, connecting is cut short only if the call can go elsewhere", "[retry]") {
  const auto limit = [](std::size_t instances, Duration timeout, std::size_t attempt = 0) {
    return Calls(instances)
        .call(Driver::kBlocking, failing(Code::kUnavailable), {.timeout = timeout})
        .at(attempt)
        .connect_timeout;
  };
  CHECK(limit(9, 0s) == 1s);
  CHECK(limit(9, 1s) == 500ms);
  CHECK(limit(9, 200ms) == 100ms);
  CHECK(limit(9, 1s, 2) == 0s);
  CHECK(limit(1, 1s) == 0s);
}

TEST_CASE("the default connect timeout yields while all instances connect slowly", "[retry]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kLease);
  Calls calls(GENERATE(2U, 9U), {.timeout = 200ms});
  const auto succeeds = [&](Duration first, Duration others) {
    const Function connect = [&](CallAttempt& attempt) {
      const Duration needed = attempt.number == 1 ? first : others;
      const Duration limit = attempt.connect_timeout > 0s ? attempt.connect_timeout : attempt.timeout;
      calls.timers->now += std::min(needed, limit);
      if (needed < limit) return Status();
      attempt.outcome = AttemptOutcome::kNotExecuted;
      return Status(Code::kUnavailable, "cannot connect");
    };
    return calls.call(driver, connect).back().status.ok();
  };
  for (const bool meets_dead_host : {true, false}) {
    succeeds(120ms, 120ms);
    for (int i = 0; i < 3; ++i) CHECK(succeeds(120ms, 120ms));
    if (meets_dead_host) {
      succeeds(1h, 1ms);
    } else {
      calls.timers->now += 1min;
    }
    for (int i = 0; i < 3; ++i) CHECK(succeeds(1h, 1ms));
  }
}

TEST_CASE("the default connect timeout fails no call for lack of retry budget", "[retry]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kLease);
  Calls calls(9, {.retry_ratio = 0, .min_retries_per_second = 0});
  const Function slow_handshake = [&](CallAttempt& attempt) {
    if (attempt.connect_timeout == 0s) return Status();
    calls.timers->now += attempt.connect_timeout;
    attempt.outcome = AttemptOutcome::kNotExecuted;
    return Status(Code::kUnavailable, "cannot connect");
  };
  CHECK(calls.call(driver, slow_handshake).back().status.ok());
  CHECK(calls.call(driver, slow_handshake, {.retry = {.connect_timeout = 1s}}).size() == 1);
}

TEST_CASE("a call without time makes no attempt", "[retry]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kHedged, Driver::kLease);
  using Time = std::chrono::system_clock::time_point;
  Calls calls(2);
  for (const Routing& routing : {Routing{.deadline = Time()}, {.deadline = Time::min()}}) {
    CHECK(calls.call(driver, failing(Code::kNotFound), routing).empty());
    if (driver != Driver::kLease) CHECK(calls.result.code() == Code::kDeadlineExceeded);
  }
  CHECK(calls.call(driver, failing(Code::kNotFound), {.deadline = Time::max()}).at(0).timeout == 0s);
}

TEST_CASE("a negative timeout selects the resolver's", "[retry]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kHedged, Driver::kLease);
  for (const Duration timeout : {0s, 5s}) {
    Calls calls(2, {.timeout = timeout});
    CHECK(calls.call(driver, failing(Code::kNotFound), {.timeout = -1s}).at(0).timeout == timeout);
  }
}

TEST_CASE("idempotency and the classifier decide what is retried", "[retry]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kLease);
  Calls calls(3, {.retry_deadline_exceeded = true});
  const auto count = [&](Code code, const RetryPolicy& policy) {
    return calls.call(driver, failing(code), {.retry = policy}).size();
  };
  for (const Code code :
       {Code::kUnavailable, Code::kDeadlineExceeded, Code::kUnknownOutcome, Code::kResourceExhausted}) {
    CHECK(count(code, {.idempotent = false}) == 1);
    CHECK(count(code, {.idempotent = true}) == 3);
  }
  const auto as = [](AttemptOutcome outcome) { return [outcome](const CallAttempt&) { return outcome; }; };
  CHECK(count(Code::kConflict, {.idempotent = false, .classify = as(AttemptOutcome::kNotExecuted)}) == 3);
  CHECK(count(Code::kConflict, {.idempotent = false, .classify = as(AttemptOutcome::kTransient)}) == 1);
  CHECK(count(Code::kUnavailable, {.classify = as(AttemptOutcome::kNeutral)}) == 1);
  CHECK(count(Code::kUnavailable,
              {.classify = [](const auto&) -> AttemptOutcome { throw std::runtime_error("boom"); }}) == 3);
  CHECK(calls.call(Driver::kHedged, failing(Code::kUnavailable), {.retry = {.idempotent = false}}).empty());
  CHECK(calls.result.code() == Code::kInvalidArgument);
}

TEST_CASE("retries pause for the backoff and for retry_after", "[retry]") {
  const Driver driver = GENERATE(Driver::kAsync, Driver::kHedged, Driver::kLease);
  Calls calls(2);
  const auto pauses = [&](Duration retry_after, const Routing& routing = {}) {
    std::vector<Duration> found;
    Duration previous{};
    const auto function = [&](CallAttempt& attempt) {
      if (attempt.number > 1) found.push_back(calls.timers->now - previous);
      previous = calls.timers->now;
      return failing(Code::kUnavailable, retry_after)(attempt);
    };
    calls.call(driver, function, routing);
    return found;
  };
  using Pauses = std::vector<Duration>;
  CHECK(pauses(1s) == Pauses{0s, 1s});
  CHECK(pauses(2s) == Pauses{0s});
  CHECK(pauses(Duration::max()) == Pauses{0s});
  CHECK(pauses(1s, {.timeout = 1s}) == Pauses{0s});
  CHECK(pauses(2s, {.retry = {.max_backoff = 2s}}) == Pauses{0s, 2s});
  CHECK(pauses(-1s).empty());
  const Pauses grown = pauses(0s, {.retry = {.attempts = 5, .backoff = 2s, .max_backoff = 8s}});
  const Pauses limits{2s, 4s, 8s, 8s};
  for (std::size_t i = 0; i < limits.size(); ++i)
    CHECK((grown.at(i) >= limits[i] / 2 && grown.at(i) < limits[i]));
}

TEST_CASE("retry_after makes round robin skip no instance", "[retry]") {
  const Driver driver = GENERATE(Driver::kBlocking, Driver::kAsync, Driver::kHedged, Driver::kLease);
  const Duration backoff = GENERATE(0us, 10us);
  Calls calls(3, {.retry = {.backoff = backoff}});
  calls.copies_instances = GENERATE(false, true);
  std::map<std::string, int> received;
  for (int i = 0; i < 20; ++i) {
    calls.call(driver, [&](CallAttempt& attempt) {
      ++received[attempt.instance->id];
      return attempt.instance->id == "i0" ? failing(Code::kUnavailable, 1s)(attempt) : Status();
    });
  }
  CHECK(received["i1"] == 10);
  CHECK(received["i2"] == 10);
}

TEST_CASE("a retry gives up its instance if that leaves or the call stops during the pause", "[retry]") {
  Calls calls(3, {.retry = {.attempts = 2, .backoff = 100ms}});
  const bool stops = GENERATE(false, true);
  std::stop_source stop;
  const auto interfere = [&] {
    calls.view = fleet::view({fleet::instance("new")});
    if (stops) stop.request_stop();
  };
  calls.timers->after(1ms, interfere, {});
  const auto made = calls.call(Driver::kAsync, failing(Code::kUnavailable, 1s), {.stop = stop.get_token()});
  CHECK((stops ? made.size() == 1 : made.at(1).instance->id == "new"));
  for (const Metric& metric : calls.resolver.metrics())
    if (metric.name == "resolver.open_attempts") CHECK(metric.value == 0);
}

TEST_CASE("a pause outlives its resolver, and ends with a stop request", "[retry]") {
  const Resolver::Source source = [view = fleet::view(2)] { return View<Instances>{.value = view}; };
  const auto second = [](const Instance&, CallAttempt& attempt) {
    return attempt.number == 2 ? Async<int>(2) : Async<int>(Status(Code::kUnavailable, "failed"));
  };
  auto orphan = Resolver(source).call_async(second, {.retry = {.backoff = 5ms}}).future();
  CHECK(orphan.get().ok());

  Resolver resolver(source, nullptr, {.retry = {.backoff = 24h}});
  std::stop_source stop;
  auto async = resolver.call_async(second, {.stop = stop.get_token()}).future();
  auto blocking = std::async(std::launch::async, [&] {
    return resolver.call([&](const Instance& at, CallAttempt& attempt) { return second(at, attempt).get(); },
                         {.stop = stop.get_token()});
  });
  while (resolver.stats().retries < 2) std::this_thread::yield();
  stop.request_stop();
  CHECK(async.get().status().code() == Code::kUnavailable);
  CHECK(blocking.get().status().code() == Code::kUnavailable);
}

TEST_CASE("saved retries serve a dying instance, but not an overloaded service", "[retry]") {
  const auto timers = std::make_shared<Timers>();
  Resolver resolver([view = fleet::view(10)] { return View<Instances>{.value = view}; }, round_robin(),
                    {.timers = timers});
  const auto retries_of = [&](int calls, const Status& result) {
    const std::uint64_t before = resolver.stats().retries;
    for (int i = 0; i < calls; ++i) {
      timers->now += 1ms;
      (void)resolver.call([&](const Instance&) { return result; });
    }
    return resolver.stats().retries - before;
  };
  for (int round = 0; round < 2; ++round) {
    retries_of(20'000, {});
    const std::uint64_t retries = retries_of(1000, {Code::kUnavailable, "overloaded"});
    CHECK(retries <= 200);
    CHECK(retries >= 190);
  }
  for (int i = 0; i < 10; ++i) {  // Some requests fail everywhere.
    retries_of(1000, {});
    retries_of(1, {Code::kUnavailable, "failed"});
  }
  std::vector<std::optional<Resolver::Lease>> open(300);
  for (auto& lease : open) lease = resolver.pick();
  for (auto& lease : open) {  // The first retry finds another dead instance.
    lease = lease->retry();
    REQUIRE(lease);
    lease->attempt().outcome = AttemptOutcome::kNotExecuted;
    REQUIRE(lease->retry());
  }
}

TEST_CASE("an invalid retry policy is refused by name", "[retry]") {
  for (const auto& [name, policy] : {std::pair<std::string, RetryPolicy>("attempts", {.attempts = 0}),
                                     {"attempts", {.attempts = 17}},
                                     {"connect_timeout", {.connect_timeout = -1s}},
                                     {"attempt_timeout", {.attempt_timeout = -1s}},
                                     {"backoff", {.backoff = -1s}},
                                     {"max_backoff", {.backoff = 2s, .max_backoff = 1s}}}) {
    Calls calls(1);
    CHECK(calls.call(Driver::kAsync, failing(Code::kNotFound), {.retry = policy}).empty());
    CHECK_THAT(calls.result.to_string(), Catch::StartsWith("invalid_argument: RetryPolicy::" + name));
    CHECK(Calls(1, {.retry = policy}).resolver.status() == calls.result);
  }
}

TEST_CASE("an instance that returns errors at once gets at most its share", "[retry]") {
  const Code code = GENERATE(Code::kNotFound, Code::kFailedPrecondition, Code::kInternal);
  const Duration healthy = GENERATE(Duration(20ms), Duration(5s));
  Calls calls(3, {}, least_loaded());
  int errors = 0;
  for (int i = 0; i < 1500; ++i) {
    (void)calls.resolver.call([&](const Instance& at) {
      calls.timers->now += at.id == "i0" ? 1us : healthy;
      errors += at.id == "i0" ? 1 : 0;
      return at.id == "i0" ? Status(code, "failed") : Status();
    });
  }
  CHECK(errors < 550);
}

TEST_CASE("errors that all instances return do not send calls to a stalled one", "[retry]") {
  const unsigned miss_percent = GENERATE(50U, 80U);
  Calls calls(3, {}, least_loaded());
  std::mt19937 random(1);
  std::vector<Resolver::Lease> stalled;
  bool stalls = false;
  for (int i = 0; i < 4000; ++i) {
    auto lease = calls.resolver.pick();
    calls.timers->now += 1ms;
    const bool found = random() % 100 >= miss_percent;
    if ((*lease)->id == "i0" && std::exchange(stalls, stalls || (i > 1000 && found))) {
      stalled.push_back(*std::move(lease));
    } else {
      lease->done(found ? Status() : Status(Code::kNotFound, "no such key"));
    }
  }
  CHECK(stalls);
  CHECK(stalled.size() < 30);
}

}  // namespace
}  // namespace discovery::observed
