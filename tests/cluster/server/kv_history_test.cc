#include <array>
#include <map>
#include <random>
#include <string>

#include <catch2/catch.hpp>

#include "lib/cluster/state/txn.h"
#include "lib/model/kv/history.h"
#include "tests/cluster/server/server_world.h"

namespace discovery::server {
namespace {

struct HistoryWorld : World {
  using Contents = std::map<std::string, std::string>;

  explicit HistoryWorld(const KvHistoryPolicy& policy = {"a/"}) { REQUIRE(enable(policy).ok()); }

  Status enable(const KvHistoryPolicy& policy) {
    return apply(model::HistoryCommand{.policy = policy}).status();
  }
  Result<model::Outcome> roll_back(const KvRollback& request) {
    return apply(model::RollbackCommand{request});
  }
  void remove_tree(const std::string& prefix) {
    REQUIRE(apply(model::KvOperation{Verb::kDeleteTree, prefix, ""}).ok());
  }
  template <class Rows>
  Rows rows(model::Query query) {
    return std::get<Rows>(ask(std::move(query))->value());
  }
  /// Newest first; "-" is a deletion.
  std::string values(const std::string& key) {
    std::string text;
    for (const model::KeyVersion& version : rows<model::KeyVersions>(model::ListKeyVersions{key}))
      text += version.deleted ? "-" : version.entry->value();
    return text;
  }
  KvHistoryUsage usage() { return rows<model::HistoryPolicies>(model::ListHistoryPolicies{}).at(0); }
  Contents contents() {
    Contents all;
    for (const auto& entry : rows<model::KvEntries>(model::ListKeysWithValues{"a/"}))
      all[std::string(entry->key())] = std::string(entry->value()) + ":" + std::to_string(entry->flags());
    return all;
  }
};

TEST_CASE("history records committed changes under a prefix, with their time", "[history]") {
  HistoryWorld world;
  REQUIRE(world.put("a/k", "1").ok());
  world.simulation.run_for(90s);
  const model::KvOperation unseen{Verb::kSet, "a/k", "x"};
  CHECK(world.apply(model::TxnCommand{{unseen, model::KvOperation{Verb::kSet, "a/k", "2"}}})->result);
  CHECK_FALSE(world.apply(model::TxnCommand{{unseen, model::KvOperation{Verb::kCas, "a/k", "y"}}})->result);
  REQUIRE(world.put("a/k", "2").ok());
  world.remove_tree("");
  CHECK(world.values("a/k") == "-21");
  const auto versions = world.rows<model::KeyVersions>(model::ListKeyVersions{"a/k"});
  CHECK(versions[1].time - versions[2].time == 90s);
  CHECK(versions[2].replaced_index == versions[1].index());
  CHECK_THAT(world.ask(model::ListKeyVersions{"b"}).status().message(), Catch::Contains("not enabled"));
}

TEST_CASE("the leader logs no time while it is idle or history is off for a key", "[history]") {
  HistoryWorld world;
  const Index index = world.put("a/k")->index;
  world.simulation.run_for(1min);
  CHECK(world.put("b")->index == index + 1);
}

TEST_CASE("history is bounded by count, age and bytes", "[history]") {
  HistoryWorld world({"a/", 3, 1min, 4096});
  for (const char* value : {"1", "2", "3", "4", "5"}) REQUIRE(world.put("a/k", value).ok());
  CHECK(world.values("a/k") == "5432");
  REQUIRE(world.enable({"a/", 2, 1min, 4096}).ok());
  world.simulation.run_for(59s);
  CHECK(world.values("a/k") == "543");
  world.simulation.run_for(3s);
  CHECK(world.values("a/k") == "5");
  CHECK(world.usage().bytes == 0);

  for (int i = 0; i < 50; ++i) REQUIRE(world.put("a/" + std::to_string(i)).ok());
  world.remove_tree("a/");
  CHECK(world.usage().bytes <= 4096);
  CHECK_THAT(world.roll_back({"a/", true}).status().message(), Catch::Contains("starts at index"));
  const std::uint64_t kept = world.usage().versions;
  REQUIRE(world.roll_back({.key = "a/", .prefix = true, .partial = true}).ok());
  CHECK(world.contents().size() == kept);
}

TEST_CASE("purging drops earlier values and keeps the current ones", "[history]") {
  HistoryWorld world;
  for (const char* key : {"a/k", "a/k2", "a/z"}) {
    for (const char* value : {"1", "2"}) REQUIRE(world.put(key, value).ok());
  }
  const auto after = [&](model::HistoryVerb verb, const char* name) {
    REQUIRE(world.apply(model::HistoryCommand{verb, {name}}).ok());
    REQUIRE(world.enable({"a/"}).ok());
    return world.values("a/k") + " " + world.values("a/k2") + " " + world.values("a/z");
  };
  CHECK(after(model::HistoryVerb::kPurgeKey, "a/k") == "2 21 21");
  CHECK_FALSE(world.roll_back({"a/k"}).ok());
  CHECK_FALSE(world.apply(model::HistoryCommand{model::HistoryVerb::kPurgeKey, {"a/"}}).ok());
  CHECK(after(model::HistoryVerb::kPurgePrefix, "a/k") == "2 2 21");
  CHECK(after(GENERATE(model::HistoryVerb::kPurgePrefix, model::HistoryVerb::kDisable), "a/") == "2 2 2");
  CHECK(world.usage().bytes == 0);
}

TEST_CASE("invalid history policies are refused by name", "[history]") {
  HistoryWorld world;
  CHECK_THAT(world.enable({"b/", 0}).message(), Catch::Contains("MaxVersions"));
  CHECK_THAT(world.enable({"b/", 1, -1s}).message(), Catch::Contains("MaxAge"));
  CHECK_THAT(world.enable({"b/", 1, 1s, 10}).message(), Catch::Contains("MaxBytes"));
  for (const char* prefix : {"", "a", "a/b"})
    CHECK_THAT(world.enable({prefix}).message(), Catch::Contains("overlaps"));
  for (std::size_t i = 1; i < model::kMaxHistoryPolicies; ++i)
    REQUIRE(world.enable({std::to_string(i) + "/"}).ok());
  CHECK_THAT(world.enable({"b/"}).message(), Catch::Contains("at most 128"));
}

TEST_CASE("a rollback works up to its limits and names the one that it exceeds", "[history]") {
  HistoryWorld world;
  const std::size_t bytes_per_key = model::kMaxRollbackBytes / (state::kMaxWriteTxnRows + 1);
  model::TxnCommand fill;
  for (std::size_t i = 0; i < state::kMaxWriteTxnRows; ++i) {
    const std::string key = "a/many/" + std::to_string(i);
    fill.operations.emplace_back(
        model::KvOperation{Verb::kSet, key, std::string(bytes_per_key - key.size(), 'v')});
  }
  REQUIRE(world.apply(fill)->result);
  REQUIRE(world.put("a/one-more").ok());
  world.remove_tree("a/");
  CHECK_THAT(world.roll_back({.key = "a/", .prefix = true, .dry_run = true}).status().message(),
             Catch::Contains("limited to 65536 restored keys"));
  REQUIRE(world.roll_back({"a/many/", true}).ok());
  CHECK(world.contents().size() == state::kMaxWriteTxnRows);
}

TEST_CASE("a rollback restores an earlier state exactly or changes nothing", "[history]") {
  const int limit = GENERATE(range(0, 4));
  const unsigned seed = GENERATE(range(0U, 5U));
  CAPTURE(limit, seed);
  HistoryWorld world(
      {"a/", limit == 1 ? 2U : 1000U, limit == 2 ? 5s : 3600s, limit == 3 ? 1500U : 1U << 20U});
  std::mt19937 random(seed);
  REQUIRE(world.put("a/1").ok());
  std::vector<std::pair<Index, HistoryWorld::Contents>> past;
  int restored = 0, refused = 0;
  for (int step = 0; step < 300; ++step) {
    const Verb verb =
        std::array{Verb::kSet, Verb::kSet, Verb::kSet, Verb::kDelete, Verb::kDeleteTree}.at(random() % 5);
    const char* key = std::array{"a/", "a/1", "a/1/x", "a/2", "a/3"}.at(random() % 5);
    const Index index =
        world.apply(model::KvOperation{verb, key, std::to_string(random() % 3), random() % 2})->index;
    past.emplace_back(index, world.contents());
    world.simulation.run_for(1s);
    if (random() % 3 != 0) continue;
    const auto& [to, then] = past[past.size() - 1 - random() % std::min<std::size_t>(past.size(), 12)];
    const bool done = world.roll_back({"a/", true, to}).ok();
    ++(done ? restored : refused);
    REQUIRE(world.contents() == (done ? then : past.back().second));
  }
  CHECK(restored > 10);
  CHECK((refused == 0) == (limit == 0));
}

}  // namespace
}  // namespace discovery::server
