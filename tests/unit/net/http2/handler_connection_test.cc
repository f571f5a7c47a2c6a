#include "lib/net/http2/handler_connection.h"

#include <catch2/catch.hpp>

#include "tests/unit/net/http1/server_world.h"
#include "tests/unit/net/http2/duplex_client.h"

namespace discovery::http2 {
namespace {

/// Its handler keeps each Responder.
struct Multiplexed : http1::ServerWorld {
  explicit Multiplexed(const http1::ServerOptions& options = {}) : ServerWorld(options) {
    server->serve(*machine.listen(address, {}), {[](const env::Stream&) { return true; }, serve_handler});
    handler.answer = [this](http1::Request&, http1::Responder responder) {
      held.push_back(std::move(responder));
    };
    run();
  }
  DuplexClient::Stream& ask(const std::string& method = "GET", std::vector<Field> fields = {}) {
    DuplexClient::Stream& stream = client.open(method, "/a?b", std::move(fields));
    run();
    return stream;
  }
  http1::Responder take() {
    REQUIRE_FALSE(held.empty());
    http1::Responder last = std::move(held.back());
    held.pop_back();
    return last;
  }
  void answer(std::string body) {
    take().send(http1::text_response(200, std::move(body)));
    run();
  }
  const http1::ServerCounters& counters() const { return server->counters(); }

  const env::Endpoint address{machine.address(), 8501};
  DuplexClient client{clients, address};
  std::vector<http1::Responder> held;
};

TEST_CASE_METHOD(Multiplexed, "a blocked request delays no other, and has no timeout", "[http2]") {
  auto& blocked = ask("GET", {{"x-consul-token", "secret "}});
  auto& quick = ask();
  answer("quick");
  CHECK(quick.received == "quick");
  CHECK(quick.fields["content-length"] == "5");
  const http1::SeenRequest& seen = handler.requests.front();
  CHECK(seen.target == "/a?b");
  CHECK(seen.host == "h");
  CHECK(seen.remote_address == clients.address());
  CHECK(seen.fields.at(0).second == "secret");
  run(std::chrono::minutes(10));
  answer("late");
  CHECK(blocked.received == "late");
  run(std::chrono::seconds(121));
  CHECK(client.ended);
  CHECK(counters().open == 0);
}

TEST_CASE_METHOD(Multiplexed, "only a client that replies to a ping is confirmed", "[http2]") {
  auto& stream = ask("GET", {{"large", std::string(10'000, 'x')}});
  std::optional<bool> is_waiting;
  const auto confirm = [&] {
    is_waiting.reset();
    held.back().confirm_client([&](bool confirmed) { is_waiting = confirmed; });
    run();
  };
  confirm();
  CHECK(is_waiting == true);
  CHECK(counters().incoming_bytes == 0);

  client.silent = true;
  confirm();
  CHECK_FALSE(is_waiting.has_value());
  CHECK(counters().incoming_bytes > 10'000);
  SECTION("it resets the stream") {
    client.silent = false;
    client.cancel(stream);
  }
  SECTION("it disconnects") { client.disconnect(); }
  SECTION("it stays silent") { run(std::chrono::seconds(31)); }
  run();
  CHECK(is_waiting == false);
  CHECK(counters().incoming_bytes == 0);
  confirm();
  CHECK(is_waiting == false);
}

TEST_CASE_METHOD(Multiplexed, "a response ends the wait for a ping's reply", "[http2]") {
  auto& stream = ask("GET", {{"large", std::string(10'000, 'x')}});
  client.silent = true;
  held.back().confirm_client([](bool) { FAIL("the callback outlived the response"); });
  run();
  answer("done");
  CHECK(stream.received == "done");
  CHECK(counters().incoming_bytes == 0);
  client.silent = false;
  ask();
}

TEST_CASE_METHOD(Multiplexed, "bodies may exceed the flow-control windows", "[http2]") {
  std::string body;
  while (body.size() < 5'000'000) body += std::to_string(body.size());
  handler.limit = body.size();
  auto& stream = ask("POST", {{"expect", "100-continue"}});
  CHECK(stream.fields[":status"] == "100");
  client.send(stream, body, true);
  run(std::chrono::seconds(1));
  answer(handler.requests.at(0).body);
  run(std::chrono::seconds(1));
  CHECK((stream.received == body));
  CHECK(stream.closed == 0U);
  CHECK(counters().incoming_bytes + counters().outgoing_bytes == 0);
}

TEST_CASE_METHOD(Multiplexed, "an oversized body is answered before its end", "[http2]") {
  std::vector<Field> fields;
  if (GENERATE(true, false)) fields = {{"content-length", "2000"}};
  auto& stream = ask("POST", fields);
  client.send(stream, std::string(1001, 'x'));
  run();
  CHECK(handler.requests.at(0).body_too_large);
  answer("too large");
  CHECK(stream.received == "too large");
  CHECK_FALSE(stream.closed);
  client.send(stream, std::string(999, 'x'), true);
  run();
  CHECK(stream.closed == 0U);
}

TEST_CASE_METHOD(Multiplexed, "responses omit what HTTP/2 forbids", "[http2]") {
  auto& stream = ask("HEAD");
  http1::Response response = http1::text_response(200, "body");
  response.headers.add("Connection", "close");
  take().send(std::move(response));
  run();
  CHECK(stream.closed == 0U);
  CHECK(stream.fields["content-length"] == "4");
  CHECK(stream.received.empty());
}

TEST_CASE("a bad request fails alone", "[http2]") {
  Multiplexed it({.max_header_bytes = 1000});
  CHECK(it.ask("GET", {{"long", std::string(1000, 'x')}}).fields[":status"] == "431");
  CHECK(it.ask("GET", {{"expect", "more"}}).fields[":status"] == "417");
  auto& stalled = it.ask("POST");
  it.run(std::chrono::seconds(31));
  CHECK(stalled.closed == NGHTTP2_CANCEL);
  CHECK(it.handler.requests.empty());
  auto& unanswered = it.ask();
  it.take();
  it.run();
  CHECK(unanswered.fields[":status"] == "500");
}

TEST_CASE_METHOD(Multiplexed, "a malformed request reaches no handler", "[http2]") {
  const Field field = GENERATE(Field{"connection", "close"}, Field{"x-consul-token", "a\x01z"});
  const auto& other = ask();
  const auto& stream = ask("GET", {field});
  CHECK(handler.requests.size() == 1);
  if (client.ended) {
    CHECK(nghttp2_version(0x014300) != nullptr);  // from 1.67, it is a connection error
  } else {
    CHECK(stream.closed == NGHTTP2_PROTOCOL_ERROR);
    answer("unaffected");
    CHECK(other.received == "unaffected");
  }
}

TEST_CASE_METHOD(Multiplexed, "a streamed response ends cleanly only if it is finished", "[http2]") {
  auto& stream = ask();
  std::optional<http1::ResponseStream> response = take().start_stream(http1::text_response(200, "a"));
  int written = 0;
  for (const char* piece : {"b", "", "c"}) {
    response->write(piece, [&](const Status& status) { written += status.ok() ? 1 : 0; });
    run();
  }
  CHECK(written == 3);
  CHECK(stream.received == "abc");
  const bool finished = GENERATE(true, false);
  finished ? std::move(*response).finish() : response.reset();
  run();
  CHECK(stream.closed == (finished ? NGHTTP2_NO_ERROR : NGHTTP2_CANCEL));
}

TEST_CASE_METHOD(Multiplexed, "a streamed response waits for its reader, until the timeout", "[http2]") {
  ask().reads = false;
  http1::ResponseStream response = take().start_stream({});
  std::optional<Code> outcome;
  response.write(std::string(100'000, 'x'), [&](const Status& status) { outcome = status.code(); });
  run(std::chrono::seconds(59));
  CHECK_FALSE(outcome);
  run(std::chrono::seconds(2));
  CHECK(outcome == Code::kUnavailable);
  CHECK_FALSE(client.ended);
}

TEST_CASE_METHOD(Multiplexed, "cancelling ends a request but not what is bound to the connection",
                 "[http2]") {
  struct Bound final : http1::EndListener {
    void on_connection_end() override { ended = true; }
    bool ended = false;
  };
  const auto bound = std::make_shared<Bound>();
  auto& stream = ask();
  REQUIRE(held.at(0).on_connection_end(bound));
  held[0].on_disconnect([this] { held.clear(); });
  client.cancel(stream);
  run(std::chrono::minutes(5));
  CHECK(counters().waiting == 0);
  CHECK_FALSE(bound->ended);
  ask();
  client.disconnect();
  run();
  CHECK(bound->ended);
  CHECK(held.at(0).disconnected());
}

TEST_CASE("both HTTP versions share the connection limit", "[http2]") {
  Multiplexed it({.max_connections_per_address = 1});
  CHECK(it.exchange(http1::get("/")).starts_with("HTTP/1.1 429"));
  DuplexClient second(it.clients, it.address);
  auto& refused = second.open("GET", "/");
  it.run();
  CHECK(refused.fields[":status"] == "429");
  CHECK(second.ended);
  CHECK(it.counters().open == 1);
}

TEST_CASE("a surplus connection serves only credentials, up to their own limit", "[http2]") {
  Multiplexed it({.max_connections_per_address = 1});
  it.handler.expects_token = true;
  DuplexClient anonymous(it.clients, it.address), first(it.clients, it.address),
      second(it.clients, it.address);
  auto& refused = anonymous.open("GET", "/");
  auto& served = first.open("GET", "/", {{"token", "a"}});
  it.run();
  auto& excess = second.open("GET", "/", {{"token", "a"}});
  it.run();
  CHECK(it.counters().expendable == 1);
  it.answer("here");
  CHECK(refused.fields[":status"] == "429");
  CHECK(served.received == "here");
  CHECK(excess.fields[":status"] == "429");
  CHECK_FALSE(it.client.ended);
}

TEST_CASE("a surplus upload outlasts newcomers without credentials", "[http2]") {
  Multiplexed it({.max_connections_per_address = 1, .max_refusals = 1});
  it.handler.expects_token = true;
  DuplexClient uploader(it.clients, it.address);
  auto& upload = uploader.open("POST", "/", {{"token", "a"}});
  it.run();
  DuplexClient first(it.clients, it.address), second(it.clients, it.address);
  it.run();
  REQUIRE_FALSE(uploader.ended);
  uploader.send(upload, "body", true);
  it.run();
  it.answer("here");
  CHECK(upload.received == "here");
}

TEST_CASE("streams count toward the memory budgets", "[http2]") {
  Multiplexed it({.max_incoming_bytes = 15'000, .max_outgoing_bytes = 1'000'000});
  it.handler.limit = 20'000;
  auto &older = it.ask("POST"), &newer = it.ask("POST");
  for (auto* upload : {&older, &newer}) it.client.send(*upload, std::string(10'000, 'x'));
  it.run();
  CHECK(older.closed == NGHTTP2_CANCEL);
  CHECK_FALSE(newer.closed);

  auto& slow = it.ask();
  slow.reads = false;
  it.answer(std::string(2'000'000, 'x'));
  const auto status_for = [&](std::size_t size) {
    auto& stream = it.ask();
    it.answer(std::string(size, 'y'));
    return stream.fields[":status"];
  };
  CHECK(status_for(2'000'000) == "503");
  CHECK(status_for(100'000) == "200");
  it.run(std::chrono::seconds(2));
  CHECK(status_for(2'000'000) == "200");
  CHECK(slow.closed == NGHTTP2_CANCEL);
}

TEST_CASE("a streamed response with a reservation is reset only while its client is slow", "[http2]") {
  Multiplexed it({.max_outgoing_bytes = 3'000'000});
  const auto reserve = [](http1::ResponseStream& stream) {
    Code code = Code::kInternal;
    stream.reserve(2'000'000, [&](const Status& status) { code = status.code(); });
    return code;
  };
  auto& slow = it.ask();
  slow.reads = false;
  http1::ResponseStream first = it.take().start_stream({});
  it.ask();
  http1::ResponseStream second = it.take().start_stream({});
  REQUIRE(reserve(first) == Code::kOk);
  REQUIRE(reserve(first) == Code::kOk);
  first.write("small", [](const Status&) {});
  it.run(std::chrono::seconds(3));
  CHECK(reserve(second) == Code::kResourceExhausted);
  CHECK(it.counters().outgoing_bytes == 2'000'000);

  first.write(std::string(2'000'000, 'x'), [](const Status&) {});
  it.run(std::chrono::seconds(3));
  CHECK(reserve(second) == Code::kOk);
  it.run();
  CHECK(slow.closed == NGHTTP2_CANCEL);
  second.release_reservation();
  CHECK(it.counters().outgoing_bytes == 0);
}

TEST_CASE_METHOD(Multiplexed, "shutdown lets open streams complete", "[http2]") {
  auto& stream = ask();
  bool done = false;
  server->shutdown(std::chrono::seconds(5), [&] { done = true; });
  run();
  CHECK_FALSE(done);
  answer("last");
  CHECK(stream.received == "last");
  CHECK(done);
}

TEST_CASE_METHOD(Multiplexed, "a Responder may outlive the HTTP/2 server", "[http2]") {
  ask();
  ask("POST");
  server.reset();
  CHECK(held.at(0).disconnected());
  answer("lost");
  CHECK(client.ended);
}

}  // namespace
}  // namespace discovery::http2
