#include "lib/foundation/base/rate_limiter.h"

#include <algorithm>
#include <chrono>
#include <cmath>

namespace discovery::base {

std::optional<Duration> RateLimiter::reserve(Duration now, Duration max_wait) {
  const std::lock_guard lock(mutex_);
  if (rate_ < 0) return Duration::zero();
  refill(now);
  if (tokens_ < 1 && (rate_ == 0 || burst_ < 1)) return std::nullopt;
  // Rounded, so that floating-point error does not refuse a token that is due exactly now.
  const double wait_ns = tokens_ >= 1 ? 0 : std::round((1 - tokens_) / rate_ * 1e9);
  if (wait_ns > static_cast<double>(max_wait.count())) return std::nullopt;
  tokens_ -= 1;
  return Duration(static_cast<Duration::rep>(wait_ns));
}

void RateLimiter::reset(double rate, double burst) {
  const std::lock_guard lock(mutex_);
  rate_ = rate;
  tokens_ = burst_ = burst;
}

void RateLimiter::set_rate(Duration now, double rate) {
  const std::lock_guard lock(mutex_);
  refill(now);
  // The last reservation keeps its time.
  if (tokens_ < 0 && rate_ > 0 && rate > 0) tokens_ *= rate / rate_;
  rate_ = rate;
}

void RateLimiter::refill(Duration now) {
  // Threads read the clock before they take the lock, so their times may arrive out of order.
  if (now <= refilled_at_) return;
  const std::chrono::duration<double> elapsed = now - refilled_at_;
  tokens_ = std::min(burst_, tokens_ + std::max(rate_, 0.0) * elapsed.count());
  refilled_at_ = now;
}

}  // namespace discovery::base
