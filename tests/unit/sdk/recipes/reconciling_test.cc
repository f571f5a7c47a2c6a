// Single faults of long-lived objects, in the simulator.

#include <algorithm>

#include <discovery/lock.h>

#include "tests/support/temporary_directory.h"
#include "tests/unit/sdk/recipes/helpers.h"

namespace discovery::recipes_test {
namespace {

struct SecuredAgent {
  static std::string secret(char digit) { return std::string("b0000000-0000-0000-0000-00000000000") + digit; }
  static std::string accessor(char digit) { return "a" + secret(digit).substr(1); }

  SecuredAgent() {
    for (const char digit : {'4', '5'})
      administer({"PUT", "/v1/acl/token",
                  R"({"SecretID":")" + secret(digit) + R"(","AccessorID":")" + accessor(digit) +
                      R"(","Policies":[{"Name":"global-management"}]})"});
    program = value_of(world.start({.mode = Mode::kRemote,
                                    .remote_urls = {"http://agent:8500"},
                                    .token_file = folder.write("token", secret('4'))},
                                   "program"));
  }

  template <class T>
  T take(Async<T> operation) {
    return value_of(world.wait(std::move(operation)));
  }
  void administer(const ApiRequest& request) { REQUIRE(take(agent->request(request)).status == 200); }
  Registration add_web(Duration ttl) {
    Registration web = take(
        program->registry().add({.name = "web", .checks = {{.probe = TtlCheck{.ttl = ttl}}}, .lease = 6s}));
    REQUIRE(web.report(Health::kPassing).ok());
    REQUIRE(becomes_passing(1s));
    return web;
  }
  bool is_passing() { return !passing.latest().value->empty(); }
  bool becomes_passing(Duration limit) {
    return world.run_until([&] { return is_passing(); }, limit);
  }
  bool is_registered() {
    return !take(agent->registry().find("web", {.passing_only = false})).value->empty();
  }
  auto warnings(const std::string& text) const {
    return std::ranges::count_if(world.log("program"), [&](const std::string& line) {
      return line.starts_with("WARN") && line.find(text) != std::string::npos;
    });
  }

  const test::TemporaryDirectory folder;
  World world;
  std::unique_ptr<Agent> agent =
      value_of(world.start({.http_listen = "0.0.0.0:8500",
                            .token = secret('9'),
                            .acl = {.enabled = true, .initial_management_token = secret('9')}},
                           "agent"));
  std::unique_ptr<Agent> program;
  Watch<Instances> passing = agent->registry().watch("web");
};

TEST_CASE_METHOD(SecuredAgent, "a report does not outlive its TTL") {
  const Registration web = add_web(20s);
  const Duration age = GENERATE(15s, 25s);
  world.run_for(age);
  SECTION("after a rotation") { take(program->set_token(secret('5'))); }
  SECTION("after a removal") { administer({"PUT", "/v1/agent/service/deregister/web"}); }
  if (age < 20s) {
    world.run_for(4s);
    CHECK(is_passing());
    world.run_for(2s);
  }
  CHECK_FALSE(becomes_passing(1min));
  CHECK(is_registered());
}

TEST_CASE_METHOD(SecuredAgent, "a revoked token is logged once, and a new token file repairs everything") {
  Registration web = add_web(1h);
  std::optional<Held> held = take(Lock(take(agent->open_session()), "lock").acquire());
  auto waiting = Lock(take(program->open_session({.ttl = 2min})), "lock").acquire().future();
  auto watch = program->registry().watch("web");
  world.run_for(1s);
  administer({"DELETE", "/v1/acl/token/" + accessor('4')});
  folder.write("token", "");
  REQUIRE(web.report(Health::kCritical).ok());
  world.run_for(50s);
  for (const char* source : {"service \"web\"", "a watch", "renew a session", "cannot acquire", "is empty"}) {
    INFO(source);
    CHECK(warnings(source) == 1);
  }
  folder.write("token", secret('5') + "\n");
  held.reset();
  world.run_for(10s);
  CHECK_FALSE(is_passing());
  CHECK(watch.latest().meta.live);
  REQUIRE(waiting.wait_for(0s) == std::future_status::ready);
  CHECK(waiting.get().ok());
}

TEST_CASE_METHOD(SecuredAgent, "a write whose response is lost is not sent again") {
  take(program->kv().put("warm", ""));
  auto seen = agent->kv().watch("job");
  world.set_link({.min_delay = 50ms, .max_delay = 50ms});
  auto put = program->kv().put("job", "queued").future();
  REQUIRE(world.run_until([&] { return !seen.latest().value->empty(); }));
  world.cut("agent", "program");
  take(agent->kv().put("job", "done"));
  world.run_for(16s);
  world.mend("agent", "program");
  world.run_for(1min);
  CHECK(put.get().status().code() == Code::kUnknownOutcome);
  CHECK(seen.latest().value->at(0).value == "done");
}

TEST_CASE_METHOD(SecuredAgent,
                 "operations are bounded while the agent is stalled, and completed afterwards") {
  Registration web = add_web(1h);
  Session session = take(program->open_session({.ttl = 5min}));
  Held held = take(Lock(session, "lock").acquire());
  auto watch = program->kv().watch("key");
  take(watch.next());
  world.pause("agent", 40s);
  const Duration began = world.now();
  const Call brief{.timeout = 100ms};
  check_error(world.wait(program->with_timeout(watch.next(), 100ms)).status(), Code::kDeadlineExceeded,
              "deadline");
  CHECK(world.wait(held.release({.token = "other"})).status().code() == Code::kInvalidArgument);
  CHECK(world.wait(held.release(brief)).status().code() == Code::kUnknownOutcome);
  CHECK(world.wait(session.close(brief)).status().code() == Code::kUnknownOutcome);
  CHECK_FALSE(world.wait(web.set_maintenance(true, "", brief)).ok());
  CHECK(world.now() - began < 1s);
  CHECK_FALSE(world.wait(web.drain(1s)).ok());
  CHECK(world.now() - began < 12s);
  CHECK(world.wait(watch.next()).status().code() == Code::kUnavailable);
  world.run_for(40s);
  CHECK_FALSE(is_registered());
}

TEST_CASE_METHOD(SecuredAgent, "a registration that has timed out does not stay behind") {
  world.pause("agent", 3s);
  CHECK(world.wait(program->registry().add({.name = "web"}, {.timeout = 1s})).status().code() ==
        Code::kUnknownOutcome);
  world.run_for(15s);
  CHECK_FALSE(is_registered());
}

TEST_CASE_METHOD(SecuredAgent, "dropping a registration does not remove its replacement") {
  std::optional<Registration> previous = add_web(1h);
  world.set_link({.min_delay = 10ms, .max_delay = 10ms});
  const auto next = program->registry().add_all({{.name = "web"}, {.name = "other"}}).future();
  world.run_for(GENERATE(0ms, 30ms));
  previous.reset();
  world.run_for(1s);
  CHECK(is_passing());
}

TEST_CASE_METHOD(SecuredAgent, "a replacement that has timed out is undone") {
  const Registration web = add_web(1h);
  world.pause("agent", 3s);
  const ServiceSpec other{.name = "web", .checks = {{.id = "extra", .probe = TtlCheck{.ttl = 1h}}}};
  CHECK_FALSE(world.wait(program->registry().add(other, {.timeout = 1s})).ok());
  world.run_for(15s);
  CHECK(is_passing());
}

TEST_CASE_METHOD(SecuredAgent, "the lease does not wait behind reports") {
  ServiceSpec spec{.name = "web", .lease = 6s};
  for (int i = 0; i < 30; ++i)
    spec.checks.push_back(
        {.id = std::to_string(i), .probe = TtlCheck{.ttl = 1h}, .initial = Health::kPassing});
  Registration web = take(program->registry().add(spec));
  REQUIRE(becomes_passing(1s));
  world.set_link({.min_delay = 200ms, .max_delay = 200ms});
  for (const CheckSpec& check : spec.checks) REQUIRE(web.report(Health::kPassing, "", check.id).ok());
  CHECK_FALSE(world.run_until([&] { return !is_passing(); }, 30s));
}

TEST_CASE_METHOD(SecuredAgent, "a drain takes effect after an outage") {
  Registration web = add_web(1h);
  CHECK_FALSE(world.wait(web.drain(1s, "", {.token = "other"})).ok());
  world.pause("agent", 7s);
  const auto drained = web.drain(1min).future();
  world.run_for(20s);
  CHECK(is_registered());
  CHECK_FALSE(is_passing());
}

TEST_CASE_METHOD(SecuredAgent, "a service whose token was deleted leaves the catalog") {
  std::optional<Registration> web = add_web(1h);
  world.run_for(10s);
  administer({"DELETE", "/v1/acl/token/" + accessor('4')});
  web.reset();
  take(program->set_token(secret('5')));
  world.run_for(3s);
  CHECK_FALSE(is_registered());
}

TEST_CASE_METHOD(SecuredAgent, "a program that crashes after its token was deleted stops passing") {
  const Registration web = add_web(1h);
  world.run_for(10s);
  administer({"DELETE", "/v1/acl/token/" + accessor('4')});
  program.reset();
  world.run_for(7s);
  CHECK_FALSE(is_passing());
}

TEST_CASE_METHOD(SecuredAgent, "a semaphore gives no permit to a session without its contender key") {
  std::optional<Held> held = take(Semaphore(take(agent->open_session()), "jobs", 1).acquire());
  const Session session = take(program->open_session());
  auto waiting = Semaphore(session, "jobs", 1).acquire().future();
  world.run_for(1s);
  take(agent->kv().erase("jobs/" + session.id()));
  held.reset();
  world.run_for(2s);
  REQUIRE(waiting.wait_for(0s) == std::future_status::ready);
  CHECK(world.wait(Semaphore(take(agent->open_session()), "jobs", 1).try_acquire()).status().code() ==
        Code::kConflict);
  CHECK(value_of(waiting.get()).alive());
}

TEST_CASE_METHOD(SecuredAgent, "two calls of leave() do not wait for each other") {
  auto write = agent->request({.method = "PUT", .path = "/v1/kv/a"}).future();
  auto first = agent->leave().future();
  take(agent->leave());
  world.run_for(3s);
  CHECK(first.get().ok());
}

TEST_CASE_METHOD(SecuredAgent, "leave() waits for the changes of a remote agent") {
  (void)add_web(1h);
  take(program->leave());
  program.reset();
  world.run_for(1s);
  CHECK_FALSE(is_registered());
}

TEST_CASE_METHOD(SecuredAgent, "leave() fails while a deregistration cannot be sent") {
  std::optional<Registration> web = add_web(1h);
  agent.reset();
  web.reset();
  CHECK(world.wait(program->leave()).status().code() == Code::kUnknownOutcome);
}

TEST_CASE_METHOD(SecuredAgent, "waits for the end of a term or a loop can be stopped") {
  const Candidate candidate(world, "agent", {.token = secret('5')});
  REQUIRE(world.run_until([&] { return candidate.leading(); }));
  const Duration began = world.now();
  CHECK_FALSE(world.wait(candidate.agent->with_timeout(candidate.leadership->finished(), 1s)).ok());
  CHECK_FALSE(world.wait(candidate.agent->with_timeout(candidate.terms.back().stopped(), 1s)).ok());
  CHECK(world.now() - began < 3s);
  CHECK(candidate.leading());
}

}  // namespace
}  // namespace discovery::recipes_test
