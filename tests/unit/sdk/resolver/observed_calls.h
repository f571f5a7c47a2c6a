#pragma once

#include <functional>
#include <future>
#include <map>
#include <vector>

#include <discovery/resolver.h>

#include "tests/unit/foundation/balance/fleet.h"

namespace discovery::observed {

/// Virtual time, which a test may also advance inside an attempt.
struct Timers : TimerClock {
  Duration monotonic() override { return now; }
  std::chrono::system_clock::time_point wall() override { return {}; }
  void after(Duration delay, std::function<void()> task, std::stop_token /*obsolete*/) override {
    tasks.emplace(now + delay, std::move(task));
  }
  void run() {
    while (!tasks.empty()) {
      const auto task = tasks.extract(tasks.begin());
      now = std::max(now, task.key());
      task.mapped()();
    }
  }
  Duration now = std::chrono::seconds(1);
  std::multimap<Duration, std::function<void()>> tasks;
};

struct Recorder : Observer {
  void attempt_started(CallAttempt& attempt) override {
    attempt.headers["span"] = std::to_string(attempt.number);
    hook();
  }
  void attempt_ended(const CallAttempt& attempt) override {
    attempts.push_back(attempt);
    hook();
  }
  void state_changed(const StateChange& change) override {
    changes.push_back(change);
    hook();
  }
  std::function<void()> hook = [] {};
  std::vector<CallAttempt> attempts;
  std::vector<StateChange> changes;
};

enum class Driver : std::uint8_t { kBlocking, kAsync, kHedged, kLease };
using Function = std::function<Status(CallAttempt&)>;

inline Function failing(Code code, Duration retry_after = {}) {
  return [=](CallAttempt& attempt) {
    attempt.retry_after = retry_after;
    return Status(code, "failed");
  };
}

/// A resolver in virtual time, which makes the same call in each of the four ways.
struct Calls {
  explicit Calls(std::size_t instances, ResolverOptions options = {}, BalancerPtr policy = round_robin())
      : view(fleet::view(instances)),
        resolver(
            [this] { return View<Instances>{.value = copies_instances ? fleet::view(view->size()) : view}; },
            std::move(policy), complete(std::move(options))) {}

  ResolverOptions complete(ResolverOptions options) const {
    if (options.min_retries_per_second > 0) options.min_retries_per_second = 1000;
    options.seed = 1;
    options.timers = timers;
    options.observer = recorder;
    options.observer_may_block = false;
    return options;
  }

  /// Returns the attempts, and sets `result` unless the driver is kLease.
  std::vector<CallAttempt> call(Driver driver, const Function& function, const Routing& routing = {}) {
    const auto async = [&](const Instance&, CallAttempt& attempt) {
      const Status status = function(attempt);
      return status.ok() ? Async<Unit>(Unit()) : Async<Unit>(status);
    };
    if (driver == Driver::kBlocking) {
      result =
          resolver.call([&](const Instance&, CallAttempt& attempt) { return function(attempt); }, routing);
    } else if (driver == Driver::kLease) {
      for (auto lease = resolver.pick(routing); lease; lease = lease->retry()) {
        timers->now += lease->pause();
        lease->done(function(lease->attempt()));
        if (lease->attempt().outcome == AttemptOutcome::kSuccess) break;
      }
    } else {
      auto future =
          (driver == Driver::kAsync ? resolver.call_async(async, routing)
                                    : resolver.call_hedged(async, std::chrono::milliseconds(1), routing))
              .future();
      timers->run();
      result = future.get().status();
    }
    return std::exchange(recorder->attempts, {});
  }

  const std::shared_ptr<Timers> timers = std::make_shared<Timers>();
  const std::shared_ptr<Recorder> recorder = std::make_shared<Recorder>();
  fleet::ViewPtr view;
  bool copies_instances = false;  ///< the source builds a new view each time
  Resolver resolver;
  Status result;
};

}  // namespace discovery::observed
