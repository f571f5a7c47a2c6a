#pragma once

#include <atomic>
#include <cstdint>

#include <discovery/types.h>

namespace discovery::server {

/// What a server's main loop publishes so that other loops can answer reads. Threads: safe.
struct alignas(64) PublishedState {
  /// Until this monotonic time, no server shows a later state than this one. Zero on a follower, and while
  /// committed entries await the state machine.
  std::atomic<Duration> lease_until{Duration::zero()};
  /// A commit is visible before it has invalidated cached answers and tokens. This is the latest version of
  /// the store for which that is complete.
  std::atomic<std::uint64_t> settled_version = 0;
  std::atomic<std::uint64_t> epoch = 1;
  /// Whether this is a follower that has caught up and knows its leader; and when it last heard from it.
  std::atomic<bool> follows = false;
  std::atomic<Duration> contact_at{Duration::zero()};
};

}  // namespace discovery::server
