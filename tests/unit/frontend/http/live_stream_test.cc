// The order of errors and of versions that a worker renders.

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"
#include "lib/frontend/http/context.h"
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
  std::optional<Piece> next(std::uint64_t seen) override {
    if (seen == version_ || trouble().number != 0) return std::nullopt;
    return Piece{nullptr, version_,
                 [version = version_] { return "\"v\":" + std::to_string(version) + "}\n"; },
                 [](Duration) { return std::string(); }};
  }

 private:
  std::uint64_t version_ = 1;
};

class RecordingExchange final : public http1::Exchange {
 public:
  explicit RecordingExchange(env::Env& env) : env_(env) {}
  virtual ~RecordingExchange() = default;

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

TEST_CASE("an error overtakes a line that waits for a worker, and lasts until the next line is ready") {
  env::Simulation simulation(1);
  env::SimEnv& machine = simulation.add_env("agent");
  testing::FakeBackend backend;
  testing::FakeAgent agent;
  Context context{backend, agent, machine, testing::default_options()};
  context.renderings = std::make_unique<Renderings>(machine);
  RecordingExchange client(machine);
  const auto received_in = [&](Duration time) {
    simulation.run_for(time);
    return std::exchange(client.text, {});
  };
  const auto source = std::make_shared<RenderedSource>(machine);
  Stream stream(context, Reply(context, http1::Responder(client), false, false));
  stream.set(1, source, 0);
  REQUIRE_THAT(received_in(1s), Catch::EndsWith("{\"watch\":1,\"v\":1}\n"));

  const auto workers = machine.make_workers(10'000);
  for (int job = 0; job < 10'000; ++job) REQUIRE(workers->run([] {}, nullptr).ok());  // about 10 s
  source->change();
  CHECK(received_in(500ms).empty());
  source->set_trouble("no leader");
  CHECK(received_in(1ms) == "{\"watch\":1,\"error\":\"no leader\"}\n");
  source->change();
  source->clear_trouble();
  CHECK(received_in(5s).empty());
  CHECK(received_in(30s) == "{\"watch\":1,\"error\":null}\n{\"watch\":1,\"v\":3}\n");
}

}  // namespace
}  // namespace discovery::http::live
