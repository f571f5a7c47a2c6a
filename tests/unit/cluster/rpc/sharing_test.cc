#include "lib/cluster/rpc/sharing.h"

#include <deque>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::rpc {
namespace {

using namespace std::chrono_literals;

TEST_CASE("Who waits alike shares a call, and keeps his own time", "[rpc][sharing]") {
  env::Simulation world(1);
  std::deque<std::pair<model::Read, SharedWaits::Answered>> calls;
  SharedWaits waits(world.add_env("one"), [&](const model::Query&, model::Read read, auto done) {
    calls.emplace_back(std::move(read), std::move(done));
  });
  std::string ended;
  const auto wait = [&](char who, Duration time, Call call = {}) {
    model::Read read;
    read.min_index = 5;
    read.wait = time;
    read.call = std::move(call);
    waits.wait(model::GetKey{"k"}, read, [&ended, who](const auto&) { ended += who; });
  };
  const auto answer = [&](std::size_t call, Index index) {
    calls.at(call).second(model::Answer{{.index = index}, {}}, false);
  };
  std::stop_source stop;
  Call impatient;
  impatient.stop = stop.get_token();

  wait('a', 10s, impatient);
  wait('b', 10s);
  wait('c', 60s);
  CHECK(calls.size() == 1);
  impatient.token = "another";
  wait('d', 60s, impatient);
  REQUIRE(calls.size() == 2);
  stop.request_stop();
  world.run_for(10s);
  CHECK(std::exchange(ended, "").size() == 2);
  CHECK_FALSE(calls[0].first.call.stop.stop_requested());
  CHECK(calls[1].first.call.stop.stop_requested());

  answer(0, 5);
  CHECK(ended == "b");
  CHECK(calls.at(2).first.wait == 50s);
  wait('e', 1s);
  CHECK(calls.at(3).first.wait == 1s);
  answer(2, 6);
  answer(3, 6);
  CHECK(ended == "bce");
}

TEST_CASE("A wait shares no call from before a pause of the process", "[rpc]") {
  env::Simulation world(1);
  env::SimEnv& machine = world.add_env("one");
  std::deque<SharedWaits::Answered> calls;
  SharedWaits waits(
      machine, [&](const model::Query&, const model::Read&, auto done) { calls.push_back(std::move(done)); });
  const auto wait = [&] {
    model::Read read;
    read.min_index = 5;
    read.wait = std::chrono::minutes(5);
    waits.wait(model::GetKey{"k"}, read, [](const auto&) {});
  };
  wait();
  world.run_for(20s);
  wait();
  CHECK(calls.size() == 1);
  world.pause(machine, 20s);
  machine.post(wait);
  world.run_for(21s);
  wait();
  CHECK(calls.size() == 2);
}

}  // namespace
}  // namespace discovery::rpc
