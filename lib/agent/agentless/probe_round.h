#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "lib/agent/agentless/plan.h"
#include "lib/agent/agentless/roster.h"

namespace discovery::agentless {

/// Tracks whether interruptions may be keeping a check from failing. A restart, a pause or a partition loses
/// the server's probes in flight, so it starts a round. The round ends when every server has probed its share
/// and the failures found by then are decided. One interruption only delays a failure; repeated ones can
/// prevent it. Pure.
class ProbeRound {
 public:
  /// Continues the previous leader's round.
  void inherit(const LostProbes& lost) { lost_ = lost; }
  void note_interruptions(std::uint64_t count) {
    if (count == 0) return;
    lost_.interruptions = std::min(lost_.interruptions + count, kRepeated);
    suspects_.reset();
  }
  /// A server's absence, which ended at that time, has invalidated a probe. Absences that end together have
  /// one cause, such as a pause of the leader, and count once per round.
  void note_lost_probe(Duration absent_until) {
    suspects_.reset();
    if (absence_ && std::chrono::abs(absent_until - *absence_) < Roster::kGone) return;
    absence_ = absent_until;
    note_interruptions(1);
  }
  /// The check has passed or failed since it was suspected.
  void note_decided(const std::string& key) {
    if (suspects_) suspects_->erase(key);
  }
  /// Called while all servers have probed their shares. `pending` includes every key that `is_suspect`.
  template <class Predicate>
  void advance(const std::set<std::string>& pending, const Predicate& is_suspect) {
    if (lost_.interruptions == 0 && lost_.has_counts) return;
    if (!suspects_) suspects_ = pending;
    suspects_->erase(suspects_->begin(), std::ranges::find_if(*suspects_, is_suspect));
    if (!suspects_->empty()) return;
    lost_ = {.interruptions = 0, .has_counts = true};
    absence_.reset();
    suspects_.reset();
  }

  const LostProbes& lost() const noexcept { return lost_; }
  /// Whether the statuses count as frozen until the round ends.
  bool is_overdue() const noexcept { return lost_.interruptions >= kRepeated || !lost_.has_counts; }
  /// The key of a check that the round waits for, or null.
  const std::string* suspect() const noexcept {
    return suspects_ && !suspects_->empty() ? &*suspects_->begin() : nullptr;
  }

 private:
  static constexpr std::uint64_t kRepeated = 2;

  LostProbes lost_;
  std::optional<Duration> absence_;                ///< the end of the last one that was counted in this round
  std::optional<std::set<std::string>> suspects_;  ///< empty until all servers have probed their shares
};

}  // namespace discovery::agentless
