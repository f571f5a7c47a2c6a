// The order of errors and versions on a stream.

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"
#include "lib/frontend/http/context.h"
#include "lib/frontend/http/live/board.h"
#include "lib/frontend/http/live/stream.h"
#include "lib/frontend/http/reply.h"
#include "tests/unit/frontend/http/fakes.h"

namespace discovery::http::live {
namespace {

using namespace std::chrono_literals;

class RenderedSource final : public WatchSource {
 public:
  using WatchSource::clear_trouble;
  using WatchSource::set_trouble;
  using WatchSource::WatchSource;

  void change() {
    ++version_;
    tell();
  }
  std::uint64_t latest() const override { return version_; }
  std::optional<Piece> next(std::uint64_t seen) override {
    if (seen == version_ || trouble().number != 0) return std::nullopt;
    return Piece{nullptr, version_,
                 [version = version_] { return "\"v\":" + std::to_string(version) + "}\n"; },
                 [](Duration lag) { return std::string(lag > 0s ? R"("aged":true,)" : ""); }};
  }

 private:
  std::uint64_t version_ = 1;
};

class RecordingExchange final : public http1::Exchange {
 public:
  explicit RecordingExchange(env::Env& env) : env_(env) {}

  void send(http1::Response&&) override { FAIL("a stream sends no whole response"); }
  void start_stream(http1::Response&&) override {}
  void write(http1::Body&& piece, UniqueFunction<void(Status)> done) override {
    text += piece.view();
    env_.post([done = std::move(done)]() mutable { done({}); });
  }
  void finish() override {}
  void abandon() noexcept override {}
  void on_disconnect(UniqueFunction<void()>) override {}
  bool disconnected() const noexcept override { return false; }
  bool on_connection_end(std::weak_ptr<http1::EndListener>) override { return false; }

  std::string text;

 private:
  env::Env& env_;
};

struct StreamWorld {
  StreamWorld() {
    context.renderings = std::make_unique<Renderings>(machine);
    stream.emplace(context, Reply(context, http1::Responder(client), false, false));
    received_in(1ms);
  }

  std::string received_in(Duration time) {
    simulation.run_for(time);
    return std::exchange(client.text, {});
  }
  /// For about 10 s.
  void occupy_workers() const {
    for (int job = 0; job < 10'000; ++job) (void)workers->run([] {}, nullptr);
  }

  env::Simulation simulation{1};
  env::SimEnv& machine = simulation.add_env("agent");
  const std::unique_ptr<env::Workers> workers = machine.make_workers(10'000);
  testing::FakeBackend backend;
  testing::FakeAgent agent;
  Context context{backend, agent, machine, testing::default_options()};
  RecordingExchange client{machine};
  const std::shared_ptr<RenderedSource> source = std::make_shared<RenderedSource>(machine);
  std::optional<Stream> stream;
};

std::string line(const std::string& members) { return "{\"watch\":1," + members + "}\n"; }
std::string delay_line() {
  return line(R"("error":"the latest result waits to be rendered or sent","status":503)");
}
std::string recovery_line() { return line(R"("error":null)"); }

TEST_CASE_METHOD(StreamWorld,
                 "an error overtakes a line that waits for a worker, and lasts until the next is ready") {
  stream->set(1, source, 1);
  occupy_workers();
  source->change();
  stream->send();
  CHECK(received_in(500ms).empty());
  source->set_trouble("no leader");
  CHECK(received_in(1ms) == line(R"("error":"no leader")"));
  source->change();
  source->clear_trouble();
  CHECK(received_in(5s).empty());
  CHECK(received_in(30s) == recovery_line() + line(R"("v":3)"));
}

TEST_CASE_METHOD(StreamWorld, "a late first line is an outage only if the client has an earlier result") {
  const bool has_result = GENERATE(false, true);
  occupy_workers();
  stream->set(1, source, 0, has_result);
  stream->send();
  source->change();  // the stream hears of it after its turn has begun, which must not age the line
  CHECK(received_in(3100ms) == (has_result ? delay_line() : ""));
  CHECK(received_in(30s) == (has_result ? recovery_line() : "") + line(R"("v":2)"));
}

TEST_CASE_METHOD(StreamWorld, "an outdated line is followed by an outage, for clients that ignore its age") {
  occupy_workers();
  stream->set(1, source, 0);
  stream->send();
  CHECK(received_in(500ms).empty());
  source->change();
  CHECK_THAT(received_in(30s), Catch::EndsWith(line(R"("aged":true,"v":1)") + delay_line() + recovery_line() +
                                               line(R"("v":2)")));
}

/// A board that watch 1 shows at index 7.
struct BoardWorld : StreamWorld {
  BoardWorld() {
    backend.sinks.emplace();
    board = std::make_shared<Board>(context, *find_topic("key"), "k", Call());
    add_viewer(1);
    answer({.index = 7}, "first");
    received_in(1ms);
  }

  void add_viewer(std::uint32_t number) {
    stream->set(number, board, 0);
    stream->send();
  }
  /// To the board's current watch.
  void answer(Meta meta, const std::string& key) {
    model::KvEntries entries{model::KvEntry::make(key, "", {.modify_index = meta.index})};
    backend.sinks->back()->on_answer({meta, std::make_shared<const model::SharedAnswer>(std::move(entries))});
  }

  std::shared_ptr<Board> board;
};

TEST_CASE_METHOD(BoardWorld, "each viewer of a board starts with a read that begins after it was added") {
  add_viewer(2);
  add_viewer(3);
  CHECK(received_in(2s).empty());
  CHECK(backend.sinks->size() == 2);
  answer({.index = 8}, "second");
  const std::string lines = received_in(1ms);
  CHECK_THAT(lines, Catch::Contains(R"({"watch":1,)") && Catch::Contains(R"({"watch":2,)") &&
                        !Catch::Contains(R"({"watch":3,)"));
  REQUIRE(backend.sinks->size() == 3);
  answer({.index = 8}, "second");
  CHECK_THAT(received_in(1ms), Catch::StartsWith(R"({"watch":3,)") && Catch::Contains("second") &&
                                   !Catch::Contains(R"({"watch":1,)"));
}

TEST_CASE_METHOD(BoardWorld, "a slow read for a new viewer is an outage for all viewers") {
  add_viewer(2);
  CHECK_THAT(received_in(3100ms), Catch::Contains(R"({"watch":1,"error":")") &&
                                      Catch::Contains(R"({"watch":2,"error":")") && Catch::Contains("first"));
  answer({.index = 7}, "first");
  CHECK(received_in(1min) == recovery_line() + "{\"watch\":2,\"error\":null}\n");
}

TEST_CASE_METHOD(BoardWorld, "a viewer that is added in an outage keeps its error until its own read") {
  backend.sinks->back()->on_error({Code::kUnavailable, "down"});
  received_in(1ms);
  add_viewer(2);
  CHECK_THAT(received_in(1ms),
             Catch::StartsWith(R"({"watch":2,"error":"down"})") && Catch::Contains("first"));
  answer({.index = 7}, "first");
  CHECK(received_in(1s) == recovery_line());
  answer({.index = 7}, "first");
  CHECK(received_in(1ms) == "{\"watch\":2,\"error\":null}\n");
}

TEST_CASE_METHOD(BoardWorld, "a board shows an outdated result with an error, and only if it is newer") {
  const bool is_newer = GENERATE(false, true);
  add_viewer(2);
  answer({.index = is_newer ? 8U : 6U, .last_contact = 1min}, "outdated");
  const std::string lines = received_in(1ms);
  CHECK_THAT(lines, Catch::Contains(R"({"watch":1,"error":")") && Catch::Contains(R"({"watch":2,"error":")"));
  CHECK((lines.find("outdated") != std::string::npos) == is_newer);
  answer({.index = 9}, "current");
  CHECK_THAT(received_in(1ms), Catch::Contains(recovery_line()) && Catch::Contains("current"));
}

}  // namespace
}  // namespace discovery::http::live
