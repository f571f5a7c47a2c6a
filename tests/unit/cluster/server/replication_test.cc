// A server whose log takes time, and whose leadership comes and goes.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/support/slow_log.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

using model::KvOperation;
using model::SessionCommand;
using model::SessionVerb;

constexpr Duration kDelay = 10ms;

const Status kNoLeader(Code::kUnavailable, "No cluster leader");

model::Read stale() {
  model::Read read;
  read.consistency = Consistency::kStale;
  return read;
}

SessionCommand end_of(const std::string& id) {
  SessionCommand command;
  command.verb = SessionVerb::kDestroy;
  command.session.id = id;
  return command;
}

KvOperation lock(std::string session) {
  return {.verb = Verb::kLock, .key = "k", .value = "v", .session = std::move(session)};
}

struct WithLog {
  SlowLog* log = nullptr;
};

struct ReplicatedWorld : WithLog, World {
  ReplicatedWorld()
      : World({}, [this](env::Env& env) {
          auto slow = std::make_unique<SlowLog>(env, kDelay);
          log = slow.get();
          return slow;
        }) {
    simulation.run_for(1s);  // it registers itself
  }

  using Outcome = std::optional<Result<model::Outcome>>;
  /// What becomes of a command while time goes on.
  std::shared_ptr<Outcome> propose(model::Command command) {
    auto outcome = std::make_shared<Outcome>();
    server->apply(std::move(command), {}).then([outcome](Result<model::Outcome> result) {
      *outcome = std::move(result);
    });
    return outcome;
  }
  std::string session(std::string ttl = "", Duration lock_delay = 0s) {
    model::Session session;
    session.node = "one";
    session.ttl = std::move(ttl);
    session.lock_delay = lock_delay;
    const auto outcome = apply(SessionCommand{SessionVerb::kCreate, session});
    REQUIRE(outcome.ok());
    return outcome->id.str();
  }
  bool alive(const std::string& id) {
    return !std::get<model::Sessions>(ask(model::GetSession{id}, stale())->value()).empty();
  }
};

TEST_CASE("a write is done when it was applied, and not before") {
  ReplicatedWorld world;
  const auto write = world.propose(KvOperation{.key = "k", .value = "v"});
  world.simulation.run_for(kDelay - 1ms);
  CHECK_FALSE(write->has_value());
  CHECK(std::get<model::KvEntries>(world.ask(model::GetKey{"k"})->value()).empty());
  world.simulation.run_for(1ms);
  REQUIRE(write->has_value());
  CHECK((*write)->ok());
  CHECK(std::get<model::KvEntries>(world.ask(model::GetKey{"k"})->value()).size() == 1);
}

TEST_CASE("without leadership a server only gives stale answers") {
  ReplicatedWorld world;
  const std::string id = world.session("10s");
  world.log->step_down();
  CHECK(world.server->leader() == nullptr);
  CHECK(world.put("k").status() == kNoLeader);
  CHECK(world.ask(model::GetKey{"k"}).status() == kNoLeader);
  CHECK(world.ask(model::GetKey{"k"}, stale()).ok());
  std::optional<Status> renewed;
  world.server->renew_session(id, {}).then(
      [&](const Result<model::SessionPtr>& result) { renewed = result.status(); });
  CHECK(renewed == kNoLeader);
}

TEST_CASE("a follower ends no session, and a new leader counts its time anew") {
  ReplicatedWorld world;
  const std::string id = world.session("10s");
  world.simulation.run_for(15s);
  world.log->step_down();
  world.simulation.run_for(1h);
  CHECK(world.alive(id));
  world.log->step_up();
  world.simulation.run_for(19s);
  CHECK(world.alive(id));
  world.simulation.run_for(2s);
  CHECK_FALSE(world.alive(id));
}

TEST_CASE("what was under way when leadership went may have happened or not, and is not promised") {
  ReplicatedWorld world;
  const auto first = world.propose(KvOperation{.key = "first", .value = ""});
  const auto second = world.propose(KvOperation{.key = "second", .value = ""});
  world.log->step_down(1);
  REQUIRE(first->has_value());
  CHECK((*first)->status().code() == Code::kUnknownOutcome);
  CHECK((*second)->status().code() == Code::kUnknownOutcome);
  world.log->step_up();
  CHECK(std::get<model::KvEntries>(world.ask(model::GetKey{"first"})->value()).size() == 1);
  CHECK(std::get<model::KvEntries>(world.ask(model::GetKey{"second"})->value()).empty());
}

TEST_CASE("a lock delay keeps its end through a change of leadership and a loaded snapshot") {
  ReplicatedWorld world;
  const std::string holder = world.session("", 15s);
  const std::string next = world.session();
  REQUIRE(world.apply(lock(holder))->result);
  REQUIRE(world.apply(end_of(holder)).ok());
  world.log->step_down();
  world.simulation.run_for(5s);
  const bool loads = GENERATE(false, true);
  if (loads) REQUIRE(world.log->restore(world.log->image()).ok());
  world.log->step_up();
  CHECK_FALSE(world.apply(lock(next))->result);
  world.simulation.run_for(10s);
  CHECK(world.apply(lock(next))->result);
}

TEST_CASE("a lock that is wanted behind the end of its holder's session does not skip the delay") {
  ReplicatedWorld world;
  const std::string holder = world.session("", 15s);
  const std::string next = world.session();
  REQUIRE(world.apply(lock(holder))->result);
  const auto end = world.propose(end_of(holder));
  const auto wanted = world.propose(lock(next));
  model::TxnCommand txn;
  txn.operations.emplace_back(
      model::KvOperation{.verb = model::Verb::kLock, .key = "k", .value = "v", .session = next});
  const auto in_txn = world.propose(txn);
  world.simulation.run_for(1s);
  REQUIRE((end->has_value() && wanted->has_value() && in_txn->has_value()));
  CHECK((*end)->ok());
  REQUIRE((*wanted)->ok());
  CHECK_FALSE((**wanted)->result);
  REQUIRE((*in_txn)->ok());
  CHECK_FALSE((**in_txn)->result);
  world.simulation.run_for(15s);
  CHECK(world.apply(lock(next))->result);
}

TEST_CASE("a lock delay holds if the holder's own acquire is still in flight") {
  ReplicatedWorld world;
  const std::string holder = world.session("", 15s);
  const std::string next = world.session();
  const auto first = world.propose(lock(holder));
  world.propose(end_of(holder));
  CHECK_FALSE(world.apply(lock(next))->result);
  CHECK(first->value()->result);
}

TEST_CASE("an acquire behind a release succeeds") {
  ReplicatedWorld world;
  const std::string holder = world.session("", 15s);
  const std::string next = world.session();
  REQUIRE(world.apply(lock(holder))->result);
  KvOperation release = lock(holder);
  release.verb = Verb::kUnlock;
  model::TxnCommand txn;
  SECTION("in flight") { world.propose(release); }
  SECTION("in the same transaction") { txn.operations.emplace_back(release); }
  txn.operations.emplace_back(lock(next));
  CHECK(world.apply(txn)->result);
}

TEST_CASE("a transaction that ends the holder's session gets the lock only without a delay") {
  const Duration delay = GENERATE(0s, 15s);
  ReplicatedWorld world;
  const std::string holder = world.session("", delay);
  REQUIRE(world.apply(lock(holder))->result);
  model::TxnCommand txn;
  txn.operations.emplace_back(model::SessionOperation{"delete", end_of(holder).session});
  txn.operations.emplace_back(lock(world.session()));
  CHECK(world.apply(txn)->result == (delay == 0s));
}

TEST_CASE("a snapshot has the lock delays that are pending, and no others") {
  ReplicatedWorld world;
  const std::string holder = world.session("", 15s);
  const std::string next = world.session();
  REQUIRE(world.apply(lock(holder))->result);
  REQUIRE(world.apply(end_of(holder)).ok());
  const bool ended = GENERATE(false, true);
  const bool follows = GENERATE(false, true);
  if (follows) world.log->step_down();
  world.simulation.run_for(ended ? 15s : 5s);
  if (follows) world.log->step_up();
  world.simulation.run_for(1s);

  ReplicatedWorld other;
  REQUIRE(other.log->restore(world.log->image()).ok());
  CHECK(other.apply(lock(next))->result == ended);
  other.simulation.run_for(15s);
  CHECK(other.apply(lock(next))->result);
}

TEST_CASE("who waits for a lock when leadership goes is told") {
  ReplicatedWorld world;
  const std::string holder = world.session("", 15s);
  const std::string next = world.session();
  REQUIRE(world.apply(lock(holder))->result);
  world.propose(end_of(holder));
  const auto wanted = world.propose(lock(next));
  world.log->step_down();
  REQUIRE(wanted->has_value());
  CHECK((*wanted)->status().message() == "No cluster leader");
}

TEST_CASE("a consistent read waits until a quorum has confirmed the leader") {
  ReplicatedWorld world;
  model::Read consistent;
  consistent.consistency = Consistency::kConsistent;
  std::optional<Result<Answer>> answer;
  const auto ask = [&] {
    answer.reset();
    world.server->query(model::GetKey{"k"}, consistent).then([&](Result<Answer> got) {
      answer = std::move(got);
    });
  };
  const auto write = world.propose(KvOperation{.key = "k", .value = ""});
  ask();
  world.simulation.run_for(kDelay - 1ms);
  CHECK_FALSE(answer.has_value());
  world.simulation.run_for(kDelay);
  REQUIRE(answer.has_value());
  REQUIRE(answer->ok());
  CHECK(std::get<model::KvEntries>((*answer)->value()).size() == 1);
  ask();
  world.log->step_down();
  REQUIRE(answer.has_value());
  CHECK(answer->status().message() == "No cluster leader");
}

TEST_CASE("an entry that cannot be read is never skipped") {
  ReplicatedWorld world;
  world.log->deliver("\xbf\x80");  // unknown, but whoever wrote it allows to leave it out
  REQUIRE(world.put("k").ok());
  world.log->deliver("\x3f\x80");
  const auto behind = world.propose(KvOperation{.key = "behind", .value = ""});
  world.simulation.run_for(1s);
  REQUIRE(behind->has_value());
  CHECK((*behind)->status().code() == Code::kDataLoss);
  CHECK(world.server->leader() == nullptr);
  CHECK(std::get<model::KvEntries>(world.ask(model::GetKey{"behind"}, stale())->value()).empty());
  CHECK(std::get<model::KvEntries>(world.ask(model::GetKey{"k"}, stale())->value()).size() == 1);
  world.log->step_down();
  world.log->step_up();
  CHECK(world.server->leader() == nullptr);  // nor does it lead later
}

TEST_CASE("what no server could read does not come into the log") {
  World world;
  CHECK(world.put("k", std::string(std::size_t{65} << 20, 'v')).status().code() == Code::kResourceExhausted);
  CHECK(world.put("k").ok());
}

TEST_CASE("only an index from before a restore shortens a blocking query") {
  ReplicatedWorld world;
  const Index restored = world.put("k", "good")->index;
  const std::string image = world.log->image();
  const Index replaced = world.put("k", "bad")->index;
  REQUIRE(world.log->restore(image).ok());
  const Waiting obsolete(world, model::GetKey{"k"}, replaced);
  const Waiting current(world, model::GetKey{"k"}, restored);
  const Waiting ahead(world, model::GetKey{"k"}, replaced + 1000);
  world.simulation.run_for(1s);
  REQUIRE(obsolete.result.has_value());
  CHECK((*obsolete.result)->meta.index == restored);
  CHECK_FALSE(current.result.has_value());
  CHECK_FALSE(ahead.result.has_value());
}

TEST_CASE("no default query keeps waiting at a former leader") {
  ReplicatedWorld world;
  const Waiting waiting(world, model::GetKey{"k"}, world.put("k")->index);
  world.log->step_down();
  world.simulation.run_for(1ms);
  REQUIRE(waiting.result.has_value());
  CHECK(waiting.result->status() == kNoLeader);
}

TEST_CASE("who waits when the state is replaced gets what there is then, in a new epoch") {
  ReplicatedWorld world;
  const std::string image = world.log->image();
  const std::string id = world.session("10s");
  for (int i = 0; i < 9; ++i) REQUIRE(world.put("k", std::to_string(i)).ok());
  const auto before = world.ask(model::GetKey{"k"});
  const auto kept = world.ask(model::ListKeysWithValues{""});
  REQUIRE(before.ok());
  const Waiting waiting(world, model::GetKey{"k"}, before->meta.index);
  struct : model::Sink {
    std::vector<Answer> answers;
    void on_answer(const Answer& answer) override { answers.push_back(answer); }
    void on_error(const Status& /*status*/) override {}
  } sink;
  const auto watch = world.server->watch(model::GetKey{"k"}, {}, sink);
  world.simulation.run_for(1s);
  REQUIRE(sink.answers.size() == 1);
  CHECK_FALSE(waiting.result.has_value());

  REQUIRE(world.log->restore(image).ok());
  CHECK(kept->shared->superseded());
  world.simulation.run_for(1s);
  REQUIRE(waiting.result.has_value());
  CHECK(std::get<model::KvEntries>((*waiting.result)->value()).empty());
  CHECK((*waiting.result)->meta.epoch == before->meta.epoch + 1);
  REQUIRE(sink.answers.size() == 2);
  CHECK(std::get<model::KvEntries>(sink.answers[1].value()).empty());
  CHECK_FALSE(world.alive(id));
  CHECK(world.server->leader()->sessions_with_ttl() == 0);
}

}  // namespace
}  // namespace discovery::server
