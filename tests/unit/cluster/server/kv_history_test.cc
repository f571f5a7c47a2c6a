#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include <catch2/catch.hpp>

#include "lib/cluster/state/rollback.h"
#include "lib/cluster/state/txn.h"
#include "lib/model/command_rules.h"
#include "lib/model/kv/history.h"
#include "tests/unit/cluster/server/server_world.h"

namespace discovery::server {
namespace {

using Keys = std::vector<std::string>;

struct HistoryWorld : World {
  using Contents = std::map<std::string, std::string>;

  explicit HistoryWorld(const KvHistoryPolicy& policy = {"a/"}) { REQUIRE(enable(policy).ok()); }

  Status enable(const KvHistoryPolicy& policy) {
    return apply(model::HistoryCommand{.policy = policy}).status();
  }
  Result<model::Outcome> roll_back(const KvRollback& request) {
    return apply(model::RollbackCommand{request});
  }
  /// REQUIRES: the rollback succeeds.
  KvRollbackResult result_of(const KvRollback& request) {
    const Result<model::Outcome> outcome = roll_back(request);
    REQUIRE(outcome.status().message().empty());
    return std::get<model::Rollbacks>(outcome->details->value()).front();
  }
  Status purge(const std::string& key, bool prefix = false) {
    const auto verb = prefix ? model::HistoryVerb::kPurgePrefix : model::HistoryVerb::kPurgeKey;
    return apply(model::HistoryCommand{verb, {key}}).status();
  }
  void lock(const std::string& key, const std::string& value) {
    model::SessionCommand session;
    session.session.node = "one";
    REQUIRE(apply(model::KvOperation{Verb::kLock, key, value, 0, 0, apply(session)->id.str()})->result);
  }
  model::KvEntryRef entry(const std::string& key) { return rows<model::KvEntries>(model::GetKey{key}).at(0); }
  std::ptrdiff_t warnings(const std::string& text) const {
    return std::count_if(machine.log_lines().begin(), machine.log_lines().end(), [&](const auto& line) {
      return line.level == Level::kWarn && line.message.find(text) != std::string::npos;
    });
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
  const KvRollbackResult result = world.result_of({.key = "a/", .prefix = true, .partial = true});
  CHECK(world.contents().size() == kept);
  CHECK(result.oldest_index == result.to + 1);
  CHECK(result.dropped == 51 - kept);
}

TEST_CASE("evictions are logged without flooding the log", "[history]") {
  HistoryWorld world({"a/", 10, 1h, 4096});
  for (int i = 0; i < 200; ++i) REQUIRE(world.put("a/" + std::to_string(i)).ok());
  CHECK(world.warnings("at its MaxBytes") > 0);
  CHECK(world.warnings("at its MaxBytes") < 5);
  CHECK(world.warnings("cannot be rolled back") == 0);
  const std::uint64_t before = world.usage().versions;
  world.remove_tree("a/");
  const std::uint64_t evicted = before + 200 - world.usage().versions;
  CHECK(world.warnings("evicted " + std::to_string(evicted) + " versions; all earlier history is gone") == 1);
}

TEST_CASE("a rollback does not take a purged key for one that never existed", "[history]") {
  const bool prefix = GENERATE(false, true);
  const bool rewritten = GENERATE(false, true);
  HistoryWorld world;
  REQUIRE(world.put("a/secret", "leaked").ok());
  const Index good = world.put("a/port", "1")->index;
  const Index deleted = world.remove("a/secret")->index;
  REQUIRE(world.purge("a/secret", prefix).ok());
  REQUIRE(world.purge("a/secret", prefix).ok());
  CHECK(world.values("a/secret") == "-");
  if (rewritten) REQUIRE(world.put("a/secret", "new").ok());
  REQUIRE(world.put("a/port", "2").ok());

  CHECK_THAT(world.roll_back({"a/", true, good}).status().message(),
             Catch::Contains("\"a/secret\" starts at"));
  CHECK_FALSE(world.roll_back({"a/secret", false, good}).ok());
  const KvRollbackResult result = world.result_of({.key = "a/", .prefix = true, .to = good, .partial = true});
  CHECK(result.set == Keys{"a/port"});
  CHECK(result.skipped == Keys{"a/secret"});
  CHECK(world.contents().contains("a/secret") == rewritten);
  REQUIRE(world.roll_back({"a/", true, deleted}).ok());
  CHECK_FALSE(world.contents().contains("a/secret"));
}

TEST_CASE("a purge in the format of version 0.2 leaves no marker", "[history]") {
  HistoryWorld world;
  REQUIRE(world.put("a/k").ok());
  REQUIRE(world.remove("a/k").ok());
  REQUIRE(
      world.apply(model::to_metadata(model::HistoryCommand{model::HistoryVerb::kPurgeKey, {"a/k"}})).ok());
  CHECK(world.usage().versions == 0);
}

TEST_CASE("a rollback changes a locked key only if it is forced", "[history]") {
  HistoryWorld world;
  REQUIRE(world.put("a/held", "old").ok());
  const Index to = world.put("a/plain", "old")->index;
  REQUIRE(world.put("a/plain", "new").ok());
  world.lock("a/held", "new");
  world.lock("a/new", "new");
  const HistoryWorld::Contents before = world.contents();
  const Keys locked{"a/held", "a/new"};

  const Status refusal = world.roll_back({"a/", true, to}).status();
  CHECK(refusal.code() == Code::kConflict);
  CHECK_THAT(refusal.message(), Catch::Contains("\"a/held\" is locked"));
  CHECK(world.result_of({.key = "a/", .prefix = true, .to = to, .dry_run = true}).locked == locked);
  CHECK(world.contents() == before);

  const KvRollbackResult partial = world.result_of({.key = "a/", .prefix = true, .to = to, .partial = true});
  CHECK(partial.set == Keys{"a/plain"});
  CHECK(partial.skipped == locked);
  CHECK(world.entry("a/held")->value() == "new");

  CHECK(world.result_of({.key = "a/", .prefix = true, .to = to, .force = true}).deleted == Keys{"a/new"});
  CHECK(world.entry("a/held")->value() == "old");
  CHECK(world.entry("a/held")->lock_index() == 1);
  CHECK_FALSE(world.entry("a/held")->session().empty());
}

TEST_CASE("a rollback's range shows any change, and its entry has the same result at older servers",
          "[history]") {
  using Writes = std::vector<model::KvOperation>;
  const model::KvOperation create{Verb::kSet, "a/new", "x"};
  const auto [writes, unchanged, wins] = GENERATE_COPY(table<Writes, bool, bool>({
      {Writes{{Verb::kSet, "b", "x"}}, true, true},
      {Writes{{Verb::kSet, "a/same", "x"}}, false, true},
      {Writes{{Verb::kDelete, "a/same", ""}}, false, true},
      {Writes{{Verb::kDeleteTree, "", ""}}, false, true},
      {Writes{create}, false, true},
      {Writes{create, {Verb::kDelete, "a/new", ""}}, false, true},
      {Writes{{Verb::kSet, "a/k", "x"}}, false, false},
  }));
  const bool older_server = GENERATE(false, true);
  StateMachine machine([](Index, const state::Touched&, const state::Aftermath&) {});
  Index index = 0;
  const auto log = [&](const model::Command& command) {
    return machine.apply(++index, model::encode(command))->won;
  };
  log(model::HistoryCommand{.policy = {"a/"}});
  log(model::KvOperation{Verb::kSet, "a/same", "1"});
  log(model::KvOperation{Verb::kSet, "a/k", "1"});
  log(model::KvOperation{Verb::kDelete, "a/k", ""});
  const state::Snapshot planned = machine.store().snapshot();
  const Result<state::RollbackPlan> plan = state::plan_rollback(planned, {"a/", true});
  REQUIRE(model::feature_of(plan->transactions.at(0)).level == 4);
  for (const model::KvOperation& write : writes) log(write);
  CHECK(state::is_unchanged(machine.store().snapshot(), plan->range) == unchanged);
  CHECK(log(older_server ? model::TxnCommand{plan->transactions.at(0).operations}
                         : plan->transactions.at(0)) == wins);
  CHECK(machine.store().snapshot().table<state::KvTable>().find("a/k")->value() == (wins ? "1" : "x"));
}

TEST_CASE("a rollback is planned off the loop and never overlooks a concurrent write", "[history]") {
  const int turns = GENERATE(range(0, 6));
  HistoryWorld world;
  const Index to = world.put("a/k", "1")->index;
  const Index seen = world.put("a/k", "2")->index;
  std::optional<Result<model::Outcome>> outcome;
  world.server->apply(model::RollbackCommand{{"a/", true, to, seen}}, {})
      .then([&](Result<model::Outcome> result) { outcome = std::move(result); });
  REQUIRE_FALSE(outcome.has_value());
  int left = turns;
  world.simulation.run_until([&] { return outcome.has_value() || left-- == 0; }, 1s);
  const Index written = world.put("a/other")->index;
  REQUIRE(world.simulation.run_until([&] { return outcome.has_value(); }, 1s));
  CHECK((outcome->ok() ? (*outcome)->index < written : outcome->status().code() == Code::kConflict));
}

TEST_CASE("a caller cannot pass a transaction off as a rollback", "[history]") {
  HistoryWorld world;
  const model::KvOperation stale{Verb::kCas, "b", "x", 0, 99};
  CHECK_FALSE(world.apply(model::TxnCommand{{stale}, model::RollbackRange{"c"}})->result);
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

/// 40 deleted values of 1 MiB, which take three transactions to restore.
struct LargeDeletion : HistoryWorld {
  explicit LargeDeletion(std::uint64_t max_bytes) : HistoryWorld({.prefix = "a/", .max_bytes = max_bytes}) {
    for (int number = 10; number < 50; ++number)
      request.to = put("a/" + std::to_string(number), value)->index;
    remove_tree("a/");
  }
  const std::string value = std::string(std::size_t{1} << 20, 'v');
  KvRollback request{.key = "a/", .prefix = true, .split = true};
};

TEST_CASE("a split rollback uses several transactions, and names the index after an interruption",
          "[history]") {
  LargeDeletion world(64 << 20);
  KvRollback other = world.request;
  other.split = false;
  CHECK_THAT(world.roll_back(other).status().message(), Catch::Contains("a split rollback"));
  other.split = other.dry_run = true;
  CHECK(world.result_of(other).transactions == 3);

  // This write comes between the plan and its transactions.
  std::optional<Result<model::Outcome>> outcome;
  world.server->apply(model::RollbackCommand{world.request}, {}).then([&](auto result) { outcome = result; });
  int turns = GENERATE(range(0, 4));
  world.simulation.run_until([&] { return outcome.has_value() || turns-- == 0; }, 1s);
  const Index written = world.put("a/49", "concurrent")->index;
  REQUIRE(world.simulation.run_until([&] { return outcome.has_value(); }, 1s));
  if (!outcome->ok()) {
    CHECK(outcome->status().code() == Code::kUnknownOutcome);
    CHECK_THAT(outcome->status().message(), Catch::EndsWith("index " + std::to_string(world.request.to)));
    CHECK(world.entry("a/49")->modify_index() == written);
  }
  REQUIRE(world.roll_back(world.request).ok());
  const auto entries = world.rows<model::KvEntries>(model::ListKeysWithValues{"a/"});
  CHECK(std::count_if(entries.begin(), entries.end(),
                      [&](const auto& one) { return one->value() == world.value; }) == 40);
}

TEST_CASE("a split rollback does not evict the history that it needs", "[history]") {
  LargeDeletion world(48 << 20);
  for (int number = 10; number < 50; ++number)
    REQUIRE(world.put("a/" + std::to_string(number), world.value + "x").ok());
  const std::string refusal = world.roll_back(world.request).status().message();
  REQUIRE_THAT(refusal, Catch::Contains("raise the MaxBytes"));
  REQUIRE(world.enable({.prefix = "a/", .max_bytes = std::stoull(refusal.substr(refusal.rfind(' ')))}).ok());
  CHECK(world.result_of(world.request).set.size() == 40);
}

TEST_CASE("a split rollback does not push a restored version beyond MaxVersions", "[history]") {
  LargeDeletion world(256 << 20);
  REQUIRE(world.enable({.prefix = "a/", .max_versions = 1, .max_bytes = 256 << 20}).ok());
  CHECK_THAT(world.roll_back(world.request).status().message(),
             Catch::EndsWith(R"(MaxVersions of "a/" to 2)"));
  REQUIRE(world.enable({.prefix = "a/", .max_versions = 2, .max_bytes = 256 << 20}).ok());
  CHECK(world.result_of(world.request).set.size() == 40);
  CHECK(world.result_of(world.request).set.empty());
}

TEST_CASE("a rollback to a time restores the state at the end of that second", "[history]") {
  HistoryWorld world;
  std::vector<std::pair<std::chrono::system_clock::time_point, HistoryWorld::Contents>> states;
  std::mt19937 random(GENERATE(1U, 2U, 3U));
  for (int step = 0; step < 8; ++step) {
    const std::string key = "a/" + std::to_string(random() % 4);
    REQUIRE((random() % 3 == 0 ? world.remove(key) : world.put(key, std::to_string(step))).ok());
    world.simulation.run_for(2s);
    states.emplace_back(world.machine.clock().wall(), world.contents());
    world.simulation.run_for(2s);
  }
  const auto& [time, contents] = states.at(random() % states.size());
  world.result_of({.key = "a/", .prefix = true, .to_time = time});
  CHECK(world.contents() == contents);
}

TEST_CASE("a rollback to a time that the history does not cover is refused", "[history]") {
  HistoryWorld world({"other/"});
  const auto now = [&] {
    world.simulation.run_for(2s);
    const auto time = world.machine.clock().wall();
    world.simulation.run_for(2s);
    return time;
  };
  const auto refusal = [&](const char* key, auto time) {
    return world.roll_back({.key = key, .prefix = key == std::string("a/"), .to_time = time})
        .status()
        .message();
  };
  const auto before_policy = now();
  REQUIRE(world.put("a/k", "1").ok());
  REQUIRE(world.enable({"a/"}).ok());
  const auto before_change = now();
  REQUIRE(world.put("a/k", "2").ok());
  CHECK_THAT(refusal("a/", before_policy), Catch::Contains("after the requested time"));
  CHECK_THAT(refusal("a/k", before_policy), Catch::Contains("after the requested time"));
  CHECK_THAT(refusal("a/", now() + 1h), Catch::Contains("in the future"));
  CHECK_THAT(world.roll_back({.key = "a/k", .to = 3, .to_time = now()}).status().message(),
             Catch::Contains("not both"));
  CHECK(world.result_of({.key = "a/k", .dry_run = true, .to_time = before_change}).set == Keys{"a/k"});
  // The purge leaves a value whose time is unknown.
  REQUIRE(world.purge("a/k").ok());
  CHECK_THAT(refusal("a/", before_change), Catch::Contains("starts at index"));
}

/// After a partial rollback, each key is as it was `then`, or is unchanged and reported.
void check_partial(HistoryWorld& world, Index to, const HistoryWorld::Contents& then) {
  const HistoryWorld::Contents before = world.contents();
  const KvRollbackResult result = world.result_of({.key = "a/", .prefix = true, .to = to, .partial = true});
  HistoryWorld::Contents expected = then;
  const HistoryWorld::Contents after = world.contents();
  if (result.oldest_index != 0) {
    std::erase_if(expected,
                  [&](const auto& row) { return !before.contains(row.first) && !after.contains(row.first); });
  }
  for (const std::string& key : result.skipped) {
    expected.erase(key);
    if (before.contains(key)) expected[key] = before.at(key);
  }
  REQUIRE(after == expected);
  REQUIRE((result.oldest_index != 0 || !result.skipped.empty()));
}

TEST_CASE("a rollback restores an earlier state exactly, changes nothing, or names what it skips",
          "[history]") {
  const int limit = GENERATE(range(0, 4));
  const bool purges = GENERATE(false, true);
  const unsigned seed = GENERATE(range(0U, 5U));
  CAPTURE(limit, purges, seed);
  HistoryWorld world(
      {"a/", limit == 1 ? 2U : 1000U, limit == 2 ? 5s : 3600s, limit == 3 ? 1500U : 1U << 20U});
  std::mt19937 random(seed);
  const auto any_key = [&] { return std::array{"a/", "a/1", "a/1/x", "a/2", "a/3"}.at(random() % 5); };
  REQUIRE(world.put("a/1").ok());
  std::vector<std::pair<Index, HistoryWorld::Contents>> past;
  int restored = 0, refused = 0;
  for (int step = 0; step < 300; ++step) {
    const Verb verb =
        std::array{Verb::kSet, Verb::kSet, Verb::kSet, Verb::kDelete, Verb::kDeleteTree}.at(random() % 5);
    const Index index =
        world.apply(model::KvOperation{verb, any_key(), std::to_string(random() % 3), random() % 2})->index;
    past.emplace_back(index, world.contents());
    world.simulation.run_for(1s);
    if (purges && random() % 8 == 0) {
      const char* key = any_key();
      (void)world.purge(key, random() % 2 == 0);  // the key may have no history
    }
    if (random() % 3 != 0) continue;
    const auto& [to, then] = past[past.size() - 1 - random() % std::min<std::size_t>(past.size(), 12)];
    const bool done = world.roll_back({"a/", true, to}).ok();
    ++(done ? restored : refused);
    REQUIRE(world.contents() == (done ? then : past.back().second));
    if (!done) check_partial(world, to, then);
  }
  CHECK(restored > 10);
  CHECK((refused == 0) == (limit == 0 && !purges));
}

}  // namespace
}  // namespace discovery::server
