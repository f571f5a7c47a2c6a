#include <atomic>
#include <future>
#include <mutex>
#include <set>
#include <stdexcept>
#include <thread>

#include <catch2/catch.hpp>

#include <discovery/httplib.h>

#include "tests/unit/foundation/balance/fleet.h"

namespace discovery {
namespace {

using namespace std::chrono_literals;

/// Echoes the body with `status`. "/broken" ends the connection within the response, and "/wait" waits.
struct WebServer {
  WebServer() {
    const auto handler = [this](const httplib::Request& request, httplib::Response& response) {
      ++requests;
      {
        const std::lock_guard lock(mutex);
        peers.insert(request.remote_port);
      }
      if (request.path == "/wait") released.wait();
      response.status = status;
      if (request.path == "/redirect") return response.set_redirect(request.body, 303);
      if (request.path == "/text") return response.set_content("text", "text/plain");
      if (request.path != "/broken") return response.set_content(request.body, "text/plain");
      response.set_content_provider(10, "text/plain", [](auto, auto, httplib::DataSink&) { return false; });
    };
    http.Get(".*", handler).Post(".*", handler).set_keep_alive_max_count(100).set_tcp_nodelay(true);
    port = http.bind_to_any_port("127.0.0.1");
    thread = std::jthread([this] { http.listen_after_bind(); });
    while (!http.is_running()) std::this_thread::yield();
  }
  ~WebServer() {
    release.set_value();
    http.stop();
  }

  std::atomic<int> status = 200, requests = 0;
  std::mutex mutex;
  std::set<int> peers;
  std::promise<void> release;
  std::shared_future<void> released = release.get_future().share();
  httplib::Server http;
  int port = 0;
  std::jthread thread;
};

Resolver resolver_for_ports(const std::vector<int>& ports) {
  std::vector<Instance> all;
  for (const int port : ports)
    all.emplace_back(fleet::instance(std::to_string(port))).port = static_cast<std::uint16_t>(port);
  return Resolver(
      [view = fleet::view(all)] {
        return View<Instances>{{}, view};
      },
      round_robin(), {.min_retries_per_second = 1000});
}

TEST_CASE("HTTP requests are balanced over one connection per instance", "[httplib]") {
  WebServer a, b;
  const HttpClient client(resolver_for_ports({a.port, b.port}));
  for (int i = 0; i < 10; ++i) CHECK(client.post("/", "hello", "text/plain")->body == "hello");
  CHECK(a.requests == 5);
  CHECK(b.requests == 5);
  CHECK(a.peers.size() == 1);
  CHECK(b.peers.size() == 1);
}

TEST_CASE("a request that could not connect is retried, whatever its method", "[httplib]") {
  WebServer alive;
  const int closed = WebServer().port;
  const HttpClient client(resolver_for_ports({closed, alive.port}));
  for (int i = 0; i < 4; ++i) CHECK(client.post("/", "x", "text/plain").ok());
  CHECK(alive.requests == 4);
  CHECK(client.resolver().stats().retries >= 2);
  CHECK(HttpClient(resolver_for_ports({closed})).get("/").status().code() == Code::kUnavailable);
}

TEST_CASE("only idempotent requests are sent twice", "[httplib]") {
  WebServer server;
  const HttpClient client(resolver_for_ports({server.port}));
  CHECK(client.post("/broken", "x", "text/plain").status().code() == Code::kUnknownOutcome);
  CHECK(server.requests.exchange(0) == 1);
  CHECK(client.get("/broken").status().code() == Code::kUnavailable);
  CHECK(server.requests.exchange(0) == 3);
  for (const auto& [status, gets] : {std::pair(404, 1), {500, 1}, {503, 3}}) {
    server.status = status;
    CHECK(client.post("/", "x", "text/plain")->status == status);
    CHECK(server.requests.exchange(0) == 1);
    CHECK(client.get("/")->status == status);
    CHECK(server.requests.exchange(0) == gets);
  }
  CHECK(client.resolver().stats().failures == 6);
}

TEST_CASE("a POST is not repeated when its redirect cannot connect", "[httplib]") {
  WebServer server;
  const HttpClient client(resolver_for_ports({server.port}), {.make_client = [](const Instance& instance) {
                            auto made = std::make_unique<httplib::Client>(instance.address, instance.port);
                            made->set_follow_location(true);
                            return made;
                          }});
  const std::string closed = "http://127.0.0.1:" + std::to_string(WebServer().port) + "/";
  CHECK(client.post("/redirect", closed, "text/plain").status().code() == Code::kUnknownOutcome);
  CHECK(server.requests == 1);
}

TEST_CASE("a content receiver gets the body of only one attempt", "[httplib]") {
  WebServer server;
  server.status = 503;
  const HttpClient client(resolver_for_ports({server.port}));
  std::string body;
  bool wants_more = true;
  httplib::Request request;
  request.method = "GET";
  request.path = "/text";
  request.content_receiver = [&](const char* data, std::size_t size, auto, auto) {
    body.append(data, size);
    return wants_more;
  };
  CHECK(client.send(request)->status == 503);
  CHECK(body == "text");
  wants_more = false;
  CHECK(client.send(request).status().code() == Code::kCancelled);
  CHECK(server.requests == 2);
}

TEST_CASE("a request without a path or a method reaches no instance", "[httplib]") {
  WebServer server;
  const HttpClient client(resolver_for_ports({server.port}));
  CHECK(client.get("").status() == invalid_argument("HttpClient: the request's path is empty"));
  CHECK(client.send({}).status() == invalid_argument("HttpClient: the request's method is empty"));
  CHECK(client.resolver().stats().calls == 0);
}

TEST_CASE("a slow HTTP request times out and holds up no other", "[httplib]") {
  WebServer server;
  const HttpClient client(resolver_for_ports({server.port}), {.io_timeout = 1min});
  auto slow = std::async(std::launch::async, [&] { return client.get("/wait"); });
  while (server.requests == 0) std::this_thread::yield();
  CHECK(client.get("/").ok());
  CHECK(client.get("/wait", {.timeout = 50ms}).status().code() == Code::kDeadlineExceeded);
  CHECK(client.post("/wait", "", "text/plain", {.timeout = 50ms}).status().code() == Code::kUnknownOutcome);
  std::exchange(server.release, {}).set_value();
  CHECK(slow.get().ok());
}

TEST_CASE("invalid options of an HttpClient are refused by name", "[httplib]") {
  const auto failure = [](HttpClientOptions options) {
    return HttpClient(resolver_for_ports({1}), std::move(options)).get("/").status().to_string();
  };
  using Made = std::unique_ptr<httplib::Client>;
  CHECK_THAT(failure({.io_timeout = 0s}), Catch::Contains("invalid_argument: HttpClientOptions::io_timeout"));
  CHECK_THAT(failure({.make_client = [](const Instance&) { return Made(); }}),
             Catch::Contains("make_client"));
  CHECK(failure({.make_client = [](const Instance&) -> Made { throw std::runtime_error("boom"); }}) ==
        "internal: exception: boom");
}

}  // namespace
}  // namespace discovery
