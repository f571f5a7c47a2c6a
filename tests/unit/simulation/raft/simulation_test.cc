// Raft in a world that goes wrong in all ways, from many seeds. To look at one of them, or at others:
//     RAFT_SEED=17 build/release/tests/test_raft_simulation
//     RAFT_SEED=1000 RAFT_MINUTES=10 build/release/tests/test_raft_simulation     (so long, with a summary)
// A run that fails is made as small as it can be, and says how to repeat it: RAFT_WITHOUT has the faults that
// it does not need, RAFT_SECONDS how long there are any.

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/raft/simulator.h"

namespace discovery::raft {
namespace {

std::uint64_t number_from(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

/// Everything that a run follows from.
struct Plan {
  std::uint64_t seed = 1;
  Simulator::FaultSet without = 0;
  std::chrono::seconds safety = std::chrono::minutes(2);

  std::string run(Lies lies = {}) const { return Simulator(seed, lies, without).run(safety); }

  std::string command() const {
    std::string names;
    for (std::size_t i = 0; i < Simulator::kFaults.size(); ++i)
      if ((without >> i & 1) != 0) names += (names.empty() ? "" : ",") + std::string(Simulator::kFaults[i]);
    return "RAFT_SEED=" + std::to_string(seed) + " RAFT_SECONDS=" + std::to_string(safety.count()) +
           (names.empty() ? "" : " RAFT_WITHOUT=" + names) + " build/release/tests/test_raft_simulation";
  }
};

/// The plan that the environment asks for, from a seed.
Plan plan_of(std::uint64_t seed) {
  Plan plan{seed, 0, std::chrono::seconds(number_from("RAFT_SECONDS", 120))};
  const char* text = std::getenv("RAFT_WITHOUT");
  const std::string names = "," + std::string(text != nullptr ? text : "") + ",";
  for (std::size_t i = 0; i < Simulator::kFaults.size(); ++i)
    if (names.find("," + std::string(Simulator::kFaults[i]) + ",") != std::string::npos)
      plan.without |= 1U << i;
  return plan;
}

/// Leaves out faults, and time, as long as the run still fails: what is left is easier to understand.
Plan shrink(Plan plan, Lies lies = {}) {
  for (std::size_t i = 0; i < Simulator::kFaults.size(); ++i) {
    Plan less = plan;
    less.without |= 1U << i;
    if (!less.run(lies).empty()) plan = less;
  }
  for (auto step = plan.safety / 2; step.count() > 0; step /= 2) {
    Plan less = plan;
    less.safety -= step;
    if (!less.run(lies).empty()) plan = less;
  }
  return plan;
}

TEST_CASE("Whatever goes wrong, nothing that was accepted is lost, and the cluster recovers",
          "[raft][simulation]") {
  const std::uint64_t first = number_from("RAFT_SEED", 1);
  const auto minutes = std::chrono::minutes(number_from("RAFT_MINUTES", 0));
  const std::uint64_t seeds = std::getenv("RAFT_SEED") != nullptr ? 1 : 400;
  const auto begun = std::chrono::steady_clock::now();
  const auto runs_on = [&](std::uint64_t seed) {
    return seed < first + seeds || std::chrono::steady_clock::now() - begun < minutes;
  };
  Duration virtual_time{};
  std::uint64_t seed = first, events = 0, entries = 0, elections = 0, faults = 0, reads = 0, restores = 0;
  for (; runs_on(seed); ++seed) {
    const Plan plan = plan_of(seed);
    Simulator simulator(seed, {}, plan.without);
    const std::string failure = simulator.run(plan.safety);
    if (!failure.empty()) {
      const Plan smallest = shrink(plan);
      FAIL(failure << "\n"
                   << plan.command() << "\nand at its smallest: " << smallest.run() << "\n"
                   << smallest.command() << "\n"
                   << simulator.report());
    }
    if (seed % 50 == 0) {
      Simulator again(seed, {}, plan.without);
      REQUIRE(again.run(plan.safety) == "");
      REQUIRE(again.trace() == simulator.trace());
    }
    virtual_time += simulator.time();
    events += simulator.events();
    entries += simulator.accepted();
    elections += simulator.elections();
    faults += simulator.faults();
    reads += simulator.reads();
    restores += simulator.restores();
  }
  if (seeds > 1 && std::getenv("RAFT_WITHOUT") == nullptr) CHECK(restores > 0);
  if (minutes.count() == 0) return;
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
  const std::chrono::duration<double, std::ratio<3600>> hours = virtual_time;
  std::cout << seed - first << " seeds, " << hours.count() << " cluster-hours ("
            << hours.count() / took.count() * 60 << " a minute), " << events << " events, " << entries
            << " entries, " << reads << " reads, " << elections << " elections, " << restores << " restores, "
            << faults << " faults\n";
}

TEST_CASE("A run that fails becomes smaller, and still fails", "[raft][simulation]") {
  const Lies lies{.sync_nothing = true};
  Plan plan;
  while (plan.run(lies).empty()) ++plan.seed;
  const Plan smallest = shrink(plan, lies);
  CHECK_FALSE(smallest.run(lies).empty());
  CHECK(smallest.safety < plan.safety);
  CHECK((smallest.without & 1U) != 0);  // a crash needs no lost packets
  CHECK(smallest.command().find("RAFT_WITHOUT=loss,") != std::string::npos);
}

}  // namespace
}  // namespace discovery::raft
