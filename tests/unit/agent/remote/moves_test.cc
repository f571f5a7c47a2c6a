// Moving between agents: those of several URLs, and those behind one name.

#include <optional>
#include <string>

#include <catch2/catch.hpp>

#include "lib/agent/remote/link.h"
#include "tests/unit/agent/remote/odd_world.h"

namespace discovery::remote {
namespace {

using namespace std::chrono_literals;

/// Two agents with one state. They keep no idle connection, on which a request would notice a failure.
struct Twins : OddWorld {
  explicit Twins(bool shares_name) : twin(world.add_env(shares_name ? "server" : "twin")) {
    serve(*twin_listener);
    options.urls = {"http://server:8500"};
    if (!shares_name) options.urls.emplace_back("http://twin:8500");
    options.use_stream = false;
    backend = testing::connect(client, options);
    gives_signs_of_life = false;
    answer = [this](const std::string& head) {
      if (head.contains("index=" + std::to_string(index))) return Script{};
      if (head.contains("/session/")) return Script{http(200, "{}", "X-Discovery-Session-Bound: true\r\n")};
      return Script{http(200, "[]", at_index(index) + "Connection: close\r\n"), true};
    };
  }

  env::SimEnv& twin;
  std::unique_ptr<env::Listener> twin_listener = std::move(*twin.listen({twin.address(), 8500}, {}));
  Options options;
  Index index = 7;
};

TEST_CASE("a watch leaves an unreachable agent while another one answers") {
  const bool shares_name = GENERATE(false, true);
  const bool makes_call = GENERATE(false, true);
  CAPTURE(shares_name, makes_call);
  Twins it(shares_name);
  testing::Seen open;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, open);
  it.world.run_for(1s);
  REQUIRE(it.count("index=7") == 1);

  it.world.block(it.client, it.server);
  it.index = 8;
  if (makes_call) REQUIRE(it.get("other").ok());
  it.world.run_for(makes_call ? 1s : 18s);
  CHECK((open.meta().index == 8 && open.meta().live));

  it.world.unblock(it.client, it.server);
  it.world.run_for(2min);
  CHECK(it.count("index=8") == 1);  // it does not move back
}

TEST_CASE("calls leave an address that accepts connections but does not answer") {
  const bool closes = GENERATE(false, true);
  CAPTURE(closes);
  Twins it(true);
  REQUIRE(it.get("k").ok());

  std::vector<std::unique_ptr<env::Stream>> ignored;
  it.listener.reset();
  it.listener = std::move(*it.server.listen({it.server.address(), 8500}, {}));
  it.listener->start([&](std::unique_ptr<env::Stream> stream) {
    if (!closes) ignored.push_back(std::move(stream));
  });
  CHECK_FALSE(it.get("k").ok());
  it.world.run_for(10s);
  CHECK(it.get("k").ok());
}

TEST_CASE("calls leave an address that stalls in the TLS handshake") {
  Twins it(true);
  std::vector<std::unique_ptr<env::Stream>> ignored;
  it.listener.reset();
  it.listener = std::move(*it.server.listen({it.server.address(), 8500}, {}));
  it.listener->start([&](std::unique_ptr<env::Stream> stream) { ignored.push_back(std::move(stream)); });
  it.backend = testing::connect(it.client, {.urls = {"https://server:8500"}, .tls = {.verify = false}});
  CHECK_FALSE(it.get("k").ok());
  it.world.run_for(10s);
  REQUIRE(it.connections() == 0);
  CHECK_FALSE(it.get("k").ok());  // the twin has no TLS
  CHECK(it.connections() > 0);
}

TEST_CASE("one broken connection does not move the calls") {
  Twins it(true);
  REQUIRE(it.get("k").ok());
  it.world.block(it.client, it.twin);  // dialing it would take seconds
  const OddWorld::Answer answer = it.answer;
  it.answer = [&](const std::string& head) {
    return head.contains("/kv/broken") ? Script{"", true} : answer(head);
  };
  CHECK_FALSE(it.get("broken").ok());
  const Duration start = it.client.clock().monotonic();
  CHECK(it.get("k").ok());
  CHECK(it.client.clock().monotonic() - start < 100ms);
}

TEST_CASE("a timeout at the only agent leaves no outage behind") {
  Twins it(false);
  it.options.urls.pop_back();
  it.backend = testing::connect(it.client, it.options);
  const OddWorld::Answer answer = std::exchange(it.answer, [](const std::string&) { return Script{}; });
  CHECK_FALSE(it.get("k").ok());
  it.world.run_for(10s);
  it.answer = answer;
  testing::Seen seen;
  const auto watch = it.backend->watch(model::GetKey{"k"}, {}, seen);
  it.world.run_for(1s);
  CHECK(seen.errors.empty());
  CHECK(seen.meta().live);
}

TEST_CASE("registrations are told of a move, and new sessions follow it") {
  struct Registrations final : Link::Observer {
    void on_up() override { ++checks; }
    void on_down(const Status&) override {}
    int checks = 0;
  } registrations;
  Twins it(true);
  Link link(it.client, it.options, {*parse_server_url(it.options.urls.front())}, nullptr);
  link.observe(registrations, Link::Interest::kNotice);
  const auto succeeds = [&](const std::string& target, bool binds_session) {
    std::optional<bool> ok;
    link.call({.message = {.target = target}, .binds_session = binds_session}, {},
              [&](const Ending& ending) { ok = ending.response.ok(); });
    REQUIRE(it.world.run_until([&] { return ok.has_value(); }, 2min));
    return *ok;
  };
  REQUIRE(succeeds("/v1/session/create", true));
  CHECK(registrations.checks == 0);

  it.world.block(it.client, it.server);
  REQUIRE(succeeds("/v1/kv/k", false));
  CHECK(registrations.checks == 1);
  CHECK(succeeds("/v1/session/create", true));
  link.forget(registrations);
}

}  // namespace
}  // namespace discovery::remote
