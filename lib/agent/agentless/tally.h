#pragma once

#include <optional>

#include "lib/agent/agentless/plan.h"
#include "lib/agent/health/thresholds.h"

namespace discovery::agentless {

/// Counts a check's results toward its thresholds, at most one per interval: elections and moves cause extra
/// probes, which must not shorten a threshold. Pure: it is told the time.
class Tally {
 public:
  Tally() = default;
  /// Without a `current` status, the first result decides.
  Tally(const model::CheckSpec& spec, std::optional<health::Health> current);

  /// As health::Thresholds::count(), for a probe that `began` at that time.
  std::optional<health::Health> count(health::Health seen, Duration began);
  /// Whether the latest results are still short of their threshold.
  bool is_pending() const noexcept;
  /// The same for failures only.
  bool is_failing() const noexcept { return counts_.consecutive_failures() > 0 && is_pending(); }

  void save(PendingCheck& check, Duration now) const;
  /// Continues what was saved at that time.
  void resume(const PendingCheck& check, Duration saved_at);

 private:
  health::Thresholds counts_;
  Duration interval_{}, next_count_{};
};

}  // namespace discovery::agentless
