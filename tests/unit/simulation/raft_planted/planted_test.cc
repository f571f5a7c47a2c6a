// Whether the simulation would notice. The production's core is compiled here once more, with its rules (the
// small functions of core.h that say whether something may be) replaced by wrong ones while a bug is planted.
// Others are planted in what drives the core.

#define Core PlantedCore  // the library has the right one

#include <iostream>
#include <string>

#include <catch2/catch.hpp>

#include "tests/unit/cluster/raft/simulator.h"

namespace discovery::raft {
namespace {

enum class Bug : std::uint8_t {
  kNone,
  kIgnoresTerms,       // an entry is taken for another one with the same index
  kVotesForTheLate,    // for candidates whose logs lack something
  kVotesTwice,         // in one term
  kForgetsLeader,      // votes against one whom it has just heard
  kCommitsOldTerms,    // by counting, as figure 8 of the paper forbids
  kConfirmsUnwritten,  // entries that are not on the disk yet
  kVotesUnwritten,     // before the disk knows
  kChangesTwice,       // members, before the first change is committed
  kChangesEarly,       // before the leader knows what is committed
};

Bug planted = Bug::kNone;

}  // namespace
}  // namespace discovery::raft

// A macro is not expanded within itself: the right function is called there.
#define has(...) \
  (planted == Bug::kIgnoresTerms ? Position(__VA_ARGS__).index <= log_.last().index : has(__VA_ARGS__))
#define is_complete(...) (planted == Bug::kVotesForTheLate || is_complete(__VA_ARGS__))
#define may_vote_for(...) (planted == Bug::kVotesTwice || may_vote_for(__VA_ARGS__))
#define has_promised(...) (planted != Bug::kForgetsLeader && has_promised(__VA_ARGS__))
#define counts(...) (planted == Bug::kCommitsOldTerms || counts(__VA_ARGS__))
#define is_safe(...) (planted == Bug::kConfirmsUnwritten || is_safe(__VA_ARGS__))
#define is_promise_safe() (planted == Bug::kVotesUnwritten || is_promise_safe())
#define is_settled() (planted == Bug::kChangesTwice || is_settled())
#define ready() (planted == Bug::kChangesEarly || ready())

#include "lib/cluster/raft/core.cc"           // NOLINT(bugprone-suspicious-include)
#include "lib/cluster/raft/core_identity.cc"  // NOLINT(bugprone-suspicious-include)
#include "lib/cluster/raft/core_leader.cc"    // NOLINT(bugprone-suspicious-include)
#include "lib/cluster/raft/core_staging.cc"   // NOLINT(bugprone-suspicious-include)

#undef has
#undef is_complete
#undef may_vote_for
#undef has_promised
#undef counts
#undef is_safe
#undef is_promise_safe
#undef is_settled
#undef ready

namespace discovery::raft {
namespace {

struct Plant {
  const char* name;
  Bug bug = Bug::kNone;
  Lies lies{};
};

const Plant kPlants[] = {
    {"ignores terms", Bug::kIgnoresTerms},
    {"votes for the late", Bug::kVotesForTheLate},
    {"votes twice", Bug::kVotesTwice},
    {"forgets its leader", Bug::kForgetsLeader},
    {"commits old terms", Bug::kCommitsOldTerms},
    {"confirms what is not written", Bug::kConfirmsUnwritten},
    {"votes before that is written", Bug::kVotesUnwritten},
    {"changes members twice", Bug::kChangesTwice},
    {"changes members early", Bug::kChangesEarly},
    {"forgets terms and votes", Bug::kNone, {.forget_promises = true}},
    {"syncs nothing", Bug::kNone, {.sync_nothing = true}},
    {"keeps what was taken back", Bug::kNone, {.forget_cuts = true}},
    {"keeps the log beside a snapshot", Bug::kNone, {.keep_old_log = true}},
    {"forgets to restore", Bug::kNone, {.forget_restore = true}},
    {"reads at once", Bug::kNone, {.read_at_once = true}},
    {"trusts its lease for long", Bug::kNone, {.lease_for_long = true}},
    {"snapshots more than there is", Bug::kNone, {.snapshot_ahead = true}},
    {"installs a restore before it is committed", Bug::kNone, {.trust_restores = true}},
    {"takes a lease as long as its own timeout", Bug::kNone, {.lease_of_own = true}},
    {"forgets a staged snapshot", Bug::kNone, {.forget_staged = true}},
};

TEST_CASE("The simulation finds every bug that was planted", "[raft][simulation]") {
  constexpr std::uint64_t kBudget = 1000;
  for (const Plant& plant : kPlants) {
    planted = plant.bug;
    std::string found;
    std::uint64_t seed = 0;
    while (found.empty() && seed < kBudget)
      found = Simulator(++seed, plant.lies).run(std::chrono::minutes(2));
    std::cout << plant.name << ": seed " << seed << ": " << found << "\n";
    INFO(plant.name);
    CHECK(found != "");
  }
  planted = Bug::kNone;
  CHECK(Simulator(1).run(std::chrono::minutes(2)) == "");
}

}  // namespace
}  // namespace discovery::raft
