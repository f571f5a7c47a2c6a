#pragma once

#include <chrono>
#include <cstdint>

#include <discovery/types.h>

namespace discovery::agentless {

/// Judges from the followers' reports whether heartbeats can reach the leader. Raft does not notice if they
/// cannot, because the leader opens Raft's connections. Pure: it is told the time.
///
/// Silence adds to a deficit, and contact reduces it at half that rate, so many short gaps count as a long
/// one. Followers retry heartbeats during a small deficit. A large or lasting one is an outage.
class Contact {
 public:
  static constexpr Duration kOutage = std::chrono::seconds(3);

  explicit Contact(Duration now) : advanced_at_(now), heard_at_(now), balanced_at_(now) {}

  /// `expects_reports`: see is_sole_checker().
  void advance(Duration now, bool expects_reports);
  /// A follower has reported, at the time of the last advance().
  void note_report() noexcept {
    heard_at_ = advanced_at_;
    was_reached_ = true;
  }

  Duration advanced_at() const noexcept { return advanced_at_; }
  /// Heartbeats may be on their way, so no deadline may end now.
  bool is_interrupted() const noexcept { return deficit_ > Duration::zero(); }
  /// Deadlines count from this time at the earliest.
  Duration restored_at() const noexcept { return restored_at_; }
  /// The total time in which heartbeats could arrive, without outages and pauses.
  Duration connected_for() const noexcept { return connected_for_; }
  /// Since that time last grew. No TTL ends meanwhile, even if some reports arrive.
  Duration unreachable_for() const noexcept { return advanced_at_ - connected_at_; }
  /// Outages recur, and so delay failures.
  bool is_unreliable() const noexcept;

 private:
  Duration advanced_at_, heard_at_, deficit_{}, restored_at_{};
  Duration balanced_at_;  ///< the last time without a deficit
  std::int64_t outages_ = 0;
  Duration connected_at_ = advanced_at_, connected_for_{};
  bool was_reached_ = false;
};

}  // namespace discovery::agentless
