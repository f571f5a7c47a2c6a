// What a server may answer in each consistency mode after a pause, a restart or a loss of quorum.

#include <algorithm>
#include <string_view>

#include <catch2/catch.hpp>

#include "lib/cluster/raft/snapshot.h"
#include "lib/model/acl/acl.h"
#include "tests/unit/node/fleet.h"

namespace discovery::node {
namespace {

struct ModesFleet : Fleet {
  explicit ModesFleet(std::uint64_t seed = 1, Adjust adjust = {}) : Fleet(seed, 3, std::move(adjust)) {
    leader = await_leader();
    follower = (leader + 1) % 3;
    world.run_for(5s);
    REQUIRE(put(leader, "a", "old").ok());
    world.run_for(1s);
  }

  /// Starts `operation` at the paused leader, so that it runs first when the leader resumes.
  template <class T>
  Result<T> at_resumption(const std::function<void()>& meanwhile,
                          const std::function<Async<T>()>& operation) {
    auto result = std::make_shared<std::optional<Result<T>>>();
    world.pause(machine(leader), 4s);
    machine(leader).post([&operation, result] {
      operation().then([result](Result<T> value) { result->emplace(std::move(value)); });
    });
    world.run_for(2s);
    meanwhile();
    REQUIRE(machine(leader).paused());
    REQUIRE(world.run_until([&] { return result->has_value(); }, 1min));
    return **result;
  }
  Result<model::Answer> stale_read(std::size_t at) {
    model::Read read;
    read.consistency = Consistency::kStale;
    return wait_for(backend(at).query(model::GetKey{"a"}, read));
  }
  bool has_text(const Result<model::SavedState>& saved, std::string_view text) {
    REQUIRE(saved.ok());
    return raft::read_archive(saved->archive)->state.find(text) != std::string::npos;
  }

  std::size_t leader = 0, follower = 0;
};

TEST_CASE_METHOD(ModesFleet, "A deposed leader's backup has its successor's writes", "[node][read-modes]") {
  const auto saved =
      at_resumption<model::SavedState>([&] { REQUIRE(put(follower, "marker", "1").ok()); },
                                       [&] { return agent(leader).control().save_state({}, false); });
  CHECK(has_text(saved, "marker"));
}

TEST_CASE_METHOD(ModesFleet, "A deposed leader renews no session that its successor ended",
                 "[node][read-modes]") {
  model::SessionCommand command;
  command.session.node = machine(follower).name();
  command.session.ttl = "30s";
  command.session.id = wait_for(backend(leader).apply(command, {}))->id;
  command.verb = model::SessionVerb::kDestroy;
  const auto renewed = at_resumption<model::SessionPtr>(
      [&] { REQUIRE(wait_for(backend(follower).apply(command, {})).ok()); },
      [&] { return backend(leader).renew_session(command.session.id.str(), {}); });
  CHECK(renewed.status().code() == Code::kNotFound);
}

TEST_CASE("A server that counts its votes after a pause reports the age of its state", "[node][read-modes]") {
  ModesFleet fleet(GENERATE(1U, 3U));
  const Duration connected_for =
      GENERATE(300ms, 6000ms);  // the longer time also queues the successor's entries
  const std::size_t candidate = fleet.follower;
  const auto has_logged = [&, since = fleet.world.now()](std::string_view text) {
    return std::ranges::any_of(fleet.machine(candidate).log_lines(), [&](const env::SimLogLine& line) {
      return line.at >= since && line.message.starts_with(text);
    });
  };
  fleet.world.set_link({.min_delay = 40ms, .max_delay = 40ms});
  Fleet::begin(
      fleet.agent(fleet.leader).control().transfer_leadership(fleet.agent(candidate).facts().node_id, {}));
  REQUIRE(fleet.world.run_until([&] { return has_logged("entering candidate state"); }, 1s));
  fleet.world.run_for(20ms);
  fleet.world.pause(fleet.machine(candidate), 20s);
  fleet.world.run_for(connected_for);
  fleet.isolate(candidate);
  fleet.world.run_for(5s);
  REQUIRE(fleet.put(fleet.leader, "a", "new").ok());
  REQUIRE_FALSE(has_logged("election won"));
  REQUIRE(fleet.world.run_until([&] { return has_logged("election won"); }, 20s));
  fleet.world.run_for(5ms);
  const auto answer = fleet.stale_read(candidate);
  REQUIRE(answer.ok());
  CHECK(answer->meta.last_contact >= 20s);
}

TEST_CASE("A server that is paused at its start does not take queued entries for current",
          "[node][read-modes]") {
  ModesFleet fleet(GENERATE(1U, 2U, 3U));
  fleet.crash(fleet.follower);
  REQUIRE(fleet.put(fleet.leader, "b", "missed").ok());
  fleet.restart(fleet.follower);
  fleet.world.pause(fleet.machine(fleet.follower), 20s);
  fleet.world.run_for(6s);
  fleet.isolate(fleet.follower);
  REQUIRE(fleet.put(fleet.leader, "a", "new").ok());
  REQUIRE(fleet.world.run_until([&] { return !fleet.machine(fleet.follower).paused(); }, 20s));
  fleet.world.run_for(50ms);
  CHECK(fleet.stale_read(fleet.follower).status().code() == Code::kUnavailable);
}

TEST_CASE("A follower whose messages arrive late reports their age", "[node][read-modes]") {
  ModesFleet fleet(GENERATE(1U, 2U), [](agent::Config& config) { config.raft_multiplier = 10; });
  fleet.world.run_for(5s);
  CHECK(fleet.stale_read(fleet.follower)->meta.last_contact < 200ms);
  // The delay grows too slowly to cause a gap between messages.
  for (Duration delay = 20ms; delay <= 600ms; delay += 20ms, fleet.world.run_for(200ms))
    fleet.world.set_link({.min_delay = delay, .max_delay = delay});
  fleet.world.run_for(3s);
  CHECK(fleet.stale_read(fleet.follower)->meta.last_contact > 400ms);
}

TEST_CASE("A throttled follower that keeps up reports a current state", "[node][read-modes]") {
  ModesFleet fleet(1, [](agent::Config& config) { config.raft_multiplier = 5; });
  for (int round = 0; round < 10; ++round) {
    fleet.world.pause(fleet.machine(fleet.follower), 600ms);
    fleet.world.run_for(750ms);
    CHECK(fleet.stale_read(fleet.follower)->meta.last_contact < 1s);
  }
}

TEST_CASE("A restarted server is ready only once it answers stale reads by itself", "[node][read-modes]") {
  ModesFleet fleet(GENERATE(1U, 2U, 3U));
  fleet.crash(fleet.follower);
  fleet.restart(fleet.follower);
  REQUIRE(fleet.world.run_until([&] { return fleet.agent(fleet.follower).readiness().ok(); }, 10s));
  fleet.isolate(fleet.follower);
  CHECK(fleet.stale_read(fleet.follower).ok());
}

TEST_CASE("A deposed leader accepts a token that its successor created", "[node][read-modes]") {
  const Call root{.token = "11111111-1111-1111-1111-111111111111"};
  ModesFleet fleet(1, [&](agent::Config& config) {
    config.acl.enabled = true;
    config.acl.tokens.initial_management = root.token;
  });
  model::AclToken token;
  token.secret = "22222222-2222-2222-2222-222222222222";
  const auto change = std::make_shared<model::AclChange>();
  change->kind = model::AclKind::kToken;
  change->creates = true;
  change->records = {std::make_shared<const model::AclToken>(token)};
  model::Read read;
  read.call.token = token.secret;
  const auto answer = fleet.at_resumption<model::Answer>(
      [&] {
        REQUIRE(fleet.wait_for(fleet.backend(fleet.follower).apply(model::AclCommand{change}, root)).ok());
      },
      [&] { return fleet.backend(fleet.leader).query(model::GetKey{"a"}, read); });
  CHECK(answer.status().message().empty());
}

TEST_CASE("A leader whose lease has expired checks its leadership before it resolves a token",
          "[node][read-modes]") {
  model::Read read;
  read.call.token = "11111111-1111-1111-1111-111111111111";
  ModesFleet fleet(1, [&](agent::Config& config) {
    config.acl.enabled = true;
    config.acl.tokens.initial_management = read.call.token;
  });
  const auto identify = [&] { return fleet.backend(fleet.leader).query(model::GetIdentity{}, read); };
  REQUIRE(identify().ready());
  bool immediate = true;
  const auto answer = fleet.at_resumption<model::Answer>([] {},
                                                         [&] {
                                                           Async<model::Answer> identified = identify();
                                                           immediate = identified.ready();
                                                           return identified;
                                                         });
  CHECK_FALSE(immediate);
  CHECK(answer.ok());
}

TEST_CASE_METHOD(ModesFleet, "A conditional rollback sees a write that is not yet committed",
                 "[node][read-modes]") {
  REQUIRE(wait_for(backend(leader).apply(model::HistoryCommand{.policy = {"p/"}}, {})).ok());
  const Index to = put(leader, "p/a", "1")->index, seen = put(leader, "p/a", "2")->index;
  const std::string key = GENERATE("p/b", "elsewhere");
  world.set_link({.min_delay = 20ms, .max_delay = 20ms});
  const auto rolled = begin(backend(leader).apply(model::RollbackCommand{{"p/", true, to, seen}}, {}));
  world.run_for(30ms);
  REQUIRE(put(leader, key, "x").ok());
  REQUIRE(world.run_until([&] { return rolled->has_value(); }, 5s));
  CHECK(rolled->value().status().code() == (key == "p/b" ? Code::kConflict : Code::kOk));
  CHECK(put(leader, "later", "x").ok());
}

TEST_CASE_METHOD(ModesFleet, "A leader that cannot commit an inherited restore says so",
                 "[node][read-modes]") {
  const std::string archive = wait_for(agent(leader).control().save_state({}, false))->archive;
  crash((leader + 2) % 3);
  machine(follower).sim_files().set_faults({.fail_write = 1, .only = ".staged"});
  begin(agent(leader).control().restore_state({archive}, {}));
  world.run_for(1s);
  crash(leader);
  restart(leader);
  world.run_for(5s);
  for (const std::size_t at : {leader, follower}) {
    const Duration asked = world.now();
    CHECK_THAT(get(at, "a"), Catch::Contains("a restored snapshot is staged"));
    CHECK(world.now() - asked < 15s);
  }
  CHECK(machine(leader).files().read("/data/raft/term", 4096)->find("staging") != std::string::npos);
  machine(follower).sim_files().set_faults({});
  CHECK(eventually([&] { return get(follower, "a") == "old"; }));
  world.run_for(1s);
  CHECK(machine(leader).files().read("/data/raft/term", 4096)->find("staging") == std::string::npos);
}

TEST_CASE_METHOD(ModesFleet, "A server that cannot take part is not ready, and names the cause",
                 "[node][read-modes]") {
  const auto cause = [&] { return get(follower, "a") + "; " + agent(follower).readiness().message(); };
  SECTION("a full disk") {
    machine(follower).sim_files().set_faults({.capacity = 0});
    REQUIRE(put(leader, "large", std::string(400'000, 'x')).ok());
    REQUIRE(put(leader, "larger", std::string(500'000, 'x')).ok());
    CHECK_THAT(cause(), Catch::Contains("disk is full"));
  }
  SECTION("an empty disk without a leader") {
    crash(leader);
    crash(follower);
    wipe(follower);
    restart(follower);
    world.run_for(20s);
    CHECK_THAT(cause(), Catch::Contains("started with an empty disk"));
  }
}

TEST_CASE("A lease does not outlast the promise of followers with shorter timeouts", "[node][read-modes]") {
  ModesFleet fleet(1,
                   [](agent::Config& config) { config.raft_multiplier = config.node_name == "s1" ? 10 : 1; });
  if (fleet.leader != 0)
    REQUIRE(
        fleet
            .wait_for(
                fleet.agent(fleet.leader).control().transfer_leadership(fleet.agent(0).facts().node_id, {}))
            .ok());
  fleet.world.run_for(2s);
  REQUIRE(fleet.await_leader() == 0);
  fleet.isolate(0);
  fleet.world.run_for(2s);
  REQUIRE(fleet.put(1, "a", "new").ok());
  REQUIRE(fleet.leader_of(0) == 0);
  CHECK(fleet.get(0, "a") != "old");
}

TEST_CASE_METHOD(ModesFleet, "A restarted server without a leader refuses stale reads and backups at once",
                 "[node][read-modes]") {
  for (std::size_t at = 0; at < 3; ++at) crash(at);
  restart(follower);
  const Duration started = world.now();
  CHECK_FALSE(wait_for(agent(follower).control().save_state({}, true)).ok());
  CHECK_THAT(get(follower, "a", Consistency::kStale), Catch::Contains("No cluster leader"));
  CHECK(world.now() - started < 3s);
  const Duration asked = world.now();
  CHECK_THAT(get(follower, "a", Consistency::kStale), Catch::Contains("has not caught up"));
  CHECK_THAT(wait_for(agent(follower).control().save_state({}, true)).status().message(),
             Catch::Contains("has not caught up"));
  CHECK(world.now() - asked < 10ms);
  restart(leader);
  (void)await_leader();
  world.run_for(100ms);
  CHECK(has_text(wait_for(agent(follower).control().save_state({}, true)), "old"));
}

TEST_CASE_METHOD(ModesFleet, "Writes wait for a restore, and learn why if it takes too long",
                 "[node][read-modes]") {
  const std::string archive = wait_for(agent(leader).control().save_state({}, false))->archive;
  REQUIRE(put(leader, "a", "new").ok());
  const auto fail_staging = [&](double chance) {
    for (const std::size_t at : {follower, (leader + 2) % 3})
      machine(at).sim_files().set_faults({.fail_write = chance, .only = ".staged"});
  };
  fail_staging(1);
  const auto restored = begin(agent(leader).control().restore_state({archive}, {}));
  world.run_for(1s);
  for (const std::size_t at : {leader, follower}) {
    CHECK(get(at, "a") == "new");
    const Status refused = put(at, "b", "refused").status();
    CHECK(refused.code() == Code::kUnavailable);
    CHECK_THAT(refused.message(), Catch::Contains("a snapshot is being restored"));
  }
  fail_staging(0);
  CHECK(put(follower, "b", "held").ok());
  CHECK(restored->value().ok());
  CHECK(get(follower, "a") == "old");
  CHECK(get(follower, "b") == "held");
}

constexpr char kManagementToken[] = "11111111-1111-1111-1111-111111111111";

/// A cluster with ACLs and one token to delete.
struct TokenFleet : ModesFleet {
  explicit TokenFleet(const std::string& down_policy = "extend-cache")
      : ModesFleet(1, [down_policy](agent::Config& config) {
          config.acl = {.enabled = true, .down_policy = down_policy};
          config.acl.tokens.initial_management = kManagementToken;
          config.acl.tokens.agent_recovery = "recovery";
        }) {
    const model::Outcome made = change(leader, {.records = {std::make_shared<const model::AclToken>()}});
    token = std::get<model::AclTokenPtr>(std::get<model::AclRecords>(made.details->value()).at(0));
    world.run_for(1s);
  }

  model::Outcome change(std::size_t at, model::AclChange wanted) {
    wanted.kind = model::AclKind::kToken;
    const model::AclCommand command{std::make_shared<const model::AclChange>(std::move(wanted))};
    const auto outcome = wait_for(backend(at).apply(command, {.token = kManagementToken}));
    REQUIRE(outcome.ok());
    return *outcome;
  }
  void delete_token(std::size_t at) {
    change(at, {.verb = model::AclVerb::kDelete, .ids = {token->accessor}});
  }
  Async<model::Answer> ask(std::size_t at, const std::string& secret, Consistency mode,
                           model::Query query = model::GetIdentity{}) {
    model::Read read;
    read.call.token = secret;
    read.consistency = mode;
    return backend(at).query(std::move(query), read);
  }
  Code identify(std::size_t at, const std::string& secret, Consistency mode = Consistency::kDefault) {
    return wait_for(ask(at, secret, mode)).status().code();
  }

  model::AclTokenPtr token;
};

TEST_CASE_METHOD(TokenFleet, "A deposed leader rejects a token that its successor deleted",
                 "[node][read-modes]") {
  const Consistency mode = GENERATE(Consistency::kDefault, Consistency::kConsistent);
  REQUIRE(identify(leader, token->secret, mode) == Code::kOk);
  const auto answer = at_resumption<model::Answer>([&] { delete_token(follower); },
                                                   [&] { return ask(leader, token->secret, mode); });
  CHECK(answer.status().code() == Code::kUnauthenticated);
}

TEST_CASE_METHOD(TokenFleet, "A consistent token lookup sees a deletion that a follower lacks",
                 "[node][read-modes]") {
  REQUIRE(identify(follower, token->secret, Consistency::kConsistent) == Code::kOk);
  machine(follower).sim_files().set_faults({.capacity = 0});
  for (int i = 0; i < 2; ++i) REQUIRE(put(leader, "large", std::string(500'000, 'x')).ok());
  delete_token(leader);
  CHECK(identify(follower, token->secret, Consistency::kConsistent) == Code::kUnauthenticated);
}

TEST_CASE("With down_policy deny, a cut-off server trusts its tokens for token_ttl", "[node][read-modes]") {
  TokenFleet fleet("deny");
  const std::size_t at = GENERATE(false, true) ? fleet.leader : fleet.follower;
  const std::string secret = fleet.token->secret;
  fleet.isolate(at);
  fleet.world.run_for(25s);
  fleet.delete_token((at + 1) % 3);
  const auto held = fleet.wait_for(fleet.ask(at, secret, Consistency::kStale, model::GetKey{"a"}));
  REQUIRE(held.ok());
  fleet.world.run_for(6s);
  CHECK(held->revoked.stop_requested());
  if (GENERATE(false, true)) {
    fleet.crash(at);
    fleet.restart(at);
    fleet.world.run_for(1s);
  }
  CHECK(fleet.identify(at, secret) == Code::kUnavailable);
  CHECK(fleet.identify(at, secret, Consistency::kConsistent) == Code::kUnavailable);
  CHECK_FALSE(fleet.wait_for(fleet.ask(at, secret, Consistency::kStale, model::GetKey{"a"})).ok());
  const model::GetAclRecord self{.kind = model::AclKind::kToken, .secret = secret};
  CHECK_FALSE(fleet.wait_for(fleet.ask(at, secret, Consistency::kStale, self)).ok());
  CHECK(fleet.identify(at, "") == Code::kUnavailable);
  CHECK(fleet.identify(at, "recovery") == Code::kOk);
  fleet.isolate(at, false);
  CHECK(fleet.eventually([&] { return fleet.ask(at, kManagementToken, Consistency::kDefault).ready(); }));
  CHECK(fleet.eventually([&] { return fleet.identify(at, secret) == Code::kUnauthenticated; }));
}

TEST_CASE("With down_policy deny, a long pause ends the trust in tokens at once", "[node][read-modes]") {
  TokenFleet fleet("deny");
  const std::size_t at = GENERATE(false, true) ? fleet.leader : fleet.follower;
  Fleet::Waiting<model::Answer> answer;
  fleet.world.pause(fleet.machine(at), 40s);
  fleet.machine(at).post([&] {
    answer = Fleet::begin(fleet.ask(at, fleet.token->secret, Consistency::kStale, model::GetKey{"a"}));
  });
  fleet.world.run_for(5s);
  fleet.delete_token((at + 1) % 3);
  REQUIRE(fleet.eventually([&] { return answer && answer->has_value(); }));
  CHECK_FALSE((*answer)->ok());
}

TEST_CASE("With down_policy deny, a server can stop while it confirms a token", "[node][read-modes]") {
  TokenFleet fleet("deny");
  fleet.isolate(fleet.follower);
  const auto answer = Fleet::begin(fleet.ask(fleet.follower, fleet.token->secret, Consistency::kConsistent));
  fleet.world.run_for(100ms);
  REQUIRE_FALSE(answer->has_value());
  fleet.crash(fleet.follower);
  REQUIRE(answer->has_value());
  CHECK_FALSE((*answer)->ok());
}

TEST_CASE("With down_policy deny, new servers can be joined without a token", "[node][read-modes]") {
  Fleet fleet(1, 2, [](agent::Config& config) {
    config.acl = {.enabled = true, .down_policy = "deny"};
    config.bootstrap_expect = 3;
  });
  fleet.world.run_for(1min);
  CHECK(fleet.wait_for(fleet.backend(0).query(model::GetIdentity{}, {})).ok());
}

TEST_CASE("With other down policies, a cut-off server keeps using its tokens", "[node][read-modes]") {
  TokenFleet fleet(GENERATE("extend-cache", "async-cache", "allow"));
  const std::size_t at = fleet.leader;
  fleet.isolate(at);
  for (const Duration pause : {0s, 60s}) {
    fleet.world.run_for(pause);
    const Duration asked = fleet.world.now();
    CHECK(fleet.identify(at, kManagementToken, Consistency::kConsistent) == Code::kOk);
    CHECK(fleet.world.now() - asked < 3s);
  }
  CHECK(fleet.ask(at, kManagementToken, Consistency::kConsistent).ready());
  CHECK(fleet.wait_for(fleet.agent(at).control().save_state({.token = kManagementToken}, true)).ok());
  CHECK(fleet.identify(at, "unknown") == Code::kUnavailable);
}

}  // namespace
}  // namespace discovery::node
