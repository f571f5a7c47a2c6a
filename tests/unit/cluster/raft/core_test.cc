// Safety rules of a Raft core that depend on an exact order of messages, disk writes and restarts.

#include "lib/cluster/raft/core.h"

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/raft/machine.h"

namespace discovery::raft {
namespace {

/// Server "a" of three voters, in term 1. The test plays "b" and "c".
struct ScriptedCore : Machine {
  ScriptedCore() : Machine{"a"} {
    Configuration members;
    for (const char* name : {"a", "b", "c"})
      members.servers.push_back({Server::kVoter, name, std::string(name) + ":1"});
    REQUIRE(disk.append(std::vector<Entry>{{1, 1, EntryType::kConfiguration, encode(members)}}).ok());
    disk.hard.term = 1;
    restart();
    now += core->options().election_timeout;
  }

  void restart() { REQUIRE(start({}, 1, now)); }
  /// Completes all disk writes, and returns the messages that the core sends.
  std::vector<Message> flush() {
    std::vector<Message> sent;
    while (true) {
      Output output = core->take();
      for (Message& message : output.messages) sent.push_back(std::move(message));
      if (!output.write) return sent;
      disk.write(*output.write);
      core->written(now);
    }
  }
  template <class Body>
  std::vector<Message> receive(const std::string& from, std::uint64_t term, Body body, Ticket ticket = {}) {
    core->receive(now, {from, id, term, ticket, std::move(body)});
    return flush();
  }
  void next_timeout() {
    now = core->next_wake();
    core->wake(now);
    flush();
  }
  bool grants_vote(const std::string& candidate, std::uint64_t term) {
    return std::get<VoteReply>(receive(candidate, term, VoteRequest{core->last()}).at(0).body).granted;
  }
  void become_candidate() {
    next_timeout();
    receive("b", core->term() + 1, VoteReply{.pre_vote = true, .granted = true});
    REQUIRE(core->role() == Role::kCandidate);
  }
  void become_leader() {
    become_candidate();
    receive("b", core->term(), VoteReply{.granted = true});
    REQUIRE(core->role() == Role::kLeader);
  }
  /// A follower confirms the whole log in the current term. Consul and releases before 0.4 send no stamp.
  void acknowledge(const std::string& from = "b", std::uint64_t stamp = 7) {
    receive(from, core->term(), AppendReply{.stamp = stamp}, {.last = core->last().index, .sent = now});
  }
  void commit_command() {
    REQUIRE(core->propose(now, EntryType::kCommand, "x").ok());
    flush();
    acknowledge();
    REQUIRE(core->commit() == core->last().index);
  }

  Time now = std::chrono::hours(1);
};

TEST_CASE_METHOD(ScriptedCore, "A restarted follower honors the lease of a leader that it did not elect",
                 "[raft][core]") {
  receive("b", 2, AppendRequest{});
  restart();
  CHECK_FALSE(grants_vote("c", 3));
  now += core->options().election_timeout;
  CHECK(grants_vote("c", 3));
}

TEST_CASE_METHOD(ScriptedCore, "A follower that pauses again in its backlog does not take it for current",
                 "[raft][core]") {
  const auto hear_after = [&](Duration gap) {
    now += gap;
    receive("b", 2, AppendRequest{.previous = {1, 1}, .commit = 1});
    core->applied(1);
  };
  const Duration heartbeat = core->options().election_timeout / 10;
  for (int i = 0; i < 5; ++i) hear_after(heartbeat);
  const Time paused_at = now;
  REQUIRE(core->current_at() == paused_at);
  hear_after(std::chrono::seconds(20));
  hear_after(GENERATE(1, 2, 4) * heartbeat);
  hear_after(std::chrono::milliseconds(1));
  CHECK(core->current_at() == paused_at);
  hear_after(heartbeat);
  CHECK(core->current_at() == now);
}

TEST_CASE_METHOD(ScriptedCore, "No rhythm of pauses makes a request look newer than its echo allows",
                 "[raft][core]") {
  const Duration heartbeat = core->options().election_timeout / 10;
  const auto hear = [&](std::uint64_t echo) {
    now += heartbeat;
    const std::vector<Message> sent =
        receive("b", 2, AppendRequest{.previous = {1, 1}, .commit = 1, .echo = echo});
    core->applied(1);
    return std::get<AppendReply>(sent.at(0).body).stamp;
  };
  std::uint64_t stamp = kNoStamp;
  for (int i = 0; i < 5; ++i) stamp = hear(stamp);
  const Time paused_at = now;
  REQUIRE(core->current_at() == paused_at);
  now += std::chrono::seconds(20);
  const std::uint64_t before_restart = stamp + (std::uint64_t{1} << 60);
  const std::uint64_t queued = std::array{stamp, kNoStamp, before_restart}.at(GENERATE(0U, 1U, 2U));
  for (int i = 0; i < 50; ++i) stamp = hear(queued);
  CHECK(core->current_at() <= paused_at + std::chrono::milliseconds(600));
  hear(stamp);
  CHECK(core->current_at() == now);
}

TEST_CASE_METHOD(ScriptedCore, "A leader echoes the reply to its latest request", "[raft][core]") {
  const auto next_echo = [&] {
    for (int wakes = 0;; ++wakes) {
      REQUIRE(wakes < 100);
      now = core->next_wake();
      core->wake(now);
      for (const Message& message : flush())
        if (message.to == "b") return std::get<AppendRequest>(message.body).echo;
    }
  };
  become_leader();
  CHECK(next_echo() == kNoStamp);
  // The follower has restarted in between, so its later stamp is the smaller one.
  receive("b", core->term(), AppendReply{.stamp = 20}, {.sent = now});
  receive("b", core->term(), AppendReply{.stamp = 90}, {.sent = now - std::chrono::milliseconds(1)});
  CHECK(next_echo() == 20);
  receive("b", core->term(), AppendReply{.stamp = 10}, {.sent = now});
  CHECK(next_echo() == 10);
}

TEST_CASE_METHOD(ScriptedCore, "Slow followers do not excuse a leader's stalled disk", "[raft][core]") {
  become_leader();
  const Index first = core->last().index;
  const Duration timeout = core->options().election_timeout;
  for (const Time began = now; now < began + 2 * timeout && !core->transferring(); core->wake(now)) {
    REQUIRE(core->propose(now, EntryType::kCommand, "x").ok());
    (void)core->take();  // the write never ends
    const Index stored = first + static_cast<Index>((now - began) / (timeout / 3));
    for (const char* from : {"b", "c"})
      core->receive(now, {from, id, core->term(), {.last = stored, .sent = now}, AppendReply{}});
    now += timeout / 10;
  }
  CHECK(core->transferring());
}

TEST_CASE_METHOD(ScriptedCore, "A candidate waits for its own disk and for those of its voters",
                 "[raft][core]") {
  const Duration timeout = core->options().election_timeout;
  const auto wait = [&](Duration time) {
    for (const Time end = now + time; now < end; core->wake(now)) now += timeout / 10;
  };
  next_timeout();
  core->receive(now, {"b", id, core->term() + 1, {}, VoteReply{.pre_vote = true, .granted = true}});
  disk.write(core->take().write.value());
  wait(GENERATE(0, 8) * timeout);
  core->written(now);
  wait(GENERATE(0, 8) * timeout);
  SECTION("and wins") {
    receive("b", core->term(), VoteReply{.granted = true});
    CHECK(core->role() == Role::kLeader);
  }
  SECTION("and repeats its requests") {
    flush();
    wait(2 * timeout);
    CHECK_FALSE(std::get<VoteRequest>(flush().at(0).body).pre_vote);
  }
  SECTION("but stands again once a majority grants pre-votes") {
    wait(2 * timeout);
    receive("c", 3, VoteReply{.pre_vote = true, .granted = true});
    CHECK(core->term() == 3);
  }
  SECTION("and ignores pre-votes once it has won") {
    wait(2 * timeout);
    receive("b", 2, VoteReply{.granted = true});
    receive("c", 3, VoteReply{.pre_vote = true, .granted = true});
    CHECK(core->role() == Role::kLeader);
  }
}

TEST_CASE_METHOD(ScriptedCore, "A server grants no pre-vote until a timeout after storing a vote",
                 "[raft][core]") {
  VoteRequest request{core->last()};
  core->receive(now, {"b", id, 2, {}, request});
  request.pre_vote = true;
  CHECK_FALSE(std::get<VoteReply>(receive("c", 3, request).at(1).body).granted);
  CHECK_FALSE(std::get<VoteReply>(receive("c", 3, request).at(0).body).granted);
  now += core->options().election_timeout;
  CHECK(std::get<VoteReply>(receive("c", 3, request).at(0).body).granted);
}

TEST_CASE_METHOD(ScriptedCore, "A vote from an earlier election does not count", "[raft][core]") {
  become_candidate();
  become_candidate();
  receive("c", core->term() - 1, VoteReply{.granted = true});
  CHECK(core->role() == Role::kCandidate);
  receive("c", core->term(), VoteReply{.granted = true});
  CHECK(core->role() == Role::kLeader);
}

TEST_CASE_METHOD(ScriptedCore, "A vote in a term that is already on disk survives a restart",
                 "[raft][core]") {
  REQUIRE(grants_vote("b", 1));
  restart();
  now += core->options().election_timeout;
  CHECK_FALSE(grants_vote("c", 1));
  CHECK(grants_vote("b", 1));
}

TEST_CASE_METHOD(ScriptedCore, "An acknowledgment from an earlier term commits nothing", "[raft][core]") {
  become_leader();
  for (const char* command : {"x", "y"}) REQUIRE(core->propose(now, EntryType::kCommand, command).ok());
  const Position replaced = core->last();
  receive("c", replaced.term + 1, AppendRequest{{1, 1}, 0, {{2, replaced.term + 1, EntryType::kNoop, ""}}});
  become_leader();
  REQUIRE(core->propose(now, EntryType::kCommand, "z").ok());
  flush();
  REQUIRE(core->last().index == replaced.index);
  receive("b", replaced.term, AppendReply{}, {.last = replaced.index});
  CHECK(core->commit() == 0);
  acknowledge();
  CHECK(core->commit() == replaced.index);
}

TEST_CASE_METHOD(ScriptedCore, "A leadership transfer that times out does not restore the lease",
                 "[raft][core]") {
  become_leader();
  acknowledge("b");
  acknowledge("c");
  REQUIRE(core->lease_until() > now);
  REQUIRE(core->transfer(now, "b").ok());
  const Time end = now + 2 * core->options().election_timeout;
  while (now < end) {
    next_timeout();
    acknowledge("b");
    acknowledge("c");
  }
  REQUIRE(core->ready());
  REQUIRE_FALSE(core->transferring());
  // A delayed TimeoutNow can still start an election, in which voters ignore the lease.
  CHECK(core->lease_until() <= now);
}

TEST_CASE_METHOD(ScriptedCore, "A TimeoutNow from another term starts no election", "[raft][core]") {
  receive("b", 2, AppendRequest{});
  receive("b", 3, AppendRequest{.echo = kNoStamp});
  CHECK(receive("b", GENERATE(0U, 2U, 4U), TimeoutNow{}).empty());
  REQUIRE(core->term() == 3);
  receive("b", 3, TimeoutNow{});
  CHECK(core->role() == Role::kCandidate);
}

TEST_CASE_METHOD(ScriptedCore, "An older leader transfers leadership without a term", "[raft][core]") {
  receive("c", 2, AppendRequest{.echo = kNoStamp});
  receive("b", 3, AppendRequest{});
  receive("b", 0, TimeoutNow{});
  CHECK(core->role() == Role::kCandidate);
}

TEST_CASE_METHOD(ScriptedCore, "A leader has no lease beside an older server", "[raft][core]") {
  become_leader();
  acknowledge("b");
  acknowledge("c", 0);
  CHECK(core->lease_until() <= now);
  commit_command();
  CHECK(core->lease_until() <= now);
  acknowledge("c");  // upgraded
  CHECK(core->lease_until() > now);
  const Time earlier = now - std::chrono::milliseconds(1);
  receive("c", core->term(), SnapshotReply{}, {.last = core->last().index, .sent = earlier});
  CHECK(core->lease_until() > now);
  if (GENERATE(true, false)) {  // downgraded
    acknowledge("c", 0);
  } else {  // which a reply to a snapshot does not rule out
    receive("c", core->term(), SnapshotReply{}, {.last = core->last().index, .sent = now});
  }
  CHECK(core->lease_until() <= now);
}

TEST_CASE_METHOD(ScriptedCore, "A silent server blocks the lease only while it could win an election",
                 "[raft][core]") {
  become_leader();
  acknowledge();
  REQUIRE(core->ready());
  CHECK(core->lease_until() <= now);
  commit_command();
  CHECK(core->lease_until() > now);

  // Now it needs a snapshot, which contains every committed entry.
  core->applied(core->commit());
  core->snapshot_saved(core->log().mark(core->commit()));
  core->dropped(core->commit());
  receive("c", 0, AppendReply{AppendReply::Outcome::kLost}, {.last = 2});
  next_timeout();
  next_timeout();
  acknowledge();
  REQUIRE(core->followers().back().state() == Progress::State::kSnapshot);
  CHECK(core->lease_until() <= now);
  commit_command();
  CHECK(core->lease_until() > now);
}

TEST_CASE_METHOD(ScriptedCore, "A server that falls silent may return as an older release", "[raft][core]") {
  become_leader();
  acknowledge("c");
  commit_command();
  REQUIRE(core->lease_until() > now);
  now += core->options().election_timeout;
  acknowledge("b");
  CHECK(core->lease_until() <= now);
  for (int beyond_its_window = 0; beyond_its_window < 2; ++beyond_its_window) commit_command();
  CHECK(core->lease_until() > now);
}

TEST_CASE_METHOD(ScriptedCore, "A snapshot does not show that a leader is older", "[raft][core]") {
  receive("c", 2, AppendRequest{});
  SnapshotRequest snapshot{{{3, 9}, core->configuration(), 1}, std::make_shared<std::string>(8, '\0')};
  receive("b", 3, snapshot);
  REQUIRE(core->leader() == "b");
  receive("b", 0, TimeoutNow{});
  CHECK(core->term() == 3);
  receive("b", 3, TimeoutNow{});
  CHECK(core->term() == 4);
}

TEST_CASE_METHOD(ScriptedCore, "Only the cluster ID lets a server vote for an unknown candidate",
                 "[raft][core]") {
  // Without it, the candidate may belong to a cluster that this server has left.
  const auto grants = [&](Position last, ClusterId cluster) {
    core->receive(now, {"d", id, 5, {}, VoteRequest{last}, {cluster, cluster != 0}});
    return std::get<VoteReply>(flush().at(0).body).granted;
  };
  CHECK_FALSE(grants({2, 2}, 0));
  CHECK_FALSE(grants({2, 2}, 8));
  disk.hard.cluster = 8;
  restart();
  now += core->options().election_timeout;
  CHECK_FALSE(grants({2, 2}, 0));
  CHECK_FALSE(grants(core->last(), 8));
  CHECK(core->term() == 1);
  CHECK(grants({2, 2}, 8));
}

TEST_CASE_METHOD(ScriptedCore, "An older server stops blocking the lease once its demotion is committed",
                 "[raft][core]") {
  become_leader();
  acknowledge("b");
  acknowledge("c", 0);
  REQUIRE(core->change(now, {Change::Kind::kDemote, "c", "c:1"}).ok());
  flush();
  CHECK(core->lease_until() <= now);
  acknowledge("b");
  CHECK(core->lease_until() > now);
}

TEST_CASE_METHOD(ScriptedCore, "A leader that gives up its vote has no lease", "[raft][core]") {
  become_leader();
  acknowledge("b");
  REQUIRE(core->change(now, {Change::Kind::kRemove, "c", "c:1"}).ok());
  flush();
  acknowledge("b");
  REQUIRE(core->lease_until() > now);
  // "b" becomes the only voter, so it leads at once if it restarts.
  REQUIRE(core->change(now, {GENERATE(Change::Kind::kDemote, Change::Kind::kRemove), "a", "a:1"}).ok());
  REQUIRE(core->ready());
  CHECK(core->lease_until() <= now);
}

TEST_CASE_METHOD(ScriptedCore, "A transfer that fails does not release a voter from the lease",
                 "[raft][core]") {
  receive("b", 2, AppendRequest{{1, 1}, 0, {{2, 2, EntryType::kNoop, ""}}});
  const auto sent = receive("c", 3, VoteRequest{.last = {1, 1}, .transfer = true});
  CHECK_FALSE(std::get<VoteReply>(sent.at(0).body).granted);
  REQUIRE(core->term() == 3);
  CHECK_FALSE(grants_vote("c", 4));
  CHECK(core->next_wake() >= now + core->options().election_timeout);
}

}  // namespace
}  // namespace discovery::raft
