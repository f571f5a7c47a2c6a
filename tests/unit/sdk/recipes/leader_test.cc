// The leader loop in the simulator, one fault at a time.

#include <stdexcept>

#include <discovery/lock.h>

#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

Async<Unit> until_stopped(const Term& term) { return term.stopped(); }

/// A daemon and two programs on one machine; `first` leads.
struct TwoCandidates {
  explicit TwoCandidates(const LeaderOptions& options = {}) : first(world, "one", options) {
    REQUIRE(world.run_until([&] { return first.leading(); }));
    second.emplace(world, "one", options);
    world.run_for(1s);
  }
  Duration time_until_second_leads() {
    const Duration begun = world.now();
    REQUIRE(world.run_until([&] { return second->leading(); }));
    CHECK_FALSE(first.leading());
    CHECK(second->terms.back().fence() > first.terms.front().fence());
    return world.now() - begun;
  }

  World world;
  std::unique_ptr<Agent> daemon = value_of(world.start(local_daemon()));
  Candidate first;
  std::optional<Candidate> second;
};

TEST_CASE("invalid leader options are refused by name") {
  World world;
  const auto agent = value_of(world.start());
  const auto refusal = [&](LeaderOptions options) {
    return lead_async(*agent, std::move(options), until_stopped).status();
  };
  check_error(refusal({}), Code::kInvalidArgument, "LeaderOptions::key");
  check_error(refusal({.key = "k", .value = std::string(600'000, 'x')}), Code::kInvalidArgument,
              "LeaderOptions::value");
  check_error(refusal({.key = "k", .ttl = 0s}), Code::kInvalidArgument, "LeaderOptions::ttl");
  check_error(refusal({.key = "k", .ttl = 60s}), Code::kInvalidArgument, "LeaderOptions::ttl");
  check_error(refusal({.key = "k", .lock_delay = -1s}), Code::kInvalidArgument, "LeaderOptions::lock_delay");
  check_error(refusal({.key = "k", .lock_delay = 61s}), Code::kInvalidArgument, "LeaderOptions::lock_delay");
  check_error(refusal({.key = "k", .fast_failover = true}), Code::kFailedPrecondition, "fast_failover");
  check_error(lead_async(*agent, {.key = "k"}, nullptr).status(), Code::kInvalidArgument, "function");
  check_error(lead(*agent, {.key = "k"}, nullptr).status(), Code::kInvalidArgument, "function");
}

TEST_CASE("a permanent error ends the leader loop and is reported once") {
  World world;
  AgentOptions options{.http_listen = "0.0.0.0:8500"};
  options.acl = {.enabled = true, .initial_management_token = "root"};
  options.token = "root";
  options.config = "acl { tokens { default = \"anonymous\" } }";
  const auto daemon = value_of(world.start(options, "server"));
  value_of(world.wait(daemon->kv().put("plain", "value")));
  const auto check = [&](LeaderOptions leader, Code code, const std::string& text) {
    Candidate candidate(world, "app", std::move(leader),
                        {.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}});
    check_error(world.wait(candidate.leadership->finished()).status(), code, text);
    world.run_for(1min);
    REQUIRE(candidate.errors.size() == 1);
    check_error(candidate.errors[0], code, text);
    CHECK(candidate.terms.empty());
  };
  check({.token = "unknown"}, Code::kUnauthenticated, "ACL not found");
  check({.key = "plain", .token = "root"}, Code::kFailedPrecondition, "another purpose");
  check({.ttl = 1s, .token = "root"}, Code::kInvalidArgument, "LeaderOptions::ttl");
  check({.token = "root", .node = "nowhere"}, Code::kInvalidArgument, "LeaderOptions::node");
  check({.value = std::string(600'000, 'x'), .token = "root"}, Code::kInvalidArgument,
        "LeaderOptions::value");
  check({.fast_failover = true, .token = "root"}, Code::kFailedPrecondition, "the request came from");
  CHECK(value_of(world.wait(daemon->request({.path = "/v1/session/list"}, {.token = "root"})))
            .body.starts_with("[]"));
}

TEST_CASE("a stopped leader hands over at once") {
  TwoCandidates test({.value = "address", .fast_failover = GENERATE(false, true)});
  auto observer = LeaderElection::observe(test.daemon->kv(), "leader");
  const std::optional<Leader> seen = *value_of(test.world.wait(observer.first())).value;
  CHECK(seen == Leader{"address", test.first.terms[0].session(), test.first.terms[0].fence()});

  test.first.leadership->request_stop();
  CHECK_FALSE(test.first.terms[0].alive());
  CHECK(test.time_until_second_leads() < 100ms);
  CHECK(test.world.wait(test.first.leadership->finished()).ok());
  CHECK(test.first.errors.empty());
}

TEST_CASE("a waiting candidate stops without leading") {
  TwoCandidates test;
  test.second->leadership->request_stop();
  CHECK(test.world.wait(test.second->leadership->finished(), 1s).ok());
  test.first.leadership.reset();
  test.world.run_for(1min);
  CHECK(test.second->terms.empty());
  CHECK(value_of(test.world.wait(test.daemon->request({.path = "/v1/session/list"}))).body.starts_with("[]"));
}

TEST_CASE("stopping a candidate while it takes over starts no lock delay") {
  for (Duration gap = 0ms; gap < 8ms; gap += 250us) {
    INFO(gap / 1us << " us after the leader");
    World world;
    const auto daemon = value_of(world.start({.http_listen = "0.0.0.0:8500"}, "server"));
    const AgentOptions remote{.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}};
    Candidate first(world, "a", {}, remote);
    REQUIRE(world.run_until([&] { return first.leading(); }));
    Candidate second(world, "b", {}, remote);
    world.run_for(1s);
    first.leadership->request_stop();
    world.run_for(gap);
    second.leadership->request_stop();
    CHECK(world.wait(second.leadership->finished(), 1s).ok());
    Candidate third(world, "c", {}, remote);
    CHECK(world.run_until([&] { return third.leading(); }, 1s));
  }
}

TEST_CASE("after an outage beyond the TTL, the former leader frees the key") {
  const bool restarts = GENERATE(true, false);
  World world;
  const AgentOptions options{.data_dir = "/data", .http_listen = "0.0.0.0:8500"};
  auto daemon = value_of(world.start(options, "server"));
  Candidate candidate(world, "a", {}, {.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}});
  REQUIRE(world.run_until([&] { return candidate.leading(); }));
  restarts ? daemon.reset() : world.pause("server", 15s);
  world.run_for(15s);
  CHECK_FALSE(candidate.leading());
  if (restarts) daemon = value_of(world.start(options, "server"));
  REQUIRE(world.run_until([&] { return candidate.leading(); }, 8s));
  CHECK(value_of(world.wait(daemon->request({.path = "/v1/session/info/" + candidate.terms[0].session()})))
            .body.starts_with("[]"));
}

TEST_CASE("fast failover works through any address of the agent's host") {
  World world;
  const auto daemon = value_of(world.start({.http_listen = "0.0.0.0:8500"}, "server"));
  Candidate candidate(world, "server", {.fast_failover = true},
                      {.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}});
  CHECK(world.run_until([&] { return candidate.leading(); }));
  CHECK(candidate.errors.empty());
}

TEST_CASE("the key is held until the function has ended") {
  World world;
  const auto daemon = value_of(world.start(local_daemon()));
  Async<Unit>::Callback finish;
  Leadership slow = value_of(lead_async(*daemon, {.key = "leader"}, [&](const Term&) {
    return Async<Unit>::pending([&](Async<Unit>::Callback done) { finish = std::move(done); });
  }));
  REQUIRE(world.run_until([&] { return static_cast<bool>(finish); }));
  Candidate next(world, "one");
  slow.request_stop();
  world.run_for(5min);
  CHECK(next.terms.empty());
  finish(Unit{});
  CHECK(world.run_until([&] { return next.leading(); }, 100ms));
}

TEST_CASE("a function that throws or fails is reported and called again, with backoff") {
  World world;
  const auto agent = value_of(world.start());
  std::vector<Status> errors;
  const auto on_error = [&](const Status& error) {
    errors.push_back(error);
    throw std::runtime_error("so does the handler");
  };
  const Leadership leadership =
      value_of(lead_async(*agent, {.key = "k", .on_error = on_error}, [&](const Term&) -> Async<Unit> {
        if (errors.empty()) throw std::runtime_error("boom");
        return invalid_argument("failed");
      }));
  world.run_for(1min);
  REQUIRE(errors.size() > 10);
  CHECK(errors.size() < 30);
  check_error(errors[0], Code::kInternal, "boom");
  check_error(errors[1], Code::kInvalidArgument, "failed");
}

TEST_CASE("the leader loop waits for its agent and reopens a lost session") {
  World world;
  Candidate candidate(world, "one", {.fast_failover = GENERATE(false, true)});
  world.run_for(1min);
  REQUIRE_FALSE(candidate.errors.empty());
  CHECK(candidate.errors.back().code() == Code::kUnavailable);
  const auto daemon = value_of(world.start(local_daemon()));
  REQUIRE(world.run_until([&] { return candidate.leading(); }));

  value_of(world.wait(daemon->request({"PUT", "/v1/session/destroy/" + candidate.terms[0].session()})));
  REQUIRE(world.run_until([&] { return candidate.terms.size() == 2; }));
  CHECK(candidate.terms[0].stop().stop_requested());
  CHECK(candidate.terms[1].fence() > candidate.terms[0].fence());
  check_error(candidate.errors.back(), Code::kUnavailable, "leadership was lost");
}

TEST_CASE("a killed leader is replaced after the TTL, or at once with fast failover") {
  const bool fast = GENERATE(false, true);
  TwoCandidates test({.fast_failover = fast});
  test.first.kill();
  const Duration took = test.time_until_second_leads();
  CHECK((fast ? took < 200ms : took > 20s && took < 33s));
  CHECK(test.world.wait(test.first.leadership->finished()).status().code() == Code::kCancelled);
}

TEST_CASE("a restart of the agent keeps the leader, and fast failover resumes") {
  TwoCandidates test({.fast_failover = true});
  test.daemon.reset();
  test.world.run_for(2s);
  test.daemon = value_of(test.world.start(local_daemon()));
  test.world.run_for(2min);
  CHECK(test.first.leading());
  CHECK(test.first.terms.size() == 1);
  CHECK(test.second->terms.empty());
  test.first.kill();
  CHECK(test.time_until_second_leads() < 200ms);
}

TEST_CASE("after a failover to an agent on another host, the loop continues without fast failover") {
  World world;
  auto local = value_of(world.start(local_daemon()));
  const auto far = value_of(world.start({.http_listen = "0.0.0.0:8500"}, "far"));
  Candidate candidate(world, "one", {.fast_failover = true},
                      {.mode = Mode::kRemote, .remote_urls = {"http://127.0.0.1:8500", "http://far:8500"}});
  REQUIRE(world.run_until([&] { return candidate.leading(); }));
  local.reset();
  REQUIRE(world.run_until([&] { return candidate.terms.size() == 2; }));
  world.run_for(1min);
  CHECK(candidate.leading());
  check_error(candidate.errors.back(), Code::kFailedPrecondition, "agent's host");
}

TEST_CASE("the lock delay covers a session that ends unknown to its holder") {
  const bool has_delay = GENERATE(true, false);
  World world;
  const auto daemon = value_of(world.start({.data_dir = "/data", .http_listen = "0.0.0.0:8500"}, "server"));
  const AgentOptions remote{.mode = Mode::kRemote, .remote_urls = {"http://server:8500"}};
  LeaderOptions options;
  if (!has_delay) options.lock_delay = 0s;
  Candidate first(world, "a", options, remote);
  REQUIRE(world.run_until([&] { return first.leading(); }));
  Candidate second(world, "b", options, remote);
  world.cut("a", "server");
  value_of(world.wait(daemon->request({"PUT", "/v1/session/destroy/" + first.terms[0].session()})));
  REQUIRE(world.run_until([&] { return second.leading(); }));
  CHECK(first.leading() == !has_delay);
}

}  // namespace
}  // namespace discovery::recipes_test
