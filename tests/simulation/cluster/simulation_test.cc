// Two datacenters of whole agents in a world that goes wrong: five servers and sixteen client agents in one,
// a server and four in the other. Each seed has faults of its own. tools/simulate runs it for long.
//     CLUSTER_SEED=17 [CLUSTER_SEEDS=1000] build/release/tests/test_cluster_simulation 'Whatever*'
// CLUSTER_FAULTS=crash,restore selects kinds of faults (story_faults.cc), and CLUSTER_SKIP excludes some.
// CLUSTER_READS=consistent,default,stale,backup selects kinds of reads.
// CLUSTER_LOGS=1 prints the logs of all agents, each line after its time in milliseconds.
// CLUSTER_SHRINK=0 reports a failure without looking for fewer faults that cause it.

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <random>
#include <sstream>

#include <catch2/catch.hpp>

#include "tests/simulation/cluster/story.h"

namespace discovery::node {
namespace {

std::uint64_t setting(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

std::string joined(const Story::Names& names) {
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ",") + name;
  return text;
}

Story::Names names_in(const char* variable, const Story::Names& known, const Story::Names& otherwise) {
  const char* text = std::getenv(variable);
  if (text == nullptr) return otherwise;
  Story::Names names;
  std::istringstream list(text);
  for (std::string name; std::getline(list, name, ',');) {
    if (!known.contains(name)) FAIL(variable << ": " << name << " is not one of " << joined(known));
    names.insert(name);
  }
  return names;
}

/// By default, a seed has about half of the kinds of faults.
Story::Options options_of(std::uint64_t seed) {
  Story::Options options{.seed = seed};
  Story::Names all;
  std::mt19937_64 random(seed);
  for (const std::string& name : Story::fault_names()) {
    all.insert(name);
    if (random() % 2 == 0) options.faults.insert(name);
  }
  options.faults = names_in("CLUSTER_FAULTS", all, options.faults);
  for (const std::string& name : names_in("CLUSTER_SKIP", all, {})) options.faults.erase(name);
  options.reads = names_in("CLUSTER_READS", options.reads, options.reads);
  return options;
}

/// Leaves out kinds of faults as long as the story still ends badly.
Story::Names shrink(Story::Options options) {
  if (setting("CLUSTER_SHRINK", 1) == 0) return options.faults;
  for (const std::string& name : Story::fault_names())
    if (options.faults.erase(name) > 0 && Story(options).run().empty()) options.faults.insert(name);
  return options.faults;
}

TEST_CASE("Whatever goes wrong, a cluster keeps its promises and recovers", "[cluster][simulation]") {
#ifdef DISCOVERY_SANITIZED
  constexpr std::uint64_t kSeeds = 1;
#else
  constexpr std::uint64_t kSeeds = 20;
#endif
  const std::uint64_t first = setting("CLUSTER_SEED", 1);
  const std::uint64_t seeds = setting("CLUSTER_SEEDS", std::getenv("CLUSTER_SEED") != nullptr ? 1 : kSeeds);
  std::chrono::duration<double, std::ratio<3600>> hours{};
  std::size_t answered = 0, faults = 0, locks = 0;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    CAPTURE(seed);
    const Story::Options options = options_of(seed);
    Story story(options);
    if (const std::string failure = story.run(); !failure.empty())
      FAIL_CHECK(failure << "\nCLUSTER_SEED=" << seed << " CLUSTER_FAULTS=" << joined(shrink(options))
                         << " CLUSTER_READS=" << joined(options.reads)
                         << " build/release/tests/test_cluster_simulation 'Whatever*'");
    if (setting("CLUSTER_LOGS", 0) != 0) story.print_logs();
    if (seed % 50 == 2) {
      Story again(options);
      again.run();
      CHECK(again.world().trace() == story.world().trace());
    }
    hours += story.world().now();
    answered += story.answered();
    faults += story.faults();
    locks += story.locks();
  }
  std::cout << seeds << " seeds, " << hours.count() << " cluster-hours, " << faults << " faults, " << answered
            << " calls answered, " << locks << " holders of the lock\n";
  CHECK(locks >= seeds);
}

TEST_CASE("Histories that no register could have are found out", "[cluster][simulation]") {
  constexpr auto kWrite = Operation::Kind::kWrite;
  constexpr auto kRead = Operation::Kind::kRead;
  constexpr auto kStale = Operation::Kind::kStaleRead;
  const auto is_possible = [](const std::vector<Operation>& history) {
    return find_violation(history).empty();
  };
  CHECK(is_possible({{kWrite, "a", 1, 4}, {kWrite, "b", 2, 3}, {kRead, "a", 5, 6}}));
  CHECK_FALSE(is_possible({{kWrite, "a", 1, 2}, {kWrite, "b", 3, 4}, {kRead, "a", 5, 6}}));
  CHECK_FALSE(is_possible({{kWrite, "a", 1}, {kRead, "a", 2, 3}, {kRead, "", 4, 5}}));
  CHECK_FALSE(is_possible({{kRead, "a", 1, 2}, {kWrite, "a", 3, 4}}));
  CHECK(is_possible({{kWrite, "a", 1, 2}, {kWrite, "b", 3, 4}, {kStale, "a", 5, 6}}));
  CHECK_FALSE(is_possible({{kWrite, "a", 1}, {kStale, "a", 2, 3}, {kRead, "", 4, 5}}));
  CHECK_FALSE(is_possible({{kStale, "refused", 1, 2}}));
  CHECK_THAT(Story({.faults = {"isolate"}, .stale_counts_as_current = true}).run(),
             Catch::Contains("not linearizable: a stale read"));
}

}  // namespace
}  // namespace discovery::node
