#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include <discovery/types.h>

#include "lib/foundation/base/deadline.h"

namespace discovery::agentless {

/// The leader's wait for a check's next heartbeat, within one term. It is prolonged while one may have been
/// lost, but never beyond two TTLs of connected time; see Contact::connected_for(). Pure.
class TtlWait {
 public:
  struct Times {
    Duration now;
    Duration connected_for;
    Duration outage_ended;  ///< the leader's last loss of contact
    Duration degraded_at;   ///< the last time that a server was late or missing
  };

  TtlWait() = default;
  /// `silent_since` is in connected time.
  TtlWait(Duration now, Duration silent_since) : began_(now), silent_since_(silent_since) {}

  /// When to ask again. The TTL has expired unless that is after `times.now`.
  Duration deadline(const Times& times, Duration ttl) {
    const Duration left =
        base::deadline_after(base::deadline_after(silent_since_, ttl), ttl) - times.connected_for;
    if (left <= Duration::zero()) return times.now;
    const Duration due = base::deadline_after(std::max(began_, times.outage_ended), ttl);
    // A failing server may have taken the heartbeat with it.
    if (due <= times.now && !grace_until_ && times.now - times.degraded_at < ttl)
      grace_until_ = base::deadline_after(times.now, ttl / 2);
    return std::min(std::max(due, grace_until_.value_or(due)),
                    base::deadline_after(times.now, std::max(left, kMinRecheck)));
  }

 private:
  /// Connected time may stand still.
  static constexpr Duration kMinRecheck = std::chrono::milliseconds(100);

  Duration began_{}, silent_since_{};
  std::optional<Duration> grace_until_;
};

}  // namespace discovery::agentless
