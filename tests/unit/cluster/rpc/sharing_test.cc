#include "lib/cluster/rpc/sharing.h"

#include <deque>
#include <memory>
#include <string>
#include <vector>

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

/// Equal watches, whose reads the test answers.
struct EqualWatches {
  struct Log final : model::Sink {
    void on_answer(const model::Answer& answer) override {
      text += std::to_string(answer.meta.index) + (answer.meta.live ? " " : "? ");
    }
    void on_error(const Status&) override { text += "error "; }
    std::string text;
  };
  struct Asked {
    model::Read read;
    Async<model::Answer>::Callback done;
  };

  const std::string& add() {
    Log& log = logs.emplace_back();
    handles.push_back(watches.watch(model::GetKey{"k"}, {}, log));
    world.run_for(1ms);
    return log.text;
  }
  void end(std::size_t read, Result<model::Answer> result) {
    reads.at(read).done(std::move(result));
    world.run_for(1ms);
  }
  void answer(std::size_t read, Index index) {
    end(read, model::Answer{{.index = index}, std::make_shared<model::SharedAnswer>(model::KvEntries{})});
  }

  env::Simulation world{1};
  std::deque<Asked> reads;
  SharedWatches watches{world.add_env("one"), [this](const model::Query&, model::Read read, auto done) {
                          reads.push_back({std::move(read), std::move(done)});
                        }};
  std::deque<Log> logs;
  std::vector<std::unique_ptr<model::WatchHandle>> handles;
};

TEST_CASE_METHOD(EqualWatches, "A watch starts with a read that begins after it", "[rpc][sharing]") {
  const std::string& first = add();
  answer(0, 5);
  const std::string& second = add();
  CHECK(second.empty());
  REQUIRE(reads.size() == 3);
  CHECK(reads[1].read.call.stop.stop_requested());
  CHECK(reads[2].read.min_index == 0);

  const std::string &third = add(), &fourth = add();
  CHECK(reads.size() == 3);
  answer(1, 6);
  answer(2, 7);
  CHECK(second == "7 ");
  CHECK(third.empty());
  CHECK(reads.at(3).read.min_index == 0);
  answer(3, 7);
  CHECK(reads.at(4).read.min_index == 7);
  answer(4, 8);
  CHECK(first == "5 7 8 ");
  for (const std::string& later : {second, third, fourth}) CHECK(later == "7 8 ");
}

TEST_CASE_METHOD(EqualWatches, "A watch that starts in an outage gets the last result as not live",
                 "[rpc][sharing]") {
  const std::string& first = add();
  answer(0, 5);
  const std::string& second = add();
  end(2, Status(Code::kUnavailable, "down"));
  world.run_for(10s);
  REQUIRE(reads.size() == 4);
  const std::string& third = add();
  CHECK(first == "5 error ");
  CHECK(second == "5? error ");
  CHECK(third == "5? error ");

  answer(3, 6);
  answer(4, 7);
  CHECK(first == "5 error 6 7 ");
  CHECK(second == "5? error 6 7 ");
  CHECK(third == "5? error 7 ");
}

}  // namespace
}  // namespace discovery::rpc
