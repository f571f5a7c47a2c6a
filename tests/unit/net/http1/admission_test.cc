// Which connections give way to others, and what their clients are told.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/net/http1/server_world.h"

namespace discovery::http1 {
namespace {

/// The clients' address is at its limit.
struct FullAddress : ServerWorld {
  FullAddress() : ServerWorld({.max_connections_per_address = 1, .max_refusals = 1}) {
    handler.expects_token = true;
    first = open("");
  }
  std::unique_ptr<RawClient> open(const std::string& bytes, bool reads = true) {
    auto client = connect();
    client->read_on = reads;
    client->send(bytes);
    run();
    return client;
  }
  void flood(const std::string& bytes) {
    for (int i = 0; i < 5; ++i) others.push_back(open(bytes));
  }

  const std::string download = "GET / HTTP/1.1\r\nHost: h\r\ntoken: a\r\n\r\n";
  const std::string upload = "PUT / HTTP/1.1\r\nHost: h\r\ntoken: a\r\nContent-Length: 2\r\n\r\n1";
  std::unique_ptr<RawClient> first;
  std::vector<std::unique_ptr<RawClient>> others;
};

TEST_CASE_METHOD(FullAddress, "a write that may still be applied gets no 429", "[admission]") {
  std::vector<Responder> held;
  handler.answer = [&](Request&, Responder responder) { held.push_back(std::move(responder)); };
  const std::string method = GENERATE("GET", "HEAD", "PUT", "DELETE");
  first->send(method + " / HTTP/1.1\r\nHost: h\r\n\r\n");
  run();
  server->push_out();
  run();
  CHECK(first->ended);
  CHECK(first->received.substr(0, 12) == (method == "GET" || method == "HEAD" ? "HTTP/1.1 429" : ""));
}

TEST_CASE_METHOD(FullAddress, "a surplus upload outlasts newcomers without credentials", "[admission]") {
  const auto client = open(upload);
  flood("");
  client->send("2");
  run();
  CHECK(client->received.starts_with("HTTP/1.1 200"));
}

TEST_CASE_METHOD(FullAddress, "a surplus download outlasts them unless it is a refusal", "[admission]") {
  const int status = GENERATE(200, 403);
  handler.answer = [&](Request&, Responder responder) {
    std::move(responder).send(text_response(status, std::string(8U << 20, 'x')));
  };
  const auto client = open(download, false);
  REQUIRE(server->counters().outgoing_bytes > 0);
  flood("");
  flood(upload);
  handler.answer = [](Request&, Responder responder) { std::move(responder).send(text_response(404, "")); };
  flood(download + "GET");
  CHECK((server->counters().outgoing_bytes > 0) == (status == 200));
}

TEST_CASE_METHOD(FullAddress, "surplus uploads are bounded and lock nobody out", "[admission]") {
  flood(upload);
  CHECK(server->counters().open <= 3);
  CHECK(exchange(download).starts_with("HTTP/1.1 200"));
}

TEST_CASE_METHOD(FullAddress, "a surplus connection takes a place that has become free", "[admission]") {
  const auto client = open("");
  first->drop();
  run();
  client->send(get("/"));
  run();
  CHECK(client->received.starts_with("HTTP/1.1 200"));
  CHECK(exchange(get("/")).starts_with("HTTP/1.1 429"));
  client->drop();
  run();
  CHECK(exchange(get("/")).starts_with("HTTP/1.1 200"));
}

}  // namespace
}  // namespace discovery::http1
