#include "lib/cluster/gossip/serf.h"

#include <map>
#include <set>

#include <catch2/catch.hpp>

#include "lib/foundation/base/encoding.h"
#include "tests/unit/cluster/gossip/simulator.h"

namespace discovery::gossip {
namespace {

using namespace std::chrono_literals;
using Kind = MemberEvent::Kind;
using Seen = Member::Status;

/// A pool of whole members; what each of them reports is kept.
struct SerfPool {
  explicit SerfPool(std::size_t members, std::uint64_t seed = 1) : simulator(seed) {
    simulator.on_event = [this](std::size_t by, const SerfEvent& event) { events[by].push_back(event); };
    events.resize(members);
    keyrings.resize(members);
    for (std::size_t i = 0; i < members; ++i) {
      simulator.add([this](const Address& address, std::uint64_t own) { return make(address, own); });
      if (i > 0) join(i);
    }
    simulator.run_for(10s);
  }
  std::unique_ptr<Serf> make(const Address& address, std::uint64_t seed) {
    const std::size_t number = simulator.number(address);
    SerfOptions options = like;
    options.swim.name = name(number);
    options.swim.address = address;
    options.tags.set("number", std::to_string(number));
    options.tags.set("role", number % 2 == 0 ? "web" : "db");
    keyrings[number] = *Keyring::create({std::string(16, 'a')});
    options.keyring = &keyrings[number];
    return std::make_unique<Serf>(std::move(options), seed, simulator.now());
  }
  static std::string name(std::size_t number) { return "s" + std::to_string(number); }
  void join(std::size_t number) {
    simulator.with(number, [&](Serf& serf) { serf.join(simulator.address(0), "", false); });
  }
  void restart(std::size_t number) {
    simulator.start(number,
                    [this](const Address& address, std::uint64_t seed) { return make(address, seed); });
  }
  template <class Call>
  auto call(std::size_t number, Call&& act) {
    std::optional<decltype(act(simulator.member(number)))> result;
    simulator.with(number, [&](Serf& serf) { result.emplace(act(serf)); });
    return *std::move(result);
  }
  /// How often a member has heard that of another.
  std::size_t heard(std::size_t by, Kind kind, std::size_t whom) const {
    return static_cast<std::size_t>(
        std::count_if(events[by].begin(), events[by].end(), [&](const SerfEvent& event) {
          const auto* change = std::get_if<MemberEvent>(&event);
          return change != nullptr && change->kind == kind && change->member.name == name(whom);
        }));
  }
  template <class Event>
  std::vector<Event> all(std::size_t by) const {
    std::vector<Event> found;
    for (const SerfEvent& event : events[by])
      if (const auto* one = std::get_if<Event>(&event)) found.push_back(*one);
    return found;
  }
  Seen status(std::size_t by, std::size_t whom) {
    const auto& members = simulator.member(by).members();
    const auto member = members.find(name(whom));
    return member == members.end() ? Seen::kNone : member->second.status;
  }
  bool all_see(std::size_t whom, Seen wanted) {
    for (std::size_t i = 0; i < simulator.size(); ++i)
      if (i != whom && simulator.running(i) && status(i, whom) != wanted) return false;
    return true;
  }

  Simulator<Serf> simulator;
  SerfOptions like{};
  std::vector<std::vector<SerfEvent>> events;
  std::vector<Keyring> keyrings;
};

TEST_CASE("Members see each other, with their tags", "[gossip][serf]") {
  SerfPool pool(10);
  for (std::size_t i = 0; i < 10; ++i) {
    REQUIRE(pool.simulator.member(i).members().size() == 10);
    CHECK(pool.heard(i, Kind::kJoin, 3) == 1);
    CHECK(pool.simulator.member(i).members().find("s3")->second.tags() ==
          base::Labels{{"number", "3"}, {"role", "db"}});
  }
  pool.simulator.with(3, [&](Serf& serf) {
    CHECK(serf.set_tags(pool.simulator.now(), {{"role", "new"}}).ok());
  });
  pool.simulator.run_for(3s);
  CHECK(pool.heard(7, Kind::kUpdate, 3) == 1);
  CHECK(*pool.simulator.member(7).members().find("s3")->second.tags().find("role") == "new");
  pool.simulator.with(3, [&](Serf& serf) {
    CHECK(serf.set_tags(pool.simulator.now(), {{"role", std::string(600, 'x')}}).message() ==
          "Encoded length of tags exceeds limit of 512 bytes");
  });
}

TEST_CASE("Who leaves is told from who fails, and both may come back", "[gossip][serf]") {
  SerfPool pool(8);
  const bool leaves = GENERATE(true, false);
  if (leaves) {
    pool.simulator.with(5, [&](Serf& serf) { serf.leave(pool.simulator.now()); });
    REQUIRE(pool.simulator.run_until([&] { return !pool.all<HasLeft>(5).empty(); }, 12s));
  }
  pool.simulator.kill(5);
  const Seen gone = leaves ? Seen::kLeft : Seen::kFailed;
  CHECK(
      pool.simulator.run_until([&] { return pool.all_see(5, gone); }, leaves ? Duration(1s) : Duration(15s)));
  CHECK(pool.heard(2, Kind::kLeave, 5) == (leaves ? 1 : 0));
  CHECK(pool.heard(2, Kind::kFailed, 5) == (leaves ? 0 : 1));
  pool.simulator.run_for(GENERATE(Duration(1s), Duration(60s)));
  pool.restart(5);
  pool.join(5);
  CHECK(pool.simulator.run_until([&] { return pool.all_see(5, Seen::kAlive); }, 5s));
  CHECK(pool.heard(2, Kind::kJoin, 5) == 2);
  pool.simulator.run_for(60s);
  CHECK(pool.all_see(5, Seen::kAlive));
}

TEST_CASE("Who leaves has not failed, though an exchange of states overtakes its intent", "[gossip][serf]") {
  SerfPool pool(3);
  pool.simulator.with(2, [&](Serf& serf) { serf.leave(pool.simulator.now()); });
  for (const std::size_t other : {0U, 1U})
    pool.simulator.with(other, [&](Serf& serf) { serf.join(pool.simulator.address(2), "", false); });
  REQUIRE(pool.simulator.run_until([&] { return !pool.all<HasLeft>(2).empty(); }, 12s));
  CHECK(pool.all_see(2, Seen::kLeft));
  CHECK(pool.heard(0, Kind::kFailed, 2) + pool.heard(1, Kind::kFailed, 2) == 0);
}

TEST_CASE("A failed member can be said to have left, and be forgotten", "[gossip][serf]") {
  SerfPool pool(6);
  pool.simulator.kill(4);
  REQUIRE(pool.simulator.run_until([&] { return pool.all_see(4, Seen::kFailed); }, 20s));
  const bool prune = GENERATE(false, true);
  pool.simulator.with(1, [&](Serf& serf) { serf.force_leave(pool.simulator.now(), "s4", prune); });
  CHECK(pool.simulator.run_until([&] { return pool.all_see(4, prune ? Seen::kNone : Seen::kLeft); }, 3s));
  CHECK(pool.heard(0, Kind::kLeave, 4) == 1);
  CHECK(pool.heard(0, Kind::kReap, 4) == (prune ? 1 : 0));
  // Said of somebody who lives it is refuted.
  pool.simulator.with(1, [&](Serf& serf) { serf.force_leave(pool.simulator.now(), "s2", false); });
  pool.simulator.run_for(5s);
  CHECK(pool.all_see(2, Seen::kAlive));
}

TEST_CASE("Those that are gone are forgotten in time", "[gossip][serf]") {
  SerfPool pool(0);
  pool.like.reconnect_timeout = 2min;
  pool.like.reconnect_tag = "rc_tm";
  pool.like.tombstone_timeout = 5min;
  pool.events.resize(4);
  pool.keyrings.resize(4);
  for (std::size_t i = 0; i < 4; ++i) {
    if (i == 3) pool.like.tags.set("rc_tm", "10s");
    pool.simulator.add([&](const Address& address, std::uint64_t seed) { return pool.make(address, seed); });
    if (i > 0) pool.join(i);
  }
  pool.simulator.run_for(5s);
  pool.simulator.kill(2);
  pool.simulator.kill(3);
  REQUIRE(pool.simulator.run_until(
      [&] { return pool.all_see(2, Seen::kFailed) && pool.all_see(3, Seen::kFailed); }, 40s));
  pool.simulator.run_for(31s);
  CHECK(pool.status(0, 3) == Seen::kNone);
  CHECK(pool.status(0, 2) == Seen::kFailed);
  pool.simulator.run_for(2min);
  CHECK(pool.status(0, 2) == Seen::kNone);
  CHECK(pool.heard(0, Kind::kReap, 2) == 1);
}

TEST_CASE("User events reach everybody once", "[gossip][serf]") {
  SerfPool pool(40);
  pool.simulator.network.loss = 0.05;
  for (std::size_t i = 0; i < 10; ++i)
    CHECK(pool.call(i,
                    [&](Serf& serf) {
                      return serf.fire(pool.simulator.now(), "deploy", std::to_string(i), false);
                    })
              .ok());
  pool.simulator.run_for(5s);
  for (std::size_t i = 0; i < 40; ++i) {
    std::set<std::string> payloads;
    const auto events = pool.all<UserEventMessage>(i);
    for (const UserEventMessage& event : events) payloads.insert(event.payload);
    CHECK(events.size() == 10);
    CHECK(payloads.size() == 10);
  }
  SECTION("who comes later hears of them if he wants") {
    const bool ignore = GENERATE(false, true);
    pool.simulator.kill(7);
    pool.events[7].clear();
    pool.restart(7);
    pool.simulator.with(7, [&](Serf& serf) { serf.join(pool.simulator.address(0), "", ignore); });
    pool.simulator.run_for(3s);
    CHECK(pool.all<UserEventMessage>(7).size() == (ignore ? 0 : 10));
  }
}

TEST_CASE("Queries are answered by whom they are for", "[gossip][serf]") {
  SerfPool pool(20);
  QueryOptions options{.ack = true, .relay_factor = 2};
  std::size_t expected = 20;
  SECTION("all") {}
  SECTION("some, by name") {
    options.nodes = {"s3", "s4", "nobody"};
    expected = 2;
  }
  SECTION("some, by tag") {
    options.tags = {{"role", "^w"}, {"number", "1"}};
    expected = 5;  // 10, 12, 14, 16 and 18
  }
  SECTION("nobody, if it cannot be understood") {
    options.tags = {{"role", "["}};
    expected = 0;
  }
  const auto query =
      pool.call(6, [&](Serf& serf) { return serf.query(pool.simulator.now(), "uptime", "?", options); });
  REQUIRE(query.ok());
  // Whoever is asked answers.
  std::vector<std::size_t> answered(20);
  const auto answer = [&] {
    for (std::size_t i = 0; i < 20; ++i) {
      for (const Query& asked : pool.all<Query>(i)) {
        if (answered[i]++ == 0)
          pool.simulator.with(i, [&](Serf& serf) {
            CHECK(serf.respond(pool.simulator.now(), asked, "from " + std::to_string(i)).ok());
          });
      }
    }
    return !pool.all<QueryDone>(6).empty();
  };
  CHECK(pool.simulator.run_until(answer, 20s));
  std::set<std::string> answers, acks;
  for (const QueryAnswer& each : pool.all<QueryAnswer>(6)) {
    CHECK(each.query == *query);
    CHECK((each.is_ack ? acks : answers).insert(each.from).second);
    if (!each.is_ack) CHECK(each.payload == "from " + each.from.substr(1));
  }
  CHECK(answers.size() == expected);
  CHECK(acks.size() == expected);
  for (std::size_t i = 0; i < 20; ++i) CHECK(pool.all<Query>(i).size() <= 1);
}

TEST_CASE("A pool goes from one key to another", "[gossip][serf][keys]") {
  SerfPool pool(5);
  const std::string next(32, 'b'), first(16, 'a');
  const auto change = [&](KeyChange what, std::string_view key) {
    pool.events[2].clear();
    REQUIRE(
        pool.call(2, [&](Serf& serf) { return serf.change_keys(pool.simulator.now(), what, key, 0); }).ok());
    pool.simulator.run_until([&] { return !pool.all<KeyReport>(2).empty(); }, 20s);
    return pool.all<KeyReport>(2).at(0);
  };
  CHECK(change(KeyChange::kInstall, next).status().ok());
  CHECK(change(KeyChange::kUse, next).status().ok());
  CHECK(change(KeyChange::kRemove, first).status().ok());
  const KeyReport listed = change(KeyChange::kList, {});
  CHECK(listed.status().ok());
  CHECK(listed.keys == std::map<std::string, std::size_t>{{base::encode_base64(next), 5}});
  CHECK(listed.primaries == listed.keys);
  const KeyReport refused = change(KeyChange::kUse, first);
  CHECK(refused.status().message() == "5/5 nodes reported failure");
  CHECK(refused.messages.at("s4") == "requested key is not in the keyring");
  pool.simulator.kill(0);
  CHECK(change(KeyChange::kList, {}).status().message() == "4/5 nodes reported success");
}

TEST_CASE("The pool decides who keeps a name that two have", "[gossip][serf]") {
  SerfPool pool(6);
  pool.like.resolve_conflicts = true;
  // A newcomer who takes the name of another.
  pool.events.resize(7);
  pool.keyrings.resize(7);
  const std::size_t other = pool.simulator.add([&](const Address& address, std::uint64_t seed) {
    SerfOptions options = pool.like;
    options.swim.name = "s3";
    options.swim.address = address;
    return std::make_unique<Serf>(options, seed, pool.simulator.now());
  });
  pool.join(other);
  CHECK(pool.simulator.run_until([&] { return !pool.all<NameLost>(other).empty(); }, 60s));
  CHECK(pool.all<NameLost>(3).empty());
  CHECK_FALSE(pool.all<NameConflict>(0).empty());
}

TEST_CASE("Pools that were cut in two come together again", "[gossip][serf]") {
  SerfPool pool(12);
  for (std::size_t i = 0; i < 5; ++i) pool.simulator.set_side(i, 1);
  const auto apart = [&] {
    for (std::size_t i = 0; i < 12; ++i)
      for (std::size_t j = 0; j < 12; ++j)
        if ((i < 5) != (j < 5) && pool.status(i, j) != Seen::kFailed) return false;
    return true;
  };
  CHECK(pool.simulator.run_until(apart, 2min));
  pool.simulator.run_for(10min);
  for (std::size_t i = 0; i < 5; ++i) pool.simulator.set_side(i, 0);
  const auto together = [&] {
    for (std::size_t i = 0; i < 12; ++i)
      if (!pool.all_see(i, Seen::kAlive)) return false;
    return true;
  };
  CHECK(pool.simulator.run_until(together, 3min));
}

TEST_CASE("What was said once cannot be used again", "[gossip][serf][flood]") {
  SerfPool pool(12);
  pool.simulator.recording = true;
  // Some fail, some leave, and all come back; one is suspected only.
  for (const std::size_t member : {2U, 5U, 8U}) {
    if (member == 5) {
      pool.simulator.with(member, [&](Serf& serf) { serf.leave(pool.simulator.now()); });
      pool.simulator.run_for(8s);
    }
    pool.simulator.kill(member);
    pool.simulator.run_for(GENERATE(Duration(1s), Duration(20s)));
    pool.like.swim.incarnation += 10;  // as the time of day does
    pool.restart(member);
    pool.join(member);
    pool.simulator.run_for(5s);
  }
  pool.simulator.pause(3, 3s);
  CHECK(pool.call(1, [&](Serf& serf) { return serf.fire(pool.simulator.now(), "once", "", false); }).ok());
  pool.simulator.run_for(1min);
  pool.simulator.recording = false;
  for (auto& events : pool.events) events.clear();

  const auto recorded = std::exchange(pool.simulator.recorded, {});
  CHECK(recorded.size() > 1000);
  for (int round = 0; round < 3; ++round) {
    for (const auto& [to, packet] : recorded)
      pool.simulator.send(round == 0 ? to : pool.simulator.draw().below(12), packet);
    pool.simulator.run_for(10s);
  }
  for (std::size_t i = 0; i < 12; ++i) {
    CHECK(pool.all_see(i, Seen::kAlive));
    CHECK(pool.all<MemberEvent>(i).empty());
    CHECK(pool.all<UserEventMessage>(i).empty());
  }
}

TEST_CASE("Messages that are made up do not stop a clock", "[gossip][serf][flood]") {
  SerfPool pool(3);
  const Address anybody("9.9.", 1);
  for (const std::uint64_t absurd : {~std::uint64_t{0}, ~std::uint64_t{0} - 1, std::uint64_t{1} << 62}) {
    pool.simulator.with(1, [&](Serf& serf) {
      serf.receive(pool.simulator.now(), anybody,
                   encode_user(SerfType::kJoin, JoinIntent{.ltime = absurd, .node = "s2"}));
      serf.receive(pool.simulator.now(), anybody,
                   encode_user(SerfType::kUserEvent, UserEventMessage{.ltime = absurd, .name = "x"}));
      serf.receive(pool.simulator.now(), anybody,
                   encode_user(SerfType::kQuery, QueryMessage{.ltime = absurd, .name = "x"}));
    });
  }
  pool.simulator.with(1, [&](Serf& serf) {
    CHECK(serf.clock() < 100);
    CHECK(serf.event_clock() < 100);
    CHECK(serf.query_clock() < 100);
    for (int i = 0; i < 20'000; ++i) {
      serf.receive(pool.simulator.now(), anybody,
                   encode_user(SerfType::kJoin, JoinIntent{.ltime = 5, .node = std::to_string(i)}));
      serf.swim().output() = {};
    }
    CHECK(serf.swim().queue(Queue::kIntents).size() <= Serf::kMaxIntents);
  });
  CHECK(pool.simulator.member(1).members().size() == 3);
  // Nobody can make a member forget itself.
  pool.simulator.with(1, [&](Serf& serf) {
    serf.leave(pool.simulator.now());
    serf.receive(pool.simulator.now(), anybody,
                 encode_user(SerfType::kLeave, LeaveIntent{.ltime = 5000, .node = "s1", .prune = true}));
  });
  pool.simulator.run_for(1min);
  CHECK(pool.simulator.member(1).self().status == Seen::kLeft);
}

}  // namespace
}  // namespace discovery::gossip
