#include "lib/cluster/state/kv_neighbors.h"

#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/state/watch_registry.h"
#include "tests/unit/cluster/state/session_world.h"

namespace discovery::state {
namespace {

/// Whether a listing of `prefix` among `keys` is woken by one operation, besides by writes below the prefix.
bool neighbor_wakes(const std::vector<std::string>& keys, const std::string& prefix, Verb verb,
                    const std::string& key) {
  struct Flag final : Watcher {
    void on_touched() override { raised = true; }
    bool raised = false;
  } flag;
  SessionWorld world;
  const auto write = [&](const model::KvOperation& operation) {
    (void)world.apply([&](Transaction& tx) { return write_key(tx, operation).status(); });
  };
  for (const std::string& each : keys) write({.verb = Verb::kSet, .key = each, .value = "old"});
  Touched subjects;
  watch_neighbors(prefix, world.store.snapshot(), subjects);
  WatchRegistry registry;
  const auto subscription = registry.subscribe(subjects, flag);
  write({.verb = verb, .key = key, .value = "new"});
  registry.notify(world.touched);
  return flag.raised;
}

TEST_CASE("an absent prefix is woken by its neighbors, and not by other keys", "[state][watch]") {
  const std::vector<std::string> keys{"config/app/a", "config/demo/greeting", "zzz/a"};
  const std::string prefix = "config/demo,default/";
  CHECK(neighbor_wakes(keys, prefix, Verb::kSet, "config/demo/greeting"));
  CHECK(neighbor_wakes(keys, prefix, Verb::kSet, "config/d"));
  CHECK(neighbor_wakes(keys, prefix, Verb::kDelete, "config/demo/greeting"));
  CHECK(neighbor_wakes(keys, prefix, Verb::kDeleteTree, "con"));
  CHECK_FALSE(neighbor_wakes(keys, prefix, Verb::kSet, "config/app/a"));
  CHECK_FALSE(neighbor_wakes(keys, prefix, Verb::kSet, "config/new"));
  CHECK_FALSE(neighbor_wakes(keys, prefix, Verb::kSet, "zzz/a"));
  CHECK_FALSE(neighbor_wakes(keys, prefix, Verb::kDelete, "zzz/a"));

  SECTION("the deletion of the last sibling") {
    CHECK(neighbor_wakes(keys, prefix, Verb::kDelete, "config/app/a"));
    CHECK(neighbor_wakes(keys, prefix, Verb::kDeleteTree, "config/a"));
    CHECK(neighbor_wakes({"config/", "config/demo/x"}, prefix, Verb::kDelete, "config/"));
  }
  SECTION("a prefix that leaves the tree at a branch") {
    CHECK(neighbor_wakes(keys, "config/other/", Verb::kSet, "config/app/a"));
    CHECK_FALSE(neighbor_wakes(keys, "config/other/", Verb::kSet, "zzz/a"));
  }
  SECTION("a prefix that shares no byte with a key has all keys as neighbors") {
    CHECK(neighbor_wakes(keys, "other/", Verb::kSet, "zzz/a"));
    CHECK(neighbor_wakes({}, "other/", Verb::kSet, "zzz/a"));
  }
  SECTION("a prefix that exists has no neighbors") {
    CHECK_FALSE(neighbor_wakes(keys, "config/demo/", Verb::kSet, "config/d"));
  }
}

}  // namespace
}  // namespace discovery::state
