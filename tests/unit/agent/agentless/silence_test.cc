#include "lib/agent/agentless/silence.h"

#include <chrono>
#include <map>
#include <random>

#include <catch2/catch.hpp>

#include "lib/agent/agentless/ttl_wait.h"
#include "lib/foundation/codec/msgpack.h"

namespace discovery::agentless {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a copy keeps the previous journal until it has all of the next", "[agentless]") {
  SilenceCopy copy;
  copy.apply({{7, 0}, {{1, 2s}}, true, 1s});
  SilenceJournal journal(100);
  for (std::uint64_t check = 1; check <= SilenceJournal::kPageSize + 1; ++check) journal.add(check, 3s);
  for (const Duration expected : {3s, 3s, 8s}) {
    copy.apply(journal.read(copy.position(), 5s));
    CHECK(copy.silence_of(1) == expected);
    journal.seal();
  }
  CHECK_FALSE(copy.is_behind());
}

TEST_CASE("a term counts once a server has kept all of its journal and some of its time", "[agentless]") {
  const bool has_file = GENERATE(false, true);
  SilenceCopy copy;
  copy.apply({{7, 0}, {{1, 2s}}, true, 1s});
  if (has_file) copy.note_saved(7);
  SilenceJournal journal(100);
  const auto counts_after = [&](Duration connected_for) {
    copy.apply(journal.read(copy.position(), connected_for));
    journal.note_kept(copy.kept_journal());
    return journal.outlasts_term();
  };
  CHECK_FALSE(counts_after(1s));  // the leader has not listed its checks yet
  for (std::uint64_t check = 1; check <= SilenceJournal::kPageSize + 1; ++check) journal.add(check, 3s);
  journal.seal();
  CHECK_FALSE(counts_after(1s));
  CHECK_FALSE(counts_after(1ms));
  CHECK(counts_after(1s) == !has_file);
  copy.note_saved(copy.counted_journal());
  CHECK(counts_after(1s));
  copy.clear();
  CHECK(copy.silence_of(1) == 0s);
}

TEST_CASE("a copy follows the journal through lost replies and restarts", "[agentless]") {
  std::mt19937_64 random(GENERATE(range(1U, 6U)));
  constexpr std::uint64_t kChecks = 5000;
  SilenceJournal journal(random());
  std::map<std::uint64_t, Duration> silent;
  for (std::uint64_t check = 1; check <= kChecks; ++check)
    journal.add(check, silent[check] = std::chrono::seconds(random() % 60));
  journal.seal();
  SilenceCopy copy;
  for (Duration time = 1s; !silent.empty() || copy.size() > 0; time += 1s) {
    REQUIRE(time < 1000s);
    for (auto beats = random() % 400; beats > 0 && !silent.empty(); --beats) {
      const auto next = silent.lower_bound(random() % silent.rbegin()->first);
      journal.end(silent.extract(next).key());
    }
    if (random() % 4 == 0) continue;
    copy.apply(journal.read(copy.position(), time));
    if (copy.is_behind()) continue;
    if (random() % 4 == 0) {
      SilencePage saved;
      REQUIRE(codec::from_msgpack(codec::to_msgpack(copy.snapshot()), saved).ok());
      copy = {};
      copy.apply(saved);
    }
    CHECK(copy.size() == silent.size());
    CHECK(std::ranges::all_of(
        silent, [&](const auto& each) { return copy.silence_of(each.first) == each.second + time; }));
  }
  CHECK(journal.read({}, 1s).entries.empty());
}

TEST_CASE("a TTL is prolonged for at most two TTLs of connected time", "[agentless]") {
  TtlWait wait(100s, 0s);
  CHECK(wait.deadline({100s, 12s, 0s, 100s}, 10s) == 108s);
  CHECK(wait.deadline({108s, 13s, 107s, 108s}, 10s) == 115s);
  CHECK(wait.deadline({115s, 20s, 107s, 115s}, 10s) == 115s);
  CHECK(wait.deadline({115s, 8s, 107s, 115s}, Duration::max()) > 100000h);
}

}  // namespace
}  // namespace discovery::agentless
