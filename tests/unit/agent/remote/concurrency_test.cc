// Many calls at a time: on a shared HTTP/2 connection, and on more HTTP/1.1 connections without one.

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include <catch2/catch.hpp>

#include "lib/agent/remote/connections.h"
#include "lib/agent/remote/refusals.h"
#include "lib/net/http2/handler_connection.h"
#include "tests/unit/net/http1/server_world.h"

namespace discovery::remote {
namespace {

using namespace std::chrono_literals;

/// A server that holds requests for "/held/...", and answers the others with their target.
struct ConcurrentWorld : http1::ServerWorld {
  struct Sent {
    std::string target;
    std::unique_ptr<Connections::Ticket> ticket{};
    std::optional<Ending> ending{};

    bool succeeded() const { return ending && ending->response.ok() && ending->response->status == 200; }
  };

  explicit ConcurrentWorld(bool has_http2 = true, const http1::ServerOptions& limits = {},
                           std::uint64_t seed = 1)
      : ServerWorld(limits, seed) {
    server->serve(*machine.listen({machine.address(), 80}, {}),
                  {.serve = has_http2 ? http2::serve_handler : nullptr});
    handler.limit = 1U << 20;
    handler.answer = [this](http1::Request& request, http1::Responder responder) {
      const std::string target(request.target);
      ports.insert(request.remote_port);
      if (over_proxy_limit && over_proxy_limit(responder)) return;
      if (target.starts_with("/held/")) return (void)held.emplace(target, std::move(responder));
      std::move(responder).send(http1::text_response(200, target + std::string(padding, ' ')));
    };
  }

  Sent& send(const std::string& folder, Request request = {}) {
    Sent& call = calls.emplace_back(Sent{folder + std::to_string(calls.size())});
    request.message.target = call.target;
    if (request.timeout == 0s) request.timeout = 30s;
    call.ticket =
        pool.send(std::move(request), [&call](Ending ending) { call.ending.emplace(std::move(ending)); });
    return call;
  }
  void send_many(int count, const std::string& folder, const Request& request = {}) {
    for (int i = 0; i < count; ++i) send(folder, request);
  }
  static Request write(std::size_t bytes = 10) {
    return {.message = {.method = "PUT", .body = std::string(bytes, 'v')}, .repeatable = false};
  }
  /// Lets the pool find out what the server speaks.
  void warm_up() {
    send_many(20, "/warm/");
    run(200ms);
    REQUIRE(all_succeeded());
    ports.clear();
  }
  void release() {
    for (auto& [target, responder] : std::exchange(held, {}))
      std::move(responder).send(http1::text_response(200, target));
    run();
  }
  bool all_succeeded() const { return std::ranges::all_of(calls, &Sent::succeeded); }
  auto arrivals(const Sent& call) const {
    return std::ranges::count(handler.requests, call.target, &http1::SeenRequest::target);
  }

  Options options;
  Connections pool{clients, options, {*parse_server_url("http://" + machine.address() + ":80")}, nullptr};
  std::deque<Sent> calls;
  std::multimap<std::string, http1::Responder> held;
  std::set<std::uint16_t> ports;
  std::size_t padding = 0;
  std::function<bool(http1::Responder&)> over_proxy_limit;  ///< true: it has dealt with the request
};

TEST_CASE_METHOD(ConcurrentWorld, "concurrent calls share a connection and keep their tokens",
                 "[remote][multiplex]") {
  warm_up();
  handler.requests.clear();
  for (int i = 0; i < 200; ++i) {
    Request request = write();
    request.message.headers.add("X-Consul-Token", "/held/" + std::to_string(calls.size()));
    send("/held/", request);
  }
  run(1ms);  // one delay of the link, and no timer
  CHECK(held.size() == 200);
  CHECK(ports.size() == 1);
  for (const http1::SeenRequest& seen : handler.requests) CHECK(seen.fields.at(0).second == seen.target);
  release();
  REQUIRE(all_succeeded());
  for (const Sent& call : calls) CHECK(call.ending->response->body == call.target);
  run(3min);
  CHECK(server->counters().open == 0);
}

TEST_CASE_METHOD(ConcurrentWorld, "a timeout or a cancellation ends only its own call",
                 "[remote][multiplex]") {
  warm_up();
  const Sent& late = send("/held/", {.timeout = 50ms});
  Sent& cancelled = send("/held/");
  Sent& withdrawn = send("/held/", write());
  const Sent& other = send("/held/");
  CHECK_FALSE(withdrawn.ticket->sent());
  withdrawn.ticket.reset();
  run();
  cancelled.ticket.reset();
  run();
  CHECK(server->counters().disconnects == 2);
  release();
  CHECK(late.ending.value().response.status().code() == Code::kDeadlineExceeded);
  CHECK_FALSE(cancelled.ending);
  CHECK(arrivals(withdrawn) == 0);
  CHECK(other.succeeded());
}

TEST_CASE_METHOD(ConcurrentWorld, "slow and large calls delay no small one", "[remote][multiplex]") {
  warm_up();
  send_many(100, "/held/");
  send_many(100, "/held/", write(500'000));
  const Sent& download = send("/held/");
  run(GENERATE(100ms, 5000ms));
  std::move(held.extract(download.target).mapped())
      .send(http1::text_response(200, std::string(32U << 20, 'v')));
  const Sent& small = send("/", write());
  run(10ms);
  CHECK(small.succeeded());
  CHECK_FALSE(download.ending);
}

TEST_CASE("a renewal passes a full queue, also at the agent's connection limit", "[remote][multiplex]") {
  ConcurrentWorld world(GENERATE(true, false), {.max_connections_per_address = 20});
  world.send("/", {.traffic = Traffic::kLock});
  world.run();
  world.send_many(2000, "/held/", ConcurrentWorld::write());
  world.run();
  const auto& renewal = world.send("/", {.traffic = Traffic::kRenewal});
  world.run(2ms);
  CHECK(renewal.succeeded());
}

TEST_CASE("a broken connection fails only the writes that it has sent, and repeats none",
          "[remote][multiplex]") {
  const std::uint64_t seed = GENERATE(range(1U, 21U));
  ConcurrentWorld world(true, {}, seed);
  world.warm_up();
  const std::size_t first = world.calls.size();
  for (int i = 0; i < 600; ++i) {
    world.send("/write/", ConcurrentWorld::write(8000));
    world.send("/read/");
  }
  world.run(seed * 300us);
  world.world.reset_streams(world.clients, world.machine);
  world.run(5s);
  int unknown = 0;
  for (std::size_t i = first; i < world.calls.size(); i += 2) {
    const auto& write = world.calls[i];
    CHECK(world.calls[i + 1].succeeded());
    CHECK(world.arrivals(write) <= 1);
    CHECK(write.ending.value().sent);
    unknown += write.succeeded() ? 0 : 1;
  }
  CHECK(unknown > 0);
  CHECK(unknown <= 512);  // the limit of streams
}

TEST_CASE_METHOD(ConcurrentWorld, "a write behind a full socket survives the connection",
                 "[remote][multiplex]") {
  warm_up();
  world.pause(machine, 500ms);
  send_many(50, "/", write(8000));
  run();
  const Sent& unsent = send("/", write());
  run();
  CHECK_FALSE(unsent.ticket->sent());
  world.reset_streams(clients, machine);
  run(2s);
  CHECK(unsent.succeeded());
  CHECK(arrivals(unsent) == 1);
}

TEST_CASE_METHOD(ConcurrentWorld, "writes that cross a shutdown are known not to be applied",
                 "[remote][multiplex]") {
  warm_up();
  const Sent& before = send("/held/", write());
  run();
  server->shutdown(5s, [] {});
  const Sent& after = send("/", write());
  run();
  release();
  CHECK(before.succeeded());
  CHECK(arrivals(after) == 0);
  CHECK_FALSE(after.succeeded());
  CHECK_FALSE(after.ending.value().sent);
}

TEST_CASE_METHOD(ConcurrentWorld, "a silent connection gets no more calls", "[remote][multiplex]") {
  warm_up();
  const Sent& unanswered = send("/held/", write());
  run(2s);
  send("/");
  run();
  CHECK(ports.size() == 2);
  release();
  CHECK(unanswered.succeeded());
}

TEST_CASE_METHOD(ConcurrentWorld, "an invalid request fails alone", "[remote][multiplex]") {
  warm_up();
  const Sent& invalid = send("/a b");
  const Sent& valid = send("/", write());
  run();
  CHECK(invalid.ending.value().response.status().code() == Code::kInvalidArgument);
  CHECK(valid.succeeded());
}

TEST_CASE("without HTTP/2 a busy program gets more connections, and returns them", "[remote][multiplex]") {
  ConcurrentWorld world(false);
  world.send_many(128, "/held/", ConcurrentWorld::write());
  world.run(50ms);
  CHECK(world.held.size() == 64);
  world.release();
  world.release();
  CHECK(world.all_succeeded());
  CHECK(world.ports.size() <= 65);  // one more tests the agent's limit
  world.run(3s);
  CHECK(world.server->counters().open == 8);
}

TEST_CASE("the agent's connection limit fails no call of a busy program", "[remote][multiplex]") {
  ConcurrentWorld world(GENERATE(true, false), {.max_connections_per_address = GENERATE(9U, 12U, 40U)});
  world.send_many(1000, "/", ConcurrentWorld::write());
  world.run(3ms);
  world.send("/", {.traffic = Traffic::kRegistration});
  world.run(5s);
  CHECK(world.all_succeeded());
  for (const auto& call : world.calls) CHECK(world.arrivals(call) == 1);
}

TEST_CASE("a proxy's limit on concurrent requests fails no call", "[remote][multiplex]") {
  ConcurrentWorld world(GENERATE(true, false));
  const int status = GENERATE(429, 503);
  world.over_proxy_limit = [&](http1::Responder& responder) {
    if (world.held.size() < 20) return false;
    http1::Response page;
    page.status = status;
    page.headers.add("Content-Type", "text/html");
    std::move(responder).send(std::move(page));
    return true;
  };
  world.send_many(200, "/held/", status == 429 ? ConcurrentWorld::write() : Request());
  world.run(50ms);
  world.send("/", {.traffic = Traffic::kRenewal});
  world.run(50ms);
  for (int round = 0; round < 30; ++round) world.release();
  CHECK(world.all_succeeded());
}

TEST_CASE("a write is not sent again after a proxy's page for 503", "[remote][multiplex]") {
  ConcurrentWorld world(GENERATE(true, false));
  world.warm_up();
  world.over_proxy_limit = [](http1::Responder& responder) {
    http1::Response page;
    page.status = 503;
    page.headers.add("Content-Type", "text/html");
    page.body = std::string("<title>503 Service Temporarily Unavailable</title>");
    std::move(responder).send(std::move(page));
    return true;
  };
  world.send_many(30, "/", ConcurrentWorld::write());
  world.run(5s);
  for (const auto& call : world.calls) CHECK(world.arrivals(call) == 1);
}

TEST_CASE("no call waits on a connection that a proxy leaves in its backlog", "[remote][multiplex]") {
  ConcurrentWorld world(false);
  std::deque<http1::Responder> backlog;
  world.over_proxy_limit = [&, seen = std::size_t{0}](http1::Responder& responder) mutable {
    const bool is_new = std::exchange(seen, world.ports.size()) < world.ports.size();
    if (is_new && seen > 20) backlog.push_back(std::move(responder));
    return is_new && seen > 20;
  };
  world.send_many(500, "/", ConcurrentWorld::write());
  world.run(500ms);
  CHECK_FALSE(backlog.empty());
  CHECK(world.pool.idle() <= 8);
  CHECK(world.all_succeeded());
}

TEST_CASE("a proxy that lost the agent's response leaves a write's outcome unknown", "[remote][multiplex]") {
  const auto may_be_lost = [](const std::string& body) {
    return proxy_lost_response({.status = 503, .body = body});
  };
  const std::string envoy = "upstream connect error or disconnect/reset before headers. reset reason: ";
  CHECK(may_be_lost(envoy + "connection termination"));
  CHECK(may_be_lost("<html><head><title>503 Service Temporarily Unavailable</title>"));
  CHECK_FALSE(may_be_lost(envoy + "remote connection failure"));
  CHECK_FALSE(may_be_lost("No cluster leader"));
}

TEST_CASE("a busy program returns connections that another one needs", "[remote][multiplex]") {
  ConcurrentWorld world(false, {.max_connections_per_address = 66});
  world.world.set_link({.min_delay = 10ms, .max_delay = 20ms});
  world.send_many(8000, "/", ConcurrentWorld::write());
  world.run(1s);
  const auto other = world.pool.to({});
  std::vector<std::unique_ptr<Connections::Ticket>> tickets(8);
  for (auto& ticket : tickets)
    ticket = other->send({.message = {.target = "/held/"}, .timeout = 30s}, [](const Ending&) {});
  world.run(2s);
  CHECK(world.held.size() == 8);
  CHECK_FALSE(world.calls.back().ending);
}

TEST_CASE("the number of calls in flight can be limited", "[remote][multiplex]") {
  ConcurrentWorld world(GENERATE(true, false));
  world.options.limits.max_calls = 10;
  world.send_many(100, "/held/");
  world.run(50ms);
  CHECK(world.held.size() == 10);
}

TEST_CASE_METHOD(ConcurrentWorld, "writes behind a stalled agent expire unsent", "[remote][multiplex]") {
  for (int i = 0; i < 50; ++i) {
    send("/held/", write(20'000));
    run(2ms);
  }
  run(1min);
  CHECK(std::ranges::count_if(calls, [](const Sent& call) { return call.ending.value().sent; }) == 8);
}

TEST_CASE_METHOD(ConcurrentWorld, "large responses arrive eight at a time", "[remote][multiplex]") {
  warm_up();
  calls.clear();
  padding = 1U << 20;
  const Duration began = world.now();
  send_many(64, "/");
  REQUIRE(world.run_until([&] { return std::ranges::any_of(calls, &Sent::succeeded); }, 20s));
  const Duration first = world.now() - began;
  REQUIRE(world.run_until([&] { return all_succeeded(); }, 20s));
  CHECK(first < (world.now() - began) / 4);
}

TEST_CASE("large responses lower the number of calls in flight", "[remote][multiplex]") {
  ConcurrentWorld world(true, {.max_outgoing_bytes = 16U << 20});
  world.warm_up();
  world.padding = 400'000;
  world.send_many(150, "/");
  world.run(20s);
  CHECK(world.server->counters().refused_answers > 0);
  CHECK(world.all_succeeded());
  world.send_many(150, "/held/");
  world.run();
  CHECK(world.held.size() < 30);
}

TEST_CASE("HTTP/2 without TLS must be requested in the first bytes", "[remote][multiplex]") {
  ConcurrentWorld world;
  const std::string preface("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\6\4\0\0\0\0\0\xf0\xd1\0\0\0\1", 39);
  http1::RawClient early(world.clients, {world.machine.address(), 80}),
      late(world.clients, {world.machine.address(), 80});
  early.send(preface);
  const bool lacks_setting = GENERATE(true, false);
  late.send(lacks_setting ? std::string(preface).replace(33, 1, "x") : http1::get("/") + preface);
  world.run(1s);
  CHECK(early.received.at(3) == 4);  // the type of a SETTINGS frame
  CHECK_THAT(late.received, Catch::Contains("HTTP/1.1 505"));
}

}  // namespace
}  // namespace discovery::remote
