// What takes long has many turns of the loop, so that nobody else waits for it. An event of the simulation is
// a turn.

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

/// Runs until `count` is `end`; by how much it changed in one turn at most.
std::size_t largest_step(World& world, const std::function<std::size_t()>& count, std::size_t end) {
  std::size_t last = count();
  std::size_t largest = 0;
  const bool ended = world.simulation.run_until(
      [&] {
        const std::size_t now = count();
        largest = std::max(largest, now > last ? now - last : last - now);
        last = now;
        return now == end;
      },
      1min);
  REQUIRE(ended);
  return largest;
}

std::string new_session(World& world, std::string ttl = {}) {
  model::SessionCommand command;
  command.session.node = "one";
  command.session.ttl = std::move(ttl);
  command.session.lock_delay = {};
  return world.apply(std::move(command))->id.str();
}

TEST_CASE("a session that ends lets go of its many keys a part a turn", "[server][session]") {
  constexpr std::size_t kKeys = 1'000;
  World world;
  const std::string holder = new_session(world);
  for (std::size_t key = 0; key < kKeys; ++key) {
    const model::KvOperation lock{Verb::kLock, "locks/" + std::to_string(key), "v", 0, 0, holder};
    REQUIRE(world.apply(lock)->result);
  }
  const auto held = [&] {
    const auto answer = world.ask(model::ListKeysWithValues{"locks/"});
    const auto& entries = std::get<model::KvEntries>(answer->value());
    return static_cast<std::size_t>(std::count_if(
        entries.begin(), entries.end(), [](const auto& entry) { return !entry->session().empty(); }));
  };
  model::SessionCommand end;
  end.verb = model::SessionVerb::kDestroy;
  end.session.id = holder;
  REQUIRE(world.apply(end).ok());
  CHECK(std::get<model::Sessions>(world.ask(model::ListSessions{})->value()).empty());
  const std::size_t left = held();
  CHECK(left < kKeys);
  CHECK(left > kKeys / 2);
  CHECK(largest_step(world, held, 0) < kKeys / 2);
}

TEST_CASE("sessions that are due together end one after another", "[server][session]") {
  constexpr std::size_t kSessions = 1'000;
  World world;
  for (std::size_t n = 0; n < kSessions; ++n) new_session(world, "10s");
  const auto sessions = [&] {
    return std::get<model::Sessions>(world.ask(model::ListSessions{})->value()).size();
  };
  CHECK(largest_step(world, sessions, 0) <= 50);
}

TEST_CASE("questions that one commit concerns are answered one a turn, or four for single keys",
          "[server][blocking]") {
  const bool single = GENERATE(false, true);
  constexpr std::size_t kQuestions = 200;
  World world;
  std::vector<std::unique_ptr<Waiting>> waiting;
  for (std::size_t n = 0; n < kQuestions; ++n) REQUIRE(world.put("a/" + std::to_string(n)).ok());
  for (std::size_t n = 0; n < kQuestions; ++n) {
    const std::string key = "a/" + std::to_string(n);
    const model::Query query = single ? model::Query(model::GetKey{key}) : model::ListKeys{key, ""};
    waiting.push_back(std::make_unique<Waiting>(world, query, world.ask(query)->meta.index));
  }
  REQUIRE(world.apply(model::KvOperation{Verb::kDeleteTree, "a/", "", 0, 0}).ok());
  const auto answered = [&] {
    return static_cast<std::size_t>(std::count_if(waiting.begin(), waiting.end(),
                                                  [](const auto& one) { return one->result.has_value(); }));
  };
  CHECK(answered() == 0);
  CHECK(largest_step(world, answered, kQuestions) == (single ? 4U : 1U));
}

TEST_CASE("a tree of keys is gone at once, and freed in many turns without another command", "[server][kv]") {
  World world;
  for (int n = 0; n < 5'000; ++n) REQUIRE(world.put("a/" + std::to_string(n)).ok());
  REQUIRE(world.server->pending_garbage() == 0);
  REQUIRE(world.apply(model::KvOperation{Verb::kDeleteTree, "a/", "", 0, 0}).ok());
  CHECK(std::get<model::KvEntries>(world.ask(model::ListKeysWithValues{"a/"})->value()).empty());
  int turns = 0;
  CHECK(world.simulation.run_until([&] { return ++turns, world.server->pending_garbage() == 0; }, 1s));
  CHECK(turns > 10);
}

}  // namespace
}  // namespace discovery::server
