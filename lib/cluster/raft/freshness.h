#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>

#include "lib/cluster/raft/messages.h"

namespace discovery::raft {

/// Tracks when a follower's applied state was last the cluster's current one. Pure.
class Freshness {
 public:
  /// At the time `at`, a state was current if it included the entry `index`.
  void observe(Time at, Index index) {
    while (!pending_.empty() && (pending_.back().index >= index || pending_.size() >= kMaxPending))
      pending_.pop_back();
    pending_.push_back({at, index});
  }
  void applied(Index index) {
    for (; !pending_.empty() && pending_.front().index <= index; pending_.pop_front())
      current_at_ = std::max(current_at_, pending_.front().at);
  }
  /// 0: never.
  Time current_at() const noexcept { return current_at_; }

 private:
  /// Dropping an observation can only make the state look older.
  static constexpr std::size_t kMaxPending = 256;
  struct Observation {
    Time at{};
    Index index = 0;
  };

  std::deque<Observation> pending_;  ///< by index
  Time current_at_{};
};

}  // namespace discovery::raft
