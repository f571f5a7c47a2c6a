// Large lines of watch streams under the server's memory limit for large responses.

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/frontend/http/live/turns.h"
#include "lib/model/staleness.h"
#include "tests/unit/agent/remote/world.h"
#include "tests/unit/net/http1/server_world.h"

namespace discovery::remote {
namespace {

using namespace std::chrono_literals;

/// The agent also serves a port with room for one line of the tree "big/".
struct TightWorld : testing::RemoteWorld {
  TightWorld() {
    server.serve(*machine.listen(endpoint, {}));
    for (const char* key : {"big/1", "big/2"}) put(key, std::string(300'000, 'x'));
  }

  std::unique_ptr<http1::RawClient> open(bool reads, const std::string& more_paths = "",
                                         Duration wait = 200ms) {
    auto stream = std::make_unique<http1::RawClient>(client, endpoint);
    stream->read_on = reads;
    stream->send("GET /v1/watch?path=/v1/kv/big/%3Frecurse" + more_paths + " HTTP/1.1\r\nHost: a\r\n\r\n");
    simulation.run_for(wait);
    return stream;
  }

  /// For about 10 s.
  void occupy_workers() {
    for (int job = 0; job < 10'000; ++job) (void)workers->run([] {}, nullptr);
  }

  const std::unique_ptr<env::Workers> workers = machine.make_workers(10'000);
  const env::Endpoint endpoint{machine.address(), 8700};
  http1::ServerGroup group{machine};
  http1::Server server{machine, {.max_outgoing_bytes = 1'000'000}, agent->http_api(), &group};
};

bool has(const http1::RawClient& stream, const std::string& text) {
  return stream.received.find(text) != std::string::npos;
}

TEST_CASE_METHOD(TightWorld,
                 "a line without room is an outage of its watch alone, until a slow client is closed") {
  const auto stalled = open(false);
  REQUIRE(server.counters().outgoing_bytes > 800'000);
  const auto waiting = open(true, "&path=/v1/kv/small");
  CHECK(has(*waiting, R"("status":503})"));
  CHECK_FALSE(has(*waiting, "big/1"));
  put("small", "v");
  put("big/3", "v");
  simulation.run_for(100ms);
  CHECK(has(*waiting, R"("Key":"small")"));
  CHECK_FALSE(has(*waiting, R"("error":null)"));

  simulation.run_for(5s);
  CHECK(has(*waiting, R"({"watch":1,"error":null})"
                      "\n"
                      R"({"watch":1,)"));
  CHECK(has(*waiting, "big/3"));
  CHECK(waiting->received.find("\"status\":503") == waiting->received.rfind("\"status\":503"));
  CHECK_FALSE(waiting->ended);
  CHECK(server.counters().cut_outgoing == 1);
  CHECK(server.counters().outgoing_bytes == 0);
}

TEST_CASE_METHOD(TightWorld, "a stream's room is released when its line is sent or its client leaves") {
  const auto reader = open(true);
  CHECK(has(*reader, "big/2"));
  CHECK(server.counters().outgoing_bytes == 0);
  const auto stalled = open(false);
  CHECK(server.counters().outgoing_bytes > 0);
  stalled->drop();
  simulation.run_for(1s);
  CHECK(server.counters().outgoing_bytes == 0);
  CHECK(server.counters().refused_answers == 0);
}

TEST_CASE_METHOD(TightWorld, "a refused watch needs no room once its result is small") {
  std::optional<http1::ResponseStream> holder;
  http1::TestHandler handler;
  handler.answer = [&](http1::Request&, http1::Responder responder) {
    holder.emplace(std::move(responder).start_stream({})).reserve(900'000, [](const Status&) {});
  };
  http1::Server other(machine, {}, handler, &group);
  other.serve(*machine.listen({machine.address(), 8701}, {}));
  http1::RawClient busy(client, {machine.address(), 8701});
  busy.send("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
  simulation.run_for(100ms);
  const auto waiting = open(true);
  simulation.run_for(5s);
  REQUIRE(has(*waiting, R"("status":503})"));
  REQUIRE_FALSE(has(*waiting, R"("error":null)"));
  for (const char* key : {"big/1", "big/2"}) put(key, std::string(50'000, 'x'));  // still for a worker
  simulation.run_for(15s);
  CHECK(has(*waiting, "big/2"));
}

TEST_CASE_METHOD(TightWorld, "streams that leave while they wait for a worker hold up no others") {
  for (const char* key : {"big/1", "big/2"}) put(key, std::string(20'000, 'x'));
  std::vector<std::unique_ptr<http1::RawClient>> streams(100);
  for (auto& stream : streams) stream = open(true, "", 0ms);
  simulation.run_for(10ms);
  REQUIRE(std::ranges::count_if(streams, [](const auto& stream) { return has(*stream, "big/2"); }) < 50);
  for (std::size_t at = 10; at < streams.size(); ++at) streams[at]->drop();
  simulation.run_for(10ms);
  streams.resize(10);
  streams.push_back(open(true));
  for (const auto& stream : streams) CHECK(has(*stream, "big/2"));
}

TEST_CASE_METHOD(TightWorld,
                 "a watch that waits for busy workers reports that, and then skips outdated versions") {
  const auto stream = open(true);
  REQUIRE(has(*stream, "big/2"));
  std::vector<std::unique_ptr<http1::RawClient>> others(http::live::Turns::kMaxActive);
  occupy_workers();
  for (auto& other : others) other = open(true, "", 1ms);
  put("big/outdated", std::string(50'000, 'x'));
  simulation.run_for(model::kMaxLag + 100ms);
  CHECK(has(*stream, R"("status":503})"));
  REQUIRE(apply(model::KvOperation{model::Verb::kDelete, "big/outdated", "", 0, 0}).ok());
  put("big/current", std::string(50'000, 'x'));
  simulation.run_for(30s);
  CHECK(has(*stream, R"("error":null)"));
  CHECK(has(*stream, "big/current"));
  CHECK_FALSE(has(*stream, "big/outdated"));
}

TEST_CASE_METHOD(TightWorld, "a result that is replaced while it waits for a worker is shown with its age") {
  testing::Seen seen;
  const auto watch = backend->watch(model::ListKeysWithValues{"big/"}, {}, seen);
  REQUIRE(run_until([&] { return !seen.answers.empty(); }, 1s));
  occupy_workers();
  put("big/3", std::string(50'000, 'x'));
  simulation.run_for(100ms);
  put("big/4", std::string(50'000, 'x'));
  simulation.run_for(30s);
  const auto replaced = std::ranges::find(
      seen.answers, 3U, [](const auto& answer) { return model::value_rows(answer.value()); });
  REQUIRE(replaced != seen.answers.end());
  CHECK(model::is_outdated(replaced->meta));
  CHECK(seen.rows() == 4);
  CHECK(seen.meta().last_contact == 0s);
}

TEST_CASE_METHOD(TightWorld,
                 "a late first line is an outage for a watch that returns from blocking queries") {
  Options limited = options();
  limited.limits.max_answer_bytes = 200'000;
  const auto remote = testing::connect(client, limited);
  testing::Seen seen;
  const auto watch = remote->watch(model::GetKey{"big/1"}, {}, seen);
  simulation.run_for(4min);  // the overlong line has moved it to blocking queries
  put("big/1", std::string(30'000, 'x'));
  simulation.run_for(2min);
  REQUIRE(remote->facts().streamed == 0);
  REQUIRE(seen.meta().live);
  seen.errors.clear();
  occupy_workers();
  put("big/1", std::string(30'000, 'y'));
  simulation.run_for(4s);
  REQUIRE(remote->facts().streamed == 1);
  CHECK(seen.errors.size() == 1);
}

TEST_CASE_METHOD(TightWorld, "a new watch waits for its first result without an error") {
  occupy_workers();
  testing::Seen seen;
  const auto watch = backend->watch(model::GetKey{"big/1"}, {}, seen);
  simulation.run_for(5s);
  REQUIRE(seen.answers.empty());
  CHECK(run_until([&] { return !seen.answers.empty(); }, 30s));
  CHECK(seen.errors.empty());
}

TEST_CASE_METHOD(TightWorld, "a library watch reports a refused change, and then gets it") {
  Options tight = options();
  tight.urls = {"http://" + machine.address() + ":8700"};
  const auto remote = testing::connect(client, tight);
  testing::Seen seen;
  const auto watch = remote->watch(model::ListKeysWithValues{"big/"}, {}, seen);
  REQUIRE(run_until([&] { return !seen.answers.empty(); }, 1s));
  const auto stalled = open(false);
  put("big/3", std::string(300'000, 'y'));
  REQUIRE(run_until([&] { return !seen.errors.empty(); }, 500ms));
  CHECK(seen.errors.back().code() == Code::kUnavailable);
  CHECK(seen.rows() == 2);
  CHECK(run_until([&] { return seen.rows() == 3; }, 5s));
}

}  // namespace
}  // namespace discovery::remote
