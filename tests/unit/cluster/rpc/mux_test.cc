#include "lib/cluster/rpc/mux.h"

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"

namespace discovery::rpc {
namespace {

using namespace std::chrono_literals;

/// Sends back what comes on a stream, until its other side has finished.
struct Echo {
  std::unique_ptr<env::Stream> stream;
  std::string piece = std::string(10'000, '\0');

  void read() {
    stream->read_some(piece, [this](const Result<std::size_t>& size) {
      if (!size.ok()) return;
      if (*size == 0) return stream->shutdown_send();
      const std::string_view pieces[] = {std::string_view(piece).substr(0, *size)};
      stream->write(pieces, [this](const Status& status) {
        if (status.ok()) read();
      });
    });
  }
};

/// A message that is sent whole, and what comes back.
struct Sender {
  std::unique_ptr<env::Stream> stream;
  std::string message;
  std::string received{};
  std::string piece = std::string(7'000, '\0');
  Status failure{};
  bool ended = false;

  void begin() {
    const std::string_view pieces[] = {message};
    stream->write(pieces, [this](const Status& status) {
      if (status.ok()) stream->shutdown_send();
    });
    read();
  }
  void read() {
    stream->read_some(piece, [this](const Result<std::size_t>& size) {
      ended = !size.ok() || *size == 0;
      if (!size.ok()) failure = size.status();
      if (ended) return;
      received.append(piece, 0, *size);
      read();
    });
  }
};

struct Link {
  env::Simulation simulation{3};
  env::SimEnv& here = simulation.add_env("here");
  env::SimEnv& there = simulation.add_env("there");
  std::unique_ptr<env::Listener> listener;
  std::vector<std::unique_ptr<Echo>> echoes;
  std::unique_ptr<Mux> server, client;
  Status server_ended, client_ended;

  Link() {
    auto listening = there.listen({"10.0.0.2", 1}, {});
    REQUIRE(listening.ok());
    listener = *std::move(listening);
    listener->start([this](std::unique_ptr<env::Stream> stream) {
      server = std::make_unique<Mux>(
          there, std::move(stream), Mux::Options{.side = Yamux::Side::kListener},
          [this](std::unique_ptr<env::Stream> opened) {
            echoes.push_back(std::make_unique<Echo>(Echo{std::move(opened)}));
            echoes.back()->read();
          },
          [this](const Status& why) { server_ended = why; });
    });
    here.connect({"10.0.0.2", 1}, 1s, [this](auto stream) {
      REQUIRE(stream.ok());
      client = std::make_unique<Mux>(
          here, *std::move(stream), Mux::Options{}, [](auto) {},
          [this](const Status& why) { client_ended = why; });
    });
    simulation.run_for(100ms);
    REQUIRE(client);
  }
};

TEST_CASE("Many streams share a connection, each with its own bytes", "[rpc][mux]") {
  Link link;
  std::vector<std::unique_ptr<Sender>> senders;
  for (std::size_t i = 0; i < 50; ++i) {
    const std::string message(i * i * 500 + 1, static_cast<char>('a' + i % 26));
    senders.push_back(std::make_unique<Sender>(Sender{link.client->open(), message}));
    senders.back()->begin();
  }
  link.simulation.run_for(60s);
  for (const auto& sender : senders) {
    CHECK(sender->ended);
    CHECK(sender->failure.ok());
    CHECK(sender->received == sender->message);
  }
  link.echoes.clear();
  senders.clear();
  link.simulation.run_for(1s);
  CHECK(link.client->streams() == 0);
  CHECK(link.server->streams() == 0);
}

TEST_CASE("A reader that fell a full window behind resumes the sender at once", "[rpc][mux]") {
  Link link;
  Sender sender{link.client->open(), std::string(4 * std::size_t{Yamux::kWindow}, 'x')};
  const std::string_view pieces[] = {sender.message};
  sender.stream->write(pieces, [](const Status&) {});
  link.simulation.run_for(1s);
  sender.read();
  link.simulation.run_for(1s);  // no ping is due yet
  CHECK(sender.received.size() == sender.message.size());
}

TEST_CASE("An idle connection lives, and a dead one is noticed", "[rpc][mux]") {
  Link link;
  Sender waits{link.client->open(), "x"};
  waits.begin();
  link.simulation.run_for(10min);
  CHECK(link.client_ended.ok());
  CHECK(link.server_ended.ok());
  CHECK(waits.ended);
  Sender hangs{link.client->open(), "y"};
  link.simulation.pause(link.there, 1min);
  hangs.begin();
  link.simulation.run_for(41s);
  CHECK(link.client_ended.message() == "keepalive timeout");
  CHECK(hangs.ended);
  CHECK_FALSE(hangs.failure.ok());
  CHECK(link.client->open() == nullptr);
}

TEST_CASE("Who has just spoken is asked for no sign of life", "[rpc][mux]") {
  Link link;
  link.simulation.run_for(25s);
  Sender speaks{link.client->open(), "x"};
  speaks.begin();
  link.simulation.run_for(1s);
  link.simulation.pause(link.there, 1min);
  link.simulation.run_for(38s);
  CHECK(link.client_ended.ok());
  link.simulation.run_for(2s);
  CHECK(link.client_ended.message() == "keepalive timeout");
}

TEST_CASE("Streams may outlive their connection", "[rpc][mux]") {
  Link link;
  Sender sender{link.client->open(), std::string(1'000'000, 'x')};
  sender.begin();
  link.simulation.run_for(1ms);
  link.client.reset();
  link.simulation.run_for(1s);
  CHECK(sender.ended);
  CHECK_FALSE(sender.failure.ok());
  CHECK_FALSE(link.server_ended.ok());
}

TEST_CASE("A write to a broken stream completes only while the stream exists", "[rpc][mux]") {
  Link link;
  auto stream = link.client->open();
  link.server.reset();
  link.simulation.run_for(1s);
  int failures = 0;
  const std::string_view pieces[] = {"late"};
  stream->write(pieces, [&](const Status& status) { failures += status.ok() ? 0 : 1; });
  const bool destroyed = GENERATE(false, true);
  if (destroyed) stream.reset();
  link.simulation.run_for(1s);
  CHECK(failures == (destroyed ? 0 : 1));
}

}  // namespace
}  // namespace discovery::rpc
