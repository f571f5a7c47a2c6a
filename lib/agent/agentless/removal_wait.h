#pragma once

#include <algorithm>
#include <optional>

#include <discovery/types.h>

#include "lib/foundation/base/deadline.h"

namespace discovery::agentless {

/// Delays the removal of a critical instance while a passing heartbeat may have been lost. One per check.
/// Pure.
class RemovalWait {
 public:
  struct Times {
    Duration now;
    Duration outage_ended;  ///< the leader's last election, pause or loss of contact
    Duration degraded_at;   ///< the last time that a server was late or missing
  };

  /// Also for a registration.
  void note_heartbeat(Duration now) { heard_at_ = now; }
  /// The check has become critical again.
  void restart() { overdue_since_.reset(); }
  /// Whether only the next heartbeat is awaited.
  bool is_overdue() const { return overdue_since_.has_value(); }

  /// The earliest time of the removal, for a check that has been critical for `critical_limit`.
  Duration earliest(const Times& times, Duration critical_limit, Duration ttl) {
    const Duration due = base::deadline_after(times.outage_ended, critical_limit);
    if (due > times.now) return due;
    // A server that stays away prolongs the wait neither for a silent instance nor for one that keeps
    // failing.
    if (!overdue_since_) overdue_since_ = times.now;
    const Duration next_by = base::deadline_after(std::max(heard_at_, times.outage_ended), ttl);
    const Duration lost_at =
        std::max(times.outage_ended, std::min({times.degraded_at, *overdue_since_, next_by}));
    return heard_at_ < lost_at ? base::deadline_after(lost_at, ttl) : times.now;
  }

 private:
  Duration heard_at_{};  ///< 0 if not in this term
  std::optional<Duration> overdue_since_;
};

}  // namespace discovery::agentless
