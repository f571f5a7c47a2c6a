#pragma once

#include <atomic>
#include <cstdint>

#include <discovery/env.h>
#include <discovery/types.h>

namespace discovery::server {

/// What a server's main loop publishes about its state, for every reader on every loop. Threads: safe.
struct alignas(64) PublishedState {
  /// The one decision whether the local state may answer a read at once. Otherwise the read needs a barrier,
  /// or goes to the leader.
  bool may_answer(Consistency consistency, Clock& clock) const {
    return consistency == Consistency::kStale ? caught_up.load()
                                              : consistency == Consistency::kDefault && has_lease(clock);
  }
  bool has_lease(Clock& clock) const {
    const Duration until = lease_until;
    return until == Duration::max() || clock.monotonic() < until;
  }

  /// Whether the server has heard from a leader since its start and replayed its log. Until then its state
  /// may be empty, or older than what it served before.
  std::atomic<bool> caught_up = false;
  /// Until this monotonic time, no server shows a later state than this one. Zero on a follower, and while
  /// committed entries await the state machine.
  std::atomic<Duration> lease_until{Duration::zero()};
  /// A commit is visible before it has invalidated cached answers and tokens. This is the latest version of
  /// the store for which that is complete.
  std::atomic<std::uint64_t> settled_version = 0;
  std::atomic<std::uint64_t> epoch = 1;
  /// Whether this is a follower that has caught up and keeps up with its leader; and when its state was last
  /// known to be current.
  std::atomic<bool> follows = false;
  std::atomic<Duration> contact_at{Duration::zero()};
};

}  // namespace discovery::server
