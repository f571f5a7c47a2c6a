// The end of a service, with real threads.

#include <pthread.h>

#include <atomic>
#include <csignal>
#include <future>
#include <mutex>

#include <discovery/lock.h>

#include "tests/support/temporary_directory.h"
#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

class MainThreadExecutor final : public Executor {
 public:
  void post(std::function<void()> task) override {
    const std::lock_guard lock(mutex_);
    tasks_.push_back(std::move(task));
  }
  bool running_in_this_thread() const noexcept override { return std::this_thread::get_id() == owner_; }
  void run() {
    std::unique_lock lock(mutex_);
    const auto tasks = std::exchange(tasks_, {});
    lock.unlock();
    for (const auto& task : tasks) task();
  }
  void discard() {
    std::unique_lock lock(mutex_);
    const auto tasks = std::exchange(tasks_, {});
    lock.unlock();
  }

 private:
  const std::thread::id owner_ = std::this_thread::get_id();
  std::mutex mutex_;
  std::vector<std::function<void()>> tasks_;
};

struct ThreadedSidecar {
  std::unique_ptr<Agent> connect(Environment environment = {}) const {
    return value_of(Agent::start({.mode = Mode::kRemote, .remote_urls = {sidecar->http_address()}},
                                 std::move(environment)));
  }
  bool has_web() const {
    return !value_of(sidecar->registry().find("web", {.passing_only = false}).get()).value->empty();
  }

  const std::unique_ptr<Agent> sidecar = value_of(Agent::start({.http_listen = "127.0.0.1:0"}));
};

TEST_CASE_METHOD(ThreadedSidecar, "work that was begun before the agent's destructor is sent", "[shutdown]") {
  {
    const auto agent = connect();
    Registration web = value_of(agent->registry().add({.name = "web"}).get());
    REQUIRE(eventually([&] { return has_web(); }));
    SECTION("a callback queues a call, and then wakes the exiting thread") {
      const auto woken = std::make_shared<std::promise<void>>();
      const auto wait = woken->get_future();
      agent->kv().get("a").then([woken, kv = agent->kv()](const auto&) mutable {
        kv.get("a").then([](const auto&) {});
        woken->set_value();
        std::this_thread::sleep_for(50ms);
      });
      wait.wait();
    }
    SECTION("a registration is in flight") {
      agent->registry().add({.name = "web", .id = "second"}).then([](const auto&) {});
    }
    SECTION("a drain is in progress") {
      web.drain(1h).then([](const auto&) {});
    }
  }
  CHECK(eventually([&] { return !has_web(); }));
}

TEST_CASE_METHOD(ThreadedSidecar, "a service whose registration the program never got is removed",
                 "[shutdown]") {
  const auto executor = std::make_shared<MainThreadExecutor>();
  auto agent = connect({.executor = executor});
  Status status;
  agent->registry().add({.name = "web", .lease = 1h}).then([&](const auto& added) {
    status = added.status();
  });
  REQUIRE(eventually([&] { return has_web(); }));
  REQUIRE(std::async([&] { return agent->leave({.timeout = 20s}).get(); }).get().ok());
  agent.reset();
  CHECK(eventually([&] { return !has_web(); }));
  executor->run();
  CHECK(status.code() == Code::kCancelled);
}

TEST_CASE("an embedded agent completes its last write", "[shutdown]") {
  const test::TemporaryDirectory folder;
  auto agent = value_of(Agent::start({.data_dir = folder.path()}));
  auto put = agent->kv().put("last", "words").future();
  agent.reset();
  CHECK(put.get().ok());
}

TEST_CASE_METHOD(ThreadedSidecar, "a leader hands over although its executor no longer runs", "[shutdown]") {
  const auto executor = std::make_shared<MainThreadExecutor>();
  const bool blocks = GENERATE(true, false);
  std::atomic<bool> started = false, wrote = false;
  {
    const auto agent = connect({.executor = executor});
    const auto work = [&](const Term& term) {
      started = true;
      wrote = term.stopped().get().ok() && agent->kv().put("last", "words").get().ok();
    };
    const auto async_work = [&](const Term& term) {
      started = true;
      return term.stopped();
    };
    const Leadership leadership =
        value_of(blocks ? lead(*agent, {.key = "k"}, work) : lead_async(*agent, {.key = "k"}, async_work));
    REQUIRE(eventually([&] { return executor->run(), started.load(); }));
  }
  CHECK(wrote == blocks);
  CHECK(Lock(value_of(sidecar->open_session().get()), "k").try_acquire().get().ok());
  executor->run();
}

TEST_CASE_METHOD(ThreadedSidecar, "a leader hands over although its executor has discarded its tasks",
                 "[shutdown]") {
  const auto executor = std::make_shared<MainThreadExecutor>();
  const auto agent = connect({.executor = executor});
  {
    bool started = false;
    const Leadership leadership = value_of(lead_async(*agent, {.key = "k"}, [&](const Term&) -> Async<Unit> {
      started = true;
      return Unit{};
    }));
    REQUIRE(eventually([&] { return executor->run(), started; }));
    executor->discard();
  }
  CHECK(Lock(value_of(sidecar->open_session().get()), "k").try_acquire().get().ok());
  executor->run();
}

TEST_CASE_METHOD(ThreadedSidecar, "a leader's child processes can be signaled", "[shutdown]") {
  std::atomic<int> blocked = -1;
  const Leadership leadership = value_of(lead(*sidecar, {.key = "k"}, [&](const Term&) {
    sigset_t mask;
    pthread_sigmask(SIG_SETMASK, nullptr, &mask);
    blocked = sigismember(&mask, SIGTERM);
  }));
  CHECK(eventually([&] { return blocked == 0; }));
}

}  // namespace
}  // namespace discovery::recipes_test
