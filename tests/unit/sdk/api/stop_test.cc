// Agents that go while other threads use their handles: every call ends, and what is left does nothing.

#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include <discovery/agent.h>
#include <discovery/health_checker.h>
#include <discovery/lock.h>
#include <discovery/resolver.h>

#include "lib/sdk/api/running_agent.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;

std::unique_ptr<Agent> started(const AgentOptions& options = {}) {
  auto agent = Agent::start(options);
  INFO(agent.status().to_string());
  REQUIRE(agent.ok());
  return *std::move(agent);
}

/// An agent of each mode; a remote one with what it is remote to.
struct Pair {
  std::unique_ptr<Agent> server;
  std::unique_ptr<Agent> agent;

  explicit Pair(Mode mode) {
    if (mode == Mode::kEmbedded) {
      agent = started();
      return;
    }
    server = started({.node = "server", .http_listen = "127.0.0.1:0"});
    agent = started({.mode = Mode::kRemote, .remote_urls = {"http://" + server->http_address()}});
  }
};

/// What a thread does with a handle, again and again, until the agent has gone.
using Use = std::function<void()>;

std::vector<Use> uses(const Agent& agent, const std::shared_ptr<Session>& session) {
  Registry registry = agent.registry();
  KVStore kv = agent.kv();
  Events events = agent.events();
  const Call brief{.timeout = 100ms};
  return {
      [=]() mutable { (void)registry.find("web").get(); },
      [=]() mutable {
        auto registration = registry.add({.name = "web"}).get();
        if (registration.ok()) (void)registration->report(Health::kPassing);
      },
      [=]() mutable {
        CheckSpec check{.probe = CallCheck{[] { return true; }, 1ms}};
        auto registration = registry.add({.name = "called", .checks = {check}}).get();
        if (registration.ok()) (void)registration->set_maintenance(true).get();
      },
      [=]() mutable {
        (void)kv.put({"a", "b"}).get();
      },
      [=]() mutable {
        (void)kv.commit({Put{"a", "1"}, Put{"b", "2"}}).get();
      },
      [=]() mutable {
        auto watch = registry.watch("web");
        (void)watch.next().get();
        (void)watch.latest().value->size();
      },
      [=]() mutable {
        auto watch = kv.watch("");
        watch.on_change([](const auto&) {});
        (void)watch.first().get();
      },
      [=]() mutable {
        const auto subscription = events.subscribe("", [](const Event&) {});
        (void)events.fire({.name = "deploy"}).get();
      },
      [=] {
        auto held = Lock(*session, "lock").acquire(brief).get();
        if (held.ok()) (void)held->alive();
      },
      [=] { (void)Semaphore(*session, "semaphore", 1).acquire(brief).get(); },
      [=] {
        LeaderElection election(*session, "leader", "me");
        auto leader = election.leader();
        (void)election.campaign(brief).get();
        (void)leader.next().get();
      },
      [=] { (void)session->alive(); },
  };
}

TEST_CASE("an agent may go while every handle is in use", "[stop]") {
  const Mode mode = GENERATE(Mode::kEmbedded, Mode::kRemote);
  for (int round = 0; round < 8; ++round) {
    Pair pair(mode);
    auto opened = pair.agent->open_session().get();
    REQUIRE(opened.ok());
    const auto session = std::make_shared<Session>(*std::move(opened));
    std::atomic<bool> over{false};
    std::vector<std::thread> threads;
    std::atomic<int> begun{0};
    for (const Use& use : uses(*pair.agent, session)) {
      threads.emplace_back([&over, &begun, use] {
        use();
        ++begun;
        while (!over) use();
        use();  // and once more without an agent
      });
    }
    while (begun < 6) std::this_thread::yield();
    pair.agent.reset();
    over = true;
    for (std::thread& thread : threads) thread.join();
    REQUIRE_FALSE(session->alive());
  }
}

TEST_CASE("calls and watches that begin as the agent goes end with kCancelled", "[stop]") {
  const Mode mode = GENERATE(Mode::kEmbedded, Mode::kRemote);
  for (int round = 0; round < 50; ++round) {
    Pair pair(mode);
    std::promise<void> ready;
    std::thread stopping([&, begin = ready.get_future()] {
      begin.wait();
      pair.agent.reset();
    });
    Registry registry = pair.agent->registry();
    ready.set_value();
    while (true) {
      auto watch = registry.watch("web");
      const auto found = registry.find("web").get();
      const auto next = watch.next().get();
      if (!found.ok()) CHECK(found.status().code() == Code::kCancelled);
      if (next.ok()) continue;
      CHECK(next.status().code() == Code::kCancelled);
      CHECK_FALSE(watch.latest().meta.live);
      break;
    }
    stopping.join();
  }
}

TEST_CASE("a view is not live once its agent has gone", "[stop]") {
  Pair pair(GENERATE(Mode::kEmbedded, Mode::kRemote));
  auto watch = pair.agent->kv().watch("");
  REQUIRE(watch.first().get().ok());
  const auto source = watch.source();
  REQUIRE(watch.latest().meta.live);
  pair.agent.reset();
  REQUIRE_FALSE(watch.latest().meta.live);
  REQUIRE(watch.latest().meta.as_of > std::chrono::system_clock::time_point());
  REQUIRE_FALSE(source().meta.live);
}

TEST_CASE("what a remote agent was told last still arrives when it goes", "[stop]") {
  for (int round = 0; round < 10; ++round) {
    Pair pair(Mode::kRemote);
    {
      const auto registration = pair.agent->registry().add({.name = "web"}).get();
      REQUIRE(registration.ok());
      REQUIRE(pair.server->registry().find("web").get()->value->size() == 1);
    }
    pair.agent.reset();
    REQUIRE(pair.server->registry().find("web").get()->value->empty());
  }
}

// The allocators of the sanitizers are not told of a fork, as that of the C library is: where another thread
// is in them, they stay locked in the child.
#ifndef DISCOVERY_SANITIZED

/// Runs `work` in a child of this process, which must end well.
void in_child(const std::function<void()>& work) {
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::alarm(20);
    work();
    ::_exit(0);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  INFO("wait status " << status);
  REQUIRE((WIFEXITED(status) && WEXITSTATUS(status) == 0));
}

TEST_CASE("the child of a fork may destroy all it has inherited, and harms nobody", "[stop]") {
  Pair pair(GENERATE(Mode::kEmbedded, Mode::kRemote));
  Registry registry = pair.agent->registry();
  auto registration = std::make_unique<Registration>(*registry.add({.name = "web"}).get());
  auto session = std::make_unique<Session>(*pair.agent->open_session().get());
  auto watch = std::make_unique<Watch<Instances>>(registry.watch("web"));
  REQUIRE(watch->first().get().ok());
  auto checker = *HealthChecker::start();
  in_child([&] {
    if (session->alive()) ::_exit(1);
    if (watch->latest().meta.live || watch->source()().meta.live) ::_exit(9);
    if (registry.find("web").get().status().code() != Code::kCancelled) ::_exit(2);
    if (registry.watch("web").next().get().status().code() != Code::kCancelled) ::_exit(3);
    watch.reset();
    registration.reset();
    session.reset();
    pair.agent.reset();
    pair.server.reset();
    checker.reset();
  });
  REQUIRE(session->alive());
  REQUIRE(registry.find("web").get()->value->size() == 1);
}

TEST_CASE("the child of a fork may destroy a watch that its parent is bringing news to", "[stop]") {
  Pair pair(Mode::kEmbedded);
  std::atomic<bool> over = false;
  std::thread writing([&] {
    for (int i = 0; !over; ++i) (void)pair.agent->kv().put("key", std::to_string(i)).get();
  });
  for (int round = 0; round < 100; ++round) {
    auto watch = std::make_unique<Watch<KvPairs>>(pair.agent->kv().watch(""));
    watch->on_change([](const Result<Update<KvPairs>>&) { std::this_thread::yield(); });
    const auto source = watch->source();
    auto subscription =
        std::make_unique<Subscription>(pair.agent->events().subscribe("", [](const Event&) {}));
    REQUIRE(watch->first().get().ok());
    in_child([&] {
      if (watch->next().get().status().code() != Code::kCancelled) ::_exit(1);
      if (watch->first().get().status().code() != Code::kCancelled) ::_exit(2);
      if (source().value == nullptr || watch->reader().latest().value == nullptr) ::_exit(3);
      watch.reset();
      subscription.reset();
    });
  }
  over = true;
  writing.join();
}

#endif

TEST_CASE("a fatal error on the loop does not drop pending callbacks", "[stop]") {
  std::promise<void> called;
  const auto running = api::RunningAgent::start(AgentOptions(), {});
  REQUIRE(running.ok());
  const auto core = (*running)->core();
  REQUIRE(core->post([&] {
    core->executor()->post([&] { called.set_value(); });
    throw std::runtime_error("broken");
  }));
  CHECK(called.get_future().wait_for(20s) == std::future_status::ready);
}

TEST_CASE("get() does not overtake the callbacks of earlier calls", "[stop]") {
  std::atomic<int> called = 0;
  const auto agent = started();
  for (int round = 1; round <= 20; ++round) {
    for (int i = 0; i < 10; ++i) {
      agent->kv().put("k", "v").then([&](const Result<Index>&) {
        std::this_thread::sleep_for(100us);
        ++called;
      });
    }
    REQUIRE(agent->kv().put("k", "v").get().ok());
    REQUIRE(called == 10 * round);
  }
}

TEST_CASE("a write that follows a queued read is applied before the agent stops", "[stop]") {
  for (int round = 0; round < 8; ++round) {
    Status written(Code::kInternal, "not called");
    auto agent = started();
    KVStore kv = agent->kv();
    kv.get("k").then([&](const auto&) {
      kv.put("k", "v").then([&](const Result<Index>& result) { written = result.status(); });
    });
    agent.reset();
    CHECK(written.to_string() == Status().to_string());
  }
}

}  // namespace
}  // namespace discovery
