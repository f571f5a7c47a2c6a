#include "lib/agent/agentless/contact.h"

#include <algorithm>
#include <utility>

#include "lib/agent/agentless/roster.h"

namespace discovery::agentless {
namespace {

constexpr std::int64_t kToleratedOutages = 2;
constexpr Duration kLongestDeficit = std::chrono::seconds(10);
constexpr Duration kOutageMemory = std::chrono::hours(1);
constexpr Duration kUnreliablePeriod = std::chrono::minutes(1);

}  // namespace

void Contact::advance(Duration now, bool expects_reports) {
  const Duration from = std::exchange(advanced_at_, now);
  if (!expects_reports) note_report();
  const Duration silent_from = std::clamp(heard_at_ + Roster::kLate, from, now);
  deficit_ = std::max(deficit_ - (silent_from - from) / 2, Duration::zero()) + (now - silent_from);
  if (!is_interrupted()) balanced_at_ = now;
  if (was_reached_ && !is_interrupted() && now >= restored_at_) {
    connected_at_ = now;
    connected_for_ += std::min(now - from, Roster::kLate);
  }
  if (deficit_ < kOutage && now - balanced_at_ < kLongestDeficit) return;
  if (now - restored_at_ > kOutageMemory) outages_ = 0;
  ++outages_;
  deficit_ = {};
  balanced_at_ = now;
  restored_at_ = now + kOutage;  // by then it has ended, or counts again
}

bool Contact::is_unreliable() const noexcept {
  return outages_ > kToleratedOutages && advanced_at_ < restored_at_ + kUnreliablePeriod;
}

}  // namespace discovery::agentless
