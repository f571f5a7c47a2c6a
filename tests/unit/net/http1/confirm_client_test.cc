#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/net/http1/read_buffer.h"
#include "lib/net/http1/server.h"
#include "tests/unit/net/http1/server_world.h"

namespace discovery::http1 {
namespace {

/// A stream whose socket is always empty. The test completes its reads.
struct DrainedStream final : env::Stream {
  void read_some(std::span<char> into, ReadDone done) override {
    buffer = into;
    read_done = std::move(done);
  }
  void write(std::span<const std::string_view> /*pieces*/, WriteDone /*done*/) override {}
  void shutdown_send() override {}
  void close() override {}
  const env::Endpoint& remote() const override { return peer; }

  void deliver(std::string_view bytes) {
    REQUIRE(static_cast<bool>(read_done));
    const std::size_t size = bytes.copy(buffer.data(), buffer.size());
    std::exchange(read_done, nullptr)(size);
  }

  env::Endpoint peer{"10.0.0.9", 1000};
  std::span<char> buffer;
  ReadDone read_done;
};

struct SingleListener final : env::Listener {
  void start(Accepted accepted) override { accepted(std::move(stream)); }
  const env::Endpoint& local() const override { return address; }

  env::Endpoint address{"10.0.0.1", 80};
  std::unique_ptr<DrainedStream> stream = std::make_unique<DrainedStream>();
};

TEST_CASE("a client is confirmed only after its pending input") {
  ServerWorld it;
  std::vector<Responder> waiting;
  it.handler.answer = [&](Request&, Responder responder) { waiting.push_back(std::move(responder)); };
  const bool leaves = GENERATE(false, true);
  const std::size_t pipelined_bytes = GENERATE(0U, 4U, 3000U, 50'000U);
  CAPTURE(leaves, pipelined_bytes);
  auto client = it.connect();
  client->send(get("/"));
  it.run();

  std::optional<bool> is_waiting;
  const auto timer = it.machine.make_timer();
  timer->start(std::chrono::nanoseconds(1),
               [&] { waiting.at(0).confirm_client([&](bool confirmed) { is_waiting = confirmed; }); });
  it.world.pause(it.machine, std::chrono::seconds(1));
  if (pipelined_bytes > 0) client->send(std::string(pipelined_bytes, '\n'));
  it.run();
  if (leaves) client->drop();
  it.run(std::chrono::seconds(2));
  CHECK(is_waiting == (!leaves && pipelined_bytes < BufferPool::kSize));
}

TEST_CASE("a client is not confirmed while the read of its end is still queued") {
  ServerWorld it;
  std::vector<Responder> waiting;
  it.handler.answer = [&](Request&, Responder responder) { waiting.push_back(std::move(responder)); };
  auto listener = std::make_unique<SingleListener>();
  DrainedStream& stream = *listener->stream;
  it.server->serve(std::move(listener));
  it.run();
  stream.deliver(get("/"));

  std::optional<bool> is_waiting;
  waiting.at(0).confirm_client([&](bool confirmed) { is_waiting = confirmed; });
  it.machine.post([&] { stream.deliver({}); });
  it.run();
  CHECK(is_waiting == false);
}

}  // namespace
}  // namespace discovery::http1
