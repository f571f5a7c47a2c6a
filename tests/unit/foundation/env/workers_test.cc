#include <atomic>
#include <memory>
#include <mutex>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/env/asio_env.h"
#include "lib/foundation/env/worker_pool.h"
#include "tests/support/latch.h"
#include "tests/unit/foundation/env/world.h"

namespace discovery::env {
namespace {

TEMPLATE_TEST_CASE("work is done later, and then said so on the loop", "", RealWorld, SimWorld) {
  TestType world;
  const auto workers = world.server().make_workers(100);
  std::atomic<int> worked = 0;
  int done = 0;
  for (int i = 0; i < 100; ++i) {
    const Status status = workers->run([&] { ++worked; },
                                       [&] {
                                         CHECK(world.server().on_loop());
                                         ++done;
                                         CHECK(worked >= done);
                                       });
    REQUIRE(status.ok());
  }
  CHECK(done == 0);
  REQUIRE(world.run_until([&] { return done == 100; }));
  CHECK(worked == 100);
}

TEST_CASE("work that waits for others does not keep computations waiting") {
  RealWorld world;
  const auto waiting = world.server().make_waiting_workers(100);
  const auto computing = world.server().make_workers(1);
  TestLatch computed(1);
  int done = 0;
  for (int i = 0; i < 40; ++i) REQUIRE(waiting->run([&] { computed.wait(); }, [&] { ++done; }).ok());
  REQUIRE(computing->run([&] { computed.count_down(); }, nullptr).ok());
  CHECK(world.run_until([&] { return done == 40; }));
}

TEST_CASE("an owner whose work hangs leaves threads to the others") {  // a host's checks, and the log
  RealWorld world;
  const auto make = GENERATE(&Env::make_waiting_workers, &Env::make_background_workers);
  const auto hanging = (world.server().*make)(100);
  const auto other = (world.server().*make)(1);
  TestLatch released(1);
  int done = 0;
  for (int i = 0; i < 100; ++i) REQUIRE(hanging->run([&] { released.wait(); }, [&] { ++done; }).ok());
  CHECK(hanging->run([] {}, nullptr).code() == Code::kResourceExhausted);
  REQUIRE(other->run([] {}, [&] { ++done; }).ok());
  CHECK(world.run_until([&] { return done == 1; }));
  released.count_down();
  CHECK(world.run_until([&] { return done == 101; }));
}

TEMPLATE_TEST_CASE("work needs nobody who hears that it is done", "", RealWorld, SimWorld) {
  TestType world;
  const auto workers = world.server().make_workers(1);
  std::atomic<bool> worked = false;
  REQUIRE(workers->run([&] { worked = true; }, nullptr).ok());
  CHECK(world.run_until([&] { return worked.load(); }));
}

TEMPLATE_TEST_CASE("more work than the limit is refused, each owner by its own", "", RealWorld, SimWorld) {
  TestType world;
  const auto workers = world.server().make_workers(2);
  const auto others = world.server().make_workers(1);
  int done = 0;
  const auto count = [&] { ++done; };
  REQUIRE(workers->run([] {}, count).ok());
  REQUIRE(workers->run([] {}, count).ok());
  CHECK(workers->run([] {}, count).code() == Code::kResourceExhausted);
  CHECK(others->run([] {}, count).ok());
  REQUIRE(world.run_until([&] { return done == 3; }));
  CHECK(workers->run([] {}, count).ok());
  CHECK(world.run_until([&] { return done == 4; }));
}

TEMPLATE_TEST_CASE("an owner that goes hears of nothing any more", "", RealWorld, SimWorld) {
  TestType world;
  const auto held = std::make_shared<int>();
  bool done = false;
  auto workers = world.server().make_workers(10);
  for (int i = 0; i < 10; ++i) {
    REQUIRE(workers->run([held] {}, [&done, held] { done = true; }).ok());
  }
  workers.reset();
  world.settle();
  CHECK_FALSE(done);
  CHECK(held.use_count() == 1);
}

TEST_CASE("an owner that goes waits for what is running, and drops the rest") {
  RealWorld world;
  auto workers = world.server().make_workers(2);
  std::atomic<bool> begun = false;
  std::atomic<bool> stop = false;
  std::atomic<bool> ended = false;
  REQUIRE(workers
              ->run(
                  [&] {
                    begun = true;
                    while (!stop) std::this_thread::yield();
                    ended = true;
                  },
                  nullptr)
              .ok());
  while (!begun) std::this_thread::yield();
  std::thread stopper([&] { stop = true; });
  workers.reset();
  CHECK(ended);
  stopper.join();
}

TEST_CASE("threads are as many as configured, and none before there is work") {
  WorkerPool pool(3);
  std::mutex mutex;
  std::set<std::thread::id> threads;
  std::atomic<int> together = 0;
  std::atomic<int> completed = 0;
  const auto meet = [&] {
    {
      const std::lock_guard lock(mutex);
      threads.insert(std::this_thread::get_id());
    }
    ++together;
    while (together < 3) std::this_thread::yield();  // ends only if three run at once
  };
  for (int i = 0; i < 9; ++i) REQUIRE(pool.submit(&pool, meet, [&] { ++completed; }));
  while (completed < 9) std::this_thread::yield();
  CHECK(threads.size() == 3);
  CHECK_FALSE(threads.contains(std::this_thread::get_id()));
}

TEST_CASE("garbage is freed off the loop, before the work that other owners have queued") {
  Environment host;
  host.worker_threads = 1;
  const auto env = *AsioEnv::create(host);
  TestLatch queued(1);
  TestLatch finished(3);
  std::atomic<int> begun = 0;
  std::atomic<int> begun_before_free = -1;
  std::atomic<std::thread::id> freed_by;
  const auto computing = env->make_workers(3);
  const auto freeing = env->make_workers(1);
  const auto work = [&] {
    ++begun;
    queued.wait();
    finished.count_down();
  };
  for (int i = 0; i < 3; ++i) REQUIRE(computing->run(work, nullptr).ok());
  while (begun == 0) std::this_thread::yield();
  freeing->discard({nullptr, [&](const void*) {
                      freed_by = std::this_thread::get_id();
                      begun_before_free = begun.load();
                    }});

  auto beyond_limit = std::make_shared<int>();
  const std::weak_ptr<int> seen = beyond_limit;
  freeing->discard(std::move(beyond_limit));
  CHECK(seen.expired());

  queued.count_down();
  finished.wait();
  CHECK(begun_before_free == 1);
  CHECK(freed_by.load() != std::this_thread::get_id());
}

TEMPLATE_TEST_CASE("garbage takes no slot from work", "", RealWorld, SimWorld) {
  TestType world;
  const auto loop = std::this_thread::get_id();
  std::atomic<bool> release = false;
  std::atomic<int> freed = 0;
  const auto workers = world.server().make_workers(1);
  workers->discard({nullptr, [&](const void*) {
                      while (!release && std::this_thread::get_id() != loop) std::this_thread::yield();
                      ++freed;
                    }});
  bool done = false;
  CHECK(workers->run([] {}, [&] { done = true; }).ok());
  release = true;
  REQUIRE(world.run_until([&] { return done && freed == 1; }));
}

TEST_CASE("no job is left waiting while a thread sleeps") {
  WorkerPool pool(3);
  for (int round = 0; round < 300; ++round) {
    const int jobs = 1 + round % 3;
    TestLatch together(jobs);  // opens only if all run at once
    std::atomic<int> completed = 0;
    for (int i = 0; i < jobs; ++i) {
      REQUIRE(pool.submit(
          &pool, [&together] { together.arrive_and_wait(); }, [&completed] { ++completed; }));
    }
    while (completed < jobs) std::this_thread::yield();
  }
}

TEST_CASE("a pool that goes with work waiting drops that work") {
  const auto held = std::make_shared<int>();
  std::atomic<bool> begun = false;
  {
    WorkerPool pool(1);
    REQUIRE(pool.submit(
        &pool, [&begun] { begun = true; }, [] {}));
    for (int i = 0; i < 10; ++i)
      REQUIRE(pool.submit(
          &pool, [held] {}, [held] {}));
    while (!begun) std::this_thread::yield();
  }
  CHECK(held.use_count() == 1);
}

}  // namespace
}  // namespace discovery::env
