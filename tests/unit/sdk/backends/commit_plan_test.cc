#include "lib/sdk/backends/etcd/commit_plan.h"

#include <map>
#include <random>

#include <catch2/catch.hpp>

namespace discovery::backends::etcd {
namespace {

TEST_CASE("a plan for etcd has the effect of its operations in order, and writes no key twice") {
  using model::Verb;
  std::mt19937 random(1);
  const auto any_key = [&] {
    std::string key;
    for (auto length = 1 + random() % 3; length > 0; --length)
      key += std::string_view("a\0\xff", 3)[random() % 3];
    return key;
  };
  for (int round = 0; round < 2000; ++round) {
    CAPTURE(round);
    const std::string prefix = round % 2 == 0 ? "" : "p/";
    std::map<std::string, std::string> expected{{"q", "outside"}};
    for (int i = 0; i < 10; ++i) expected[prefix + any_key()] = "old";
    std::map<std::string, std::string> actual = expected;

    std::vector<model::KvOperation> operations(1 + random() % 6);
    for (model::KvOperation& operation : operations) {
      operation.verb = std::array{Verb::kSet, Verb::kSet, Verb::kDelete, Verb::kDeleteTree}[random() % 4];
      operation.key = operation.verb == Verb::kDeleteTree ? any_key().substr(1) : any_key();
      operation.value = std::to_string(random());
      const std::string key = prefix + operation.key;
      if (operation.verb == Verb::kSet) expected[key] = operation.value.view();
      if (operation.verb == Verb::kDelete) expected.erase(key);
      if (operation.verb == Verb::kDeleteTree)
        std::erase_if(expected, [&](const auto& pair) { return pair.first.starts_with(key); });
    }

    const Result<CommitPlan> plan = plan_commit(prefix, operations);
    REQUIRE(plan.ok());
    for (const auto& [key, value] : plan->puts) actual[key] = value;
    for (const KeySpan& span : plan->deletions)
      std::erase_if(actual, [&](const auto& pair) { return span.contains(pair.first); });
    REQUIRE(actual == expected);
  }
}

}  // namespace
}  // namespace discovery::backends::etcd
