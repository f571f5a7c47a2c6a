#include "lib/cluster/gossip/pool.h"

#include <functional>

#include <catch2/catch.hpp>

#include "lib/cluster/gossip/retry_join.h"
#include "lib/foundation/env/asio_env.h"
#include "lib/foundation/sim/sim_env.h"

namespace discovery::gossip {
namespace {

using namespace std::chrono_literals;

/// A pool's member on a machine, and what it has reported.
struct Host {
  Host(env::Env& env, const std::string& name, PoolOptions options = {}) {
    options.serf.swim.name = name;
    if (options.bind.address.empty()) options.bind = {"0.0.0.0", 7946};
    auto started =
        Pool::start(env, std::move(options), [this](const SerfEvent& event) { events.push_back(event); });
    status = started.status();
    if (started.ok()) pool = *std::move(started);
  }
  /// Joins, and waits for what comes of it.
  template <class Wait>
  Result<std::size_t> join(const std::vector<std::string>& addresses, Wait&& wait) {
    std::optional<Result<std::size_t>> joined;
    pool->join(addresses, true, [&](Result<std::size_t> result) { joined = std::move(result); });
    wait([&] { return joined.has_value(); });
    return joined ? *joined : Status(Code::kInternal, "no answer");
  }
  Member::Status sees(const std::string& name) const {
    const auto found = pool->serf().members().find(name);
    return found == pool->serf().members().end() ? Member::Status::kNone : found->second.status;
  }
  bool has_left() const {
    return std::any_of(events.begin(), events.end(),
                       [](const SerfEvent& event) { return std::holds_alternative<HasLeft>(event); });
  }

  std::vector<SerfEvent> events;
  Status status;
  std::unique_ptr<Pool> pool;
};

struct Machines {
  env::Simulation world{9};
  env::SimEnv& a = world.add_env("a");
  env::SimEnv& b = world.add_env("b");
  env::SimEnv& c = world.add_env("c");
  std::function<bool(const std::function<bool()>&)> wait = [this](const std::function<bool()>& reached) {
    return world.run_until(reached, 1min);
  };
};

PoolOptions at(const env::SimEnv& machine) {
  PoolOptions options;
  options.bind = {machine.address(), 7946};
  return options;
}

TEST_CASE("Members join by address or name, and leave", "[gossip][pool]") {
  Machines machines;
  PoolOptions options;
  if (GENERATE(false, true)) options.keys = {std::string(16, 'k')};
  const auto with = [&](const env::SimEnv& machine) {
    PoolOptions own = options;
    own.bind = at(machine).bind;
    return own;
  };
  Host a(machines.a, "one", with(machines.a)), b(machines.b, "two", with(machines.b)),
      c(machines.c, "three", with(machines.c));
  REQUIRE(a.status.ok());
  CHECK(b.join({"a"}, machines.wait).ok());
  CHECK(*c.join({"one/" + machines.a.address() + ":7946", "b:7946"}, machines.wait) == 2);
  CHECK(machines.wait([&] {
    return a.sees("three") == Member::Status::kAlive && b.sees("three") == Member::Status::kAlive;
  }));
  CHECK_FALSE(a.join({"nobody"}, machines.wait).ok());
  CHECK_FALSE(a.join({"a:port"}, machines.wait).ok());

  CHECK(a.pool->act([](Serf& serf, Time now) { return serf.fire(now, "hello", "all", false); }).ok());
  const auto heard = [&] {
    return std::any_of(c.events.begin(), c.events.end(), [](const SerfEvent& event) {
      const auto* said = std::get_if<UserEventMessage>(&event);
      return said != nullptr && said->payload == "all";
    });
  };
  CHECK(machines.wait(heard));
  b.pool->act([](Serf& serf, Time now) { return serf.leave(now), true; });
  CHECK(machines.wait([&] { return b.has_left(); }));
  CHECK(a.sees("two") == Member::Status::kLeft);
  machines.world.crash(machines.c);
  c.pool.reset();
  CHECK(machines.wait([&] { return a.sees("three") == Member::Status::kFailed; }));
}

TEST_CASE("Who has another key is not let in, and told so", "[gossip][pool]") {
  Machines machines;
  PoolOptions options = at(machines.a);
  options.keys = {std::string(16, 'k')};
  Host a(machines.a, "one", options);
  options = at(machines.b);
  if (GENERATE(false, true)) options.keys = {std::string(16, 'l')};
  Host b(machines.b, "two", options);
  const auto joined = b.join({"a"}, machines.wait);
  CHECK_FALSE(joined.ok());
  INFO(joined.status().message());
  CHECK(joined.status().message().find("* Failed to join") != std::string::npos);
  machines.world.run_for(5s);
  CHECK(a.sees("two") == Member::Status::kNone);
  CHECK(b.sees("one") == Member::Status::kNone);
}

TEST_CASE("A member that comes back finds its pool by itself", "[gossip][pool]") {
  Machines machines;
  (void)machines.b.files().make_directory("/data");
  Host a(machines.a, "one", at(machines.a));
  PoolOptions options = at(machines.b);
  options.snapshot_file = "/data/local.snapshot";
  options.keyring_file = "/data/local.keyring";
  std::optional<Host> b(std::in_place, machines.b, "two", options);
  REQUIRE(b->join({"a"}, machines.wait).ok());
  CHECK(a.pool->act([](Serf& serf, Time now) { return serf.fire(now, "old", "", false); }).ok());
  machines.world.run_for(10s);
  const bool leaves = GENERATE(false, true);
  if (leaves) {
    b->pool->act([](Serf& serf, Time now) { return serf.leave(now), true; });
    REQUIRE(machines.wait([&] { return b->has_left(); }));
    machines.world.run_for(1s);
  } else if (GENERATE(false, true)) {
    machines.world.crash(machines.b);
    b.reset();
    machines.world.restart(machines.b);
  }
  b.reset();
  machines.world.run_for(20s);
  b.emplace(machines.b, "two", options);
  REQUIRE(b->status.ok());
  machines.world.run_for(5s);
  CHECK(b->sees("one") == (leaves ? Member::Status::kNone : Member::Status::kAlive));
  CHECK((a.sees("two") == Member::Status::kAlive) == !leaves);
  for (const SerfEvent& event : b->events) CHECK_FALSE(std::holds_alternative<UserEventMessage>(event));
}

TEST_CASE("Joining is tried again until somebody answers", "[gossip][pool]") {
  Machines machines;
  Host b(machines.b, "two", at(machines.b));
  const RetryJoin::Attempt attempt = [&](const std::vector<std::string>& addresses, auto done) {
    b.pool->join(addresses, true, std::move(done));
  };
  std::optional<Result<std::size_t>> joined;
  const auto done = [&](Result<std::size_t> result) { joined = std::move(result); };
  SECTION("some time") {
    const RetryJoin retry(machines.b, {.addresses = {"a"}}, attempt, done);
    machines.world.run_for(50s);
    CHECK_FALSE(joined);
    Host a(machines.a, "one", at(machines.a));
    CHECK(machines.wait([&] { return joined.has_value(); }));
    CHECK(**joined == 1);
    CHECK(b.sees("one") == Member::Status::kAlive);
  }
  SECTION("or often enough") {
    const RetryJoin retry(machines.b, {.addresses = {"a"}, .interval = 1s, .max_attempts = 3}, attempt, done);
    machines.world.run_for(1500ms);
    CHECK_FALSE(joined);
    CHECK(machines.wait([&] { return joined.has_value(); }));
    CHECK_FALSE(joined->ok());
  }
}

TEST_CASE("A pool's limits hold against streams that never end", "[gossip][pool][flood]") {
  Machines machines;
  Host a(machines.a, "one", at(machines.a));
  std::vector<std::unique_ptr<env::Stream>> streams;
  for (std::size_t i = 0; i < 3 * Pool::kMaxAccepted; ++i) {
    machines.b.connect({machines.a.address(), 7946}, 5s, [&](Result<std::unique_ptr<env::Stream>> stream) {
      if (stream.ok()) streams.push_back(*std::move(stream));
    });
  }
  machines.world.run_for(1s);
  Host c(machines.c, "three", at(machines.c));
  CHECK_FALSE(c.join({"a"}, machines.wait).ok());
  machines.world.run_for(15s);  // nobody waits for them for ever
  CHECK(c.join({"a"}, machines.wait).ok());
}

TEST_CASE("Two members meet over real sockets", "[gossip][pool]") {
  auto env = std::move(*env::AsioEnv::create({}));
  const auto wait = [&](const std::function<bool()>& reached) {
    const auto end = std::chrono::steady_clock::now() + 20s;
    while (!reached() && std::chrono::steady_clock::now() < end) env->run_some(100ms);
    return reached();
  };
  PoolOptions options;
  options.bind = {GENERATE("127.0.0.1", "::1"), 0};
  options.keys = {std::string(32, 'k')};
  Host a(*env, "one", options), b(*env, "two", options);
  if (!a.status.ok() && options.bind.address == "::1") return;  // a machine without IPv6
  REQUIRE(a.status.ok());
  REQUIRE(b.join({to_endpoint(a.pool->serf().self().address).to_string()}, wait).ok());
  CHECK(wait([&] { return a.sees("two") == Member::Status::kAlive; }));
}

}  // namespace
}  // namespace discovery::gossip
