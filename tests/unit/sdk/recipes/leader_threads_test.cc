// lead() with real threads.

#include <atomic>
#include <future>
#include <stdexcept>

#include <asio/post.hpp>
#include <asio/thread_pool.hpp>

#include "lib/foundation/env/posix_sockets.h"
#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

TEST_CASE("a blocking leader function holds up nothing else") {
  const auto agent = value_of(Agent::start());
  constexpr int kLoops = 80;  // more than any pool of the library has threads
  std::atomic<int> running = 0;
  std::vector<Leadership> loops;
  loops.reserve(kLoops);
  for (int i = 0; i < kLoops; ++i) {
    loops.push_back(value_of(lead(*agent, {.key = "k" + std::to_string(i)}, [&](const Term& term) {
      ++running;
      while (term.sleep_for(Duration::max())) {
      }
      --running;
    })));
  }
  CHECK(eventually([&] { return running == kLoops; }));
  CHECK(agent->kv().put("a", "b").get().ok());
  loops.clear();
  CHECK(running == 0);
}

TEST_CASE("the destructor waits for the function, which can still write, and then hands over") {
  const auto agent = value_of(Agent::start());
  std::atomic<bool> started = false, wrote = false, overlapped = false;
  std::optional<Leadership> first = value_of(lead(*agent, {.key = "k"}, [&](const Term& term) {
    started = true;
    (void)term.stopped().get();
    std::this_thread::sleep_for(50ms);
    wrote = agent->kv().commit({Require{"k", term.session()}, Put{"last", "words"}}).get().ok();
  }));
  REQUIRE(eventually([&] { return started.load(); }));
  const Leadership second = value_of(lead(*agent, {.key = "k"}, [&](const Term& term) {
    if (!wrote) overlapped = true;
    term.sleep_for(1h);
  }));
  const Async<Unit> unconsumed = first->finished();
  first.reset();
  CHECK(wrote);
  CHECK(eventually([&] { return second.leading(); }));
  CHECK_FALSE(overlapped);
}

TEST_CASE("an exception on the leader's thread ends only its term") {
  const auto agent = value_of(Agent::start());
  std::promise<Status> reported;
  std::atomic<int> calls = 0;
  const auto on_error = [&](const Status& error) { reported.set_value(error); };
  const Leadership leadership =
      value_of(lead(*agent, {.key = "k", .on_error = on_error}, [&](const Term& term) {
        if (++calls == 1) throw std::runtime_error("boom");
        term.sleep_for(1h);
      }));
  check_error(reported.get_future().get(), Code::kInternal, "boom");
  CHECK(eventually([&] { return calls == 2; }));
}

TEST_CASE("the function may destroy its own Leadership") {
  const auto agent = value_of(Agent::start());
  std::optional<Leadership> leadership;
  std::promise<void> assigned;
  leadership = value_of(lead(*agent, {.key = "k"}, [&](const Term&) {
    assigned.get_future().get();
    leadership.reset();
  }));
  auto finished = leadership->finished().future();
  assigned.set_value();
  CHECK(finished.get().ok());
}

TEST_CASE("lead_async runs on the host's executor, and is not called after its Leadership is destroyed") {
  struct Pool final : Executor {
    void post(std::function<void()> task) override { asio::post(threads, std::move(task)); }
    bool running_in_this_thread() const noexcept override {
      return threads.get_executor().running_in_this_thread();
    }
    mutable asio::thread_pool threads{1};
  };
  const auto pool = std::make_shared<Pool>();
  auto agent = value_of(Agent::start({}, {.executor = pool}));
  std::atomic<int> calls = 0, misplaced = 0;
  for (int round = 0; round < 100; ++round) {
    const auto destroyed = std::make_shared<std::atomic<bool>>(false);
    std::optional<Leadership> leadership =
        value_of(lead_async(*agent, {.key = "k" + std::to_string(round)}, [&, destroyed](const Term& term) {
          ++calls;
          if (*destroyed || !pool->running_in_this_thread()) ++misplaced;
          return term.stopped();
        }));
    if (round == 0) CHECK(eventually([&] { return calls == 1; }));
    std::this_thread::sleep_for(round * 10us);
    leadership.reset();
    *destroyed = true;
  }
  agent.reset();
  pool->threads.join();
  CHECK(misplaced == 0);
}

TEST_CASE("with fast failover, a function that outlives its agent gets no successor until it returns") {
  const std::string address =
      env::local_endpoint(value_of(env::open_listener({"127.0.0.1", 0}, {})).get()).to_string();
  const auto daemon = value_of(Agent::start({.http_listen = address}));
  auto agent = value_of(Agent::start({.mode = Mode::kRemote, .remote_urls = {"http://" + address}}));
  std::atomic<bool> running = false, overlapped = false;
  const Leadership first = value_of(lead(*agent, {.key = "k", .fast_failover = true}, [&](const Term& term) {
    running = true;
    term.sleep_for(1h);
    std::this_thread::sleep_for(400ms);  // several polls of the monitor
    running = false;
  }));
  REQUIRE(eventually([&] { return running.load(); }));
  const Leadership second = value_of(lead(*daemon, {.key = "k"}, [&](const Term& term) {
    if (running) overlapped = true;
    term.sleep_for(1h);
  }));
  agent.reset();
  CHECK(eventually([&] { return second.leading() && !running; }));
  CHECK_FALSE(overlapped);
}

TEST_CASE("a Leadership may outlive its agent at any stage") {
  for (int round = 0; round < 100; ++round) {
    auto agent = value_of(Agent::start());
    const Leadership leadership =
        value_of(lead(*agent, {.key = "k"}, [](const Term& term) { term.sleep_for(1h); }));
    std::this_thread::sleep_for(round * 20us);
    agent.reset();
    CHECK_FALSE(leadership.leading());
    CHECK(leadership.finished().get().status().code() == Code::kCancelled);
  }
}

}  // namespace
}  // namespace discovery::recipes_test
