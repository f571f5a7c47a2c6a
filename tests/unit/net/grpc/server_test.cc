#include "lib/net/grpc/server.h"

#include <catch2/catch.hpp>

#include "lib/foundation/sim/sim_env.h"
#include "tests/unit/net/grpc/echo.h"
#include "tests/unit/net/http2/duplex_client.h"

namespace discovery::grpc {
namespace {

using http2::DuplexClient;

struct EchoServer {
  explicit EchoServer(const ServerOptions& options = {}) : server(machine, options) {
    server.serve(*machine.listen(address, {}));
    server.add_method("/test/Echo", [this](ServerCall& call) {
      last_call = &call;
      if (call.metadata("key") != "anonymous") call.set_authorized();
      return std::make_unique<Echo>(call);
    });
    run();
  }
  void run(int seconds = 1) { world.run_for(std::chrono::seconds(seconds)); }
  DuplexClient::Stream& open(const std::string& path = "/test/Echo", const std::string& metadata = "value") {
    auto& stream = client.open("POST", path, {{"content-type", "application/grpc"}, {"key", metadata}});
    run();
    return stream;
  }
  bool echoes(DuplexClient::Stream& stream, const std::string& bytes = frame("hello")) {
    stream.received.clear();
    client.send(stream, bytes);
    run();
    return stream.received == bytes;
  }

  env::Simulation world{1};
  env::SimEnv& machine = world.add_env("agent");
  const env::Endpoint address{machine.address(), 8502};
  Server server;
  DuplexClient client{machine, address};
  ServerCall* last_call = nullptr;
};

TEST_CASE_METHOD(EchoServer, "messages flow in both directions until the call ends", "[grpc]") {
  auto& stream = open();
  CHECK(last_call->metadata("key") == "value");
  CHECK(echoes(stream, frame("") + frame("a") + frame(std::string(500'000, 'x')) + frame("b")));
  CHECK(server.usage().bytes < 1000);
  world.set_link({.segment_bytes = 1});
  CHECK(echoes(stream));
  client.send(stream, "", true);
  run();
  CHECK(stream.fields["grpc-status"] == "0");
  CHECK(server.usage().calls + server.usage().bytes == 0);
}

TEST_CASE_METHOD(EchoServer, "a status follows the queued messages, with its text escaped", "[grpc]") {
  auto& stream = open();
  last_call->send("last");
  last_call->finish(StatusCode::kAborted, "100% \"ü\"\nend");
  run();
  CHECK(only_message(stream.received) == "last");
  CHECK(stream.fields["grpc-status"] == "10");
  CHECK(stream.fields["grpc-message"] == "100%25 \"%C3%BC\"%0Aend");
  CHECK(stream.closed == 0U);
}

TEST_CASE_METHOD(EchoServer, "an empty authority is accepted, but malformed metadata are not", "[grpc]") {
  client.authority = "";
  CHECK(echoes(open()));
  CHECK(open("/test/Echo", "a\r\nb").fields["grpc-status"] == "13");
  CHECK(open("").fields["grpc-status"] == "12");
}

TEST_CASE("a bad call gets its status and harms no other", "[grpc]") {
  EchoServer it({.max_calls = 2, .max_metadata_bytes = 1000, .max_message_bytes = 10});
  auto& good = it.open();
  const auto status_for = [&](const std::string& body) {
    auto& stream = it.open();
    it.client.send(stream, body, true);
    it.run();
    return stream.fields["grpc-status"];
  };
  CHECK(status_for(frame("eleven byte")) == "8");
  CHECK(status_for(frame("cut").substr(0, 6)) == "13");
  CHECK(status_for("\1" + frame("packed").substr(1)) == "12");
  CHECK(it.open("/test/Other").fields["grpc-status"] == "12");
  CHECK(it.open("/test/Echo", std::string(1000, 'x')).fields["grpc-status"] == "8");
  auto& plain = it.client.open("POST", "/test/Echo");
  CHECK_FALSE(it.open().closed);
  CHECK(it.open().fields["grpc-status"] == "8");
  CHECK(plain.fields[":status"] == "415");
  CHECK(it.echoes(good));
}

TEST_CASE_METHOD(EchoServer, "a client that does not read is slowed down, then reset", "[grpc]") {
  auto &slow = open(), &other = open();
  slow.reads = false;
  for (int i = 0; i < 1000; ++i) client.send(slow, frame(std::string(1000, 'x')));
  CHECK(echoes(other));
  CHECK(slow.unsent.size() > 700'000);
  CHECK(server.usage().bytes < 300'000);
  run(61);
  CHECK(slow.closed == NGHTTP2_CANCEL);
  CHECK(echoes(other));
}

TEST_CASE("the largest call is reset when memory runs out", "[grpc]") {
  ServerOptions options;
  const int level = GENERATE(0, 1, 2);
  if (level == 0) options.max_call_bytes = 80'000;
  if (level == 1) options.max_connection_bytes = 100'000;
  if (level == 2) options.max_server_bytes = 100'000;
  EchoServer it(options);
  auto& large = it.open();
  it.last_call->set_retained_bytes(90'000);
  CHECK(it.echoes(it.open(), frame(std::string(20'000, 'x'))));
  CHECK(large.closed == NGHTTP2_ENHANCE_YOUR_CALM);
  CHECK(it.server.usage().calls == 1);
}

TEST_CASE("incomplete requests share their connection's budget", "[grpc]") {
  EchoServer it({.max_connection_bytes = 300'000});
  const std::string request = frame(std::string(100'000, 'x'));
  std::vector<DuplexClient::Stream*> streams;
  for (int i = 0; i < 20; ++i) {
    streams.push_back(&it.open());
    it.client.send(*streams.back(), request.substr(0, request.size() - 1));
    it.run();
    CHECK(it.server.usage().bytes <= 300'000);
  }
  CHECK(std::count_if(streams.begin(), streams.end(),
                      [](auto* stream) { return stream->closed.has_value(); }) >= 17);
  for (auto* stream : streams) CHECK(stream->received.empty());
  CHECK(it.echoes(it.open()));
}

TEST_CASE_METHOD(EchoServer, "sent bytes are released before the reader catches up", "[grpc]") {
  auto& stream = open();
  const std::string message(300'000, 'x');
  for (std::size_t round = 1; round <= 8; ++round) {
    last_call->send(message);
    REQUIRE(world.run_until([&] { return stream.received.size() + 200'000 > round * message.size(); },
                            std::chrono::seconds(5)));
    REQUIRE(stream.received.size() < round * message.size());
    last_call->set_retained_bytes(0);  // updates the usage
    CHECK(server.usage().bytes < 410'000);
  }
}

TEST_CASE_METHOD(EchoServer, "response metadata are sent with or without messages", "[grpc]") {
  auto& stream = open();
  last_call->add_response_metadata({"index", "7"});
  if (GENERATE(false, true)) last_call->send("message");
  last_call->finish(StatusCode::kOk, "");
  run();
  CHECK(stream.fields["index"] == "7");
  CHECK(stream.fields["grpc-status"] == "0");
}

TEST_CASE_METHOD(EchoServer, "a call goes to its method, else its service, else the default", "[grpc]") {
  for (const std::string key : {"/test/", "/"}) {
    server.add_method(key, [key](ServerCall& call) {
      call.finish(StatusCode::kAborted, key + " got " + std::string(call.path()));
      return nullptr;
    });
  }
  CHECK(echoes(open()));
  CHECK(open("/test/Other").fields["grpc-message"] == "/test/ got /test/Other");
  CHECK(open("/other/Echo").fields["grpc-message"] == "/ got /other/Echo");
  CHECK(open("").fields["grpc-status"] == "12");
}

TEST_CASE_METHOD(EchoServer, "silent clients are disconnected", "[grpc]") {
  DuplexClient without_preface(machine, address);
  without_preface.silent = true;
  run(11);
  CHECK(without_preface.ended);
  auto& stream = open();
  run(600);
  CHECK(echoes(stream));
  client.silent = true;
  run(48);
  CHECK_FALSE(client.ended);
  run(2);
  CHECK(client.ended);
  CHECK(server.usage().connections + server.usage().calls == 0);
}

TEST_CASE("unauthorized calls and their connections give way to others", "[grpc]") {
  EchoServer it({.max_connections = 1, .max_calls = 2});
  auto& first = it.open("/test/Echo", "anonymous");
  auto& second = it.open("/test/Echo", "anonymous");
  auto& good = it.open();
  CHECK(first.closed);
  CHECK_FALSE(second.closed);
  CHECK(it.echoes(good));
  it.client.cancel(good);
  it.run();
  const DuplexClient admitted(it.machine, it.address);
  it.run();
  CHECK(it.client.ended);
  CHECK_FALSE(admitted.ended);
}

TEST_CASE("only a connection without authorized calls makes room for another", "[grpc]") {
  EchoServer it({.max_connections = 1});
  auto& stream = it.open();
  const DuplexClient refused(it.machine, it.address);
  it.run();
  CHECK(refused.ended);
  it.client.cancel(stream);
  it.run();
  const DuplexClient admitted(it.machine, it.address);
  it.run();
  CHECK(it.client.ended);
  CHECK_FALSE(admitted.ended);
}

TEST_CASE_METHOD(EchoServer, "shutdown ends calls with UNAVAILABLE", "[grpc]") {
  auto& stream = open();
  server.shutdown();
  run();
  CHECK(stream.fields["grpc-status"] == "14");
  CHECK(server.usage().connections == 0);
}

}  // namespace
}  // namespace discovery::grpc
