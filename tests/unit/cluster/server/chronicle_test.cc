#include <string>

#include <catch2/catch.hpp>

#include "lib/cluster/server/history.h"

namespace discovery::server {
namespace {

using Time = Chronicle::Time;

Time at(int second) { return Time(std::chrono::seconds(second)); }

model::CheckPtr check(std::string_view id, std::string_view status, Index create = 1, Index modify = 1) {
  auto made = std::make_shared<model::HealthCheck>();
  made->node = "n1";
  made->check_id = id;
  made->status = status;
  made->output = "said";
  made->index = {create, modify};
  return made;
}

void move(Chronicle& chronicle, model::CheckPtr before, model::CheckPtr after, int second) {
  state::Aftermath aftermath;
  aftermath.moved.push_back({std::move(before), std::move(after)});
  chronicle.note(aftermath, at(second));
}

}  // namespace

TEST_CASE("the chronicle knows since when a check is as it is, and how it came to be") {
  Chronicle chronicle;
  move(chronicle, check("a", "passing"), check("a", "critical", 1, 2), 10);
  move(chronicle, check("a", "critical", 1, 2), check("a", "passing", 1, 3), 20);
  CHECK(chronicle.changed_at("N1", "a") == at(20));
  const auto changes = chronicle.changes("n1", "a");
  REQUIRE(changes.size() == 2);
  CHECK(changes[0].from == "passing");
  CHECK(changes[0].to == "critical");
  CHECK(changes[0].at == at(10));
  CHECK(changes[0].output == "said");
  CHECK_FALSE(chronicle.changed_at("n1", "b"));
  move(chronicle, check("a", "passing", 1, 3), nullptr, 30);
  CHECK(chronicle.changes("n1", "a").empty());
}

TEST_CASE("a check that comes up after its registration takes no memory") {
  Chronicle chronicle;
  move(chronicle, nullptr, check("a", "critical"), 1);
  CHECK(chronicle.changed_at("n1", "a") == at(1));  // it may be all that there is to say
  move(chronicle, check("a", "critical"), check("a", "passing", 1, 2), 2);
  CHECK(chronicle.changes("n1", "a").empty());
}

TEST_CASE("the chronicle is bounded: the longest unchanged goes first") {
  Chronicle chronicle;
  for (int i = 0; i < 150; ++i) move(chronicle, check("a", "passing", 1, 9), check("a", "critical", 1, 9), i);
  CHECK(chronicle.changes("n1", "a").size() == Chronicle::kMaxChanges);
  CHECK(chronicle.changes("n1", "a").front().at == at(50));
  for (std::size_t i = 0; i < Chronicle::kMaxInAll; ++i)
    move(chronicle, nullptr, check("b" + std::to_string(i), "critical"), 200);
  CHECK(chronicle.changes("n1", "a").empty());
  CHECK(chronicle.changes("n1", "b" + std::to_string(Chronicle::kMaxInAll - 1)).size() == 1);
}

TEST_CASE("the chronicle knows when a session began") {
  Chronicle chronicle;
  auto session = std::make_shared<model::Session>();
  session->id = "5f2a91c0-8a4b-4a6e-9b3a-0a1b2c3d4e5f";
  state::Aftermath made;
  made.made.push_back(session);
  chronicle.note(made, at(5));
  CHECK(chronicle.began_at(session->id) == at(5));
  state::Aftermath ended;
  ended.ended.push_back(session);
  chronicle.note(ended, at(6));
  CHECK_FALSE(chronicle.began_at(session->id));
}

TEST_CASE("the chronicle knows since when a key has been locked") {
  Chronicle chronicle;
  const auto note = [&chronicle](bool held, int second) {
    state::Aftermath aftermath;
    aftermath.locks.push_back({"leader", held});
    chronicle.note(aftermath, at(second));
  };
  note(true, 5);
  note(true, 7);  // another session took it over
  CHECK(chronicle.locked_at("leader") == at(7));
  CHECK_FALSE(chronicle.locked_at("other"));
  note(false, 8);
  CHECK_FALSE(chronicle.locked_at("leader"));
}

}  // namespace discovery::server
