#include "lib/net/http2/client.h"

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/foundation/env/world.h"
#include "tests/unit/net/http2/test_peer.h"

namespace discovery::http2 {
namespace {

using env::Connected;
using env::RealWorld;
using env::SimWorld;
using Reply = TestPeer::Reply;

/// A client on one end of a connection; the other one is the test's.
template <class World>
struct Session {
  Connected<World> link;
  std::unique_ptr<ClientConnection> connection;
  std::vector<Result<Response>> answers;

  explicit Session(const Limits& limits = {}) {
    auto opened = ClientConnection::open(link.world.client(), std::move(link.client), limits);
    REQUIRE(opened.ok());
    connection = *std::move(opened);
  }
  void ask(Request request) {
    if (request.authority.empty()) request.authority = "db";
    connection->ask(std::move(request),
                    [this](Result<Response> answer) { answers.push_back(std::move(answer)); });
  }
  bool await(std::size_t count = 1) {
    return link.world.run_until([&] { return answers.size() == count; });
  }
  Status ping() {
    std::optional<Status> seen;
    connection->ping([&](Status status) { seen = std::move(status); });
    CHECK_FALSE(seen.has_value());
    REQUIRE(link.world.run_until([&] { return seen.has_value(); }));
    return *seen;
  }
};

TEMPLATE_TEST_CASE("requests go side by side, with bodies and trailers", "[http2]", RealWorld, SimWorld) {
  Session<TestType> session;
  // More than a frame, and than a window.
  const std::string large(300'000, 'x');
  TestPeer peer([&](const Request& request) {
    return Reply{.head = {{":status", "200"}, {"path", request.path}, {"kind", "head"}},
                 .body = request.path == "/large" ? large : "re: " + request.body,
                 .trailers = {{"kind", "trailer"}}};
  });
  peer.serve(session.link.server());
  session.ask(
      {.method = "POST", .authority = "db:80", .path = "/small", .fields = {{"x", "1"}}, .body = "text"});
  session.ask({.path = "/large", .body = large});
  session.ask({.path = "/none"});
  REQUIRE(session.await(3));
  std::map<std::string, std::string> bodies;  // the shortest are done first
  for (const auto& answer : session.answers) {
    REQUIRE(answer.ok());
    CHECK(answer->status == 200);
    REQUIRE(answer->field("kind") != nullptr);
    CHECK(*answer->field("kind") == "trailer");
    CHECK(answer->field("other") == nullptr);
    REQUIRE(answer->field("path") != nullptr);
    bodies[*answer->field("path")] = answer->body;
  }
  CHECK(bodies ==
        std::map<std::string, std::string>{{"/small", "re: text"}, {"/large", large}, {"/none", "re: "}});
  std::map<std::string, Request> asked;
  for (const Request& request : peer.asked) asked[request.path] = request;
  CHECK(asked["/small"].method == "POST");
  CHECK(asked["/small"].authority == "db:80");
  REQUIRE(asked["/small"].fields.size() == 1);
  CHECK(asked["/small"].fields[0].value == "1");
  CHECK(asked["/large"].body == large);
}

TEMPLATE_TEST_CASE("a ping comes back, also beside a request that waits", "[http2]", RealWorld, SimWorld) {
  Session<TestType> session;
  TestPeer peer;  // answers no request
  peer.serve(session.link.server());
  session.ask({});
  CHECK(session.ping().ok());
  CHECK(session.ping().ok());
  CHECK(session.answers.empty());
  session.link.acceptance.streams.clear();
  REQUIRE(session.await());
  CHECK(session.answers[0].status().code() == Code::kUnavailable);
  CHECK(session.ping().code() == Code::kUnavailable);
  session.ask({});
  REQUIRE(session.await(2));
  CHECK(session.answers[1].status().code() == Code::kUnavailable);
}

TEST_CASE("a server may give up a request, and the others go on", "[http2]") {
  Session<SimWorld> session;
  TestPeer peer([](const Request& request) { return Reply{.reset = request.path == "/no"}; });
  peer.serve(session.link.server());
  session.ask({.path = "/no"});
  REQUIRE(session.await());
  CHECK(session.answers[0].status().code() == Code::kUnavailable);
  session.ask({.path = "/yes"});
  REQUIRE(session.await(2));
  CHECK(session.answers[1].ok());
}

TEST_CASE("answers beyond the limits are refused, and the connection goes on", "[http2]") {
  Session<SimWorld> session({.max_field_bytes = 2000, .max_body_bytes = 1000});
  TestPeer peer([](const Request& request) {
    if (request.path == "/fields") return Reply{.head = {{":status", "200"}, {"f", std::string(2000, 'f')}}};
    return Reply{.body = std::string(request.path == "/body" ? 1001 : 1000, 'b')};
  });
  peer.serve(session.link.server());
  session.ask({.path = "/fields"});
  session.ask({.path = "/body"});
  session.ask({.path = "/fits"});
  REQUIRE(session.await(3));
  std::size_t refused = 0;
  for (const auto& answer : session.answers) {
    if (answer.ok()) CHECK(answer->body.size() == 1000);
    if (!answer.ok()) CHECK(answer.status().code() == Code::kResourceExhausted);
    refused += answer.ok() ? 0 : 1;
  }
  CHECK(refused == 2);
}

TEST_CASE("what is no HTTP/2 is told apart from a connection that ends", "[http2]") {
  Session<SimWorld> session;
  const std::array<std::string_view, 1> greeting = {"HTTP/1.1 400 Bad Request\r\n\r\n"};
  const bool talks = GENERATE(true, false);
  if (talks) {
    session.link.server().write(greeting, [](const Status&) {});
  } else {
    session.link.server().shutdown_send();
  }
  session.ask({});
  REQUIRE(session.await());
  CHECK(session.answers[0].status().code() == (talks ? Code::kFailedPrecondition : Code::kUnavailable));
}

TEST_CASE("a connection may go inside of its own callbacks, and calls nobody then", "[http2]") {
  Session<SimWorld> session;
  TestPeer peer([](const Request&) { return Reply{}; });
  peer.serve(session.link.server());
  int called = 0;
  for (int i = 0; i < 3; ++i) {
    session.connection->ask({}, [&](const Result<Response>&) {
      ++called;
      session.connection.reset();
    });
  }
  REQUIRE(session.link.world.run_until([&] { return called > 0; }));
  session.link.world.settle();
  CHECK(called == 1);
}

}  // namespace
}  // namespace discovery::http2
