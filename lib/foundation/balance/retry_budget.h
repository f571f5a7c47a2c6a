#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include <discovery/types.h>

namespace discovery::balance {

/// Limits a client's retries to `ratio` of its calls, or to `per_second` if that is more. Unused retries
/// last up to kKeptSeconds. Reads no clock. Threads: a value.
class RetryBudget {
 public:
  static constexpr std::size_t kKeptSeconds = 10;

  RetryBudget(double ratio, double per_second)
      : ratio_(clamped(ratio)), per_second_(clamped(per_second)), reserve_(per_second_) {}

  /// Records a call.
  void earn(Duration now) noexcept {
    advance(now);
    fraction_ += ratio_;
    if (fraction_ < kOne) return;
    const auto whole = static_cast<std::uint64_t>(fraction_ + (1 - kOne));
    fraction_ -= static_cast<double>(whole);
    earned_.back() += whole;
  }

  /// Takes one retry from the budget, if there is one. It is charged to both limits, so they do not add up.
  bool spend(Duration now) noexcept {
    advance(now);
    const auto oldest = std::ranges::find_if(earned_, [](std::uint64_t count) { return count > 0; });
    if (oldest != earned_.end()) {
      --*oldest;
    } else if (reserve_ >= kOne) {
      fraction_ = std::max(fraction_ - 1, -max_reserve());
    } else {
      return false;
    }
    reserve_ = std::max(reserve_ - 1, 0.0);
    return true;
  }

 private:
  static constexpr double kOne = 1 - 1e-9;  // five fifths may be a little less than one
  static constexpr double kMaxRate = 1e9;
  static double clamped(double rate) noexcept { return rate > 0 ? std::min(rate, kMaxRate) : 0; }  // also NaN
  double max_reserve() const noexcept { return std::max(per_second_ * kKeptSeconds, 1.0); }

  void advance(Duration now) noexcept {
    if (now <= at_) return;
    constexpr std::chrono::seconds kSecond(1);
    if (const auto seconds = std::min<std::int64_t>(now / kSecond - at_ / kSecond, kKeptSeconds); seconds > 0)
      std::fill(std::shift_left(earned_.begin(), earned_.end(), seconds), earned_.end(), 0);
    if (at_ > Duration::zero())
      reserve_ =
          std::min(reserve_ + per_second_ * std::chrono::duration<double>(now - at_).count(), max_reserve());
    at_ = now;
  }

  double ratio_;
  double per_second_;
  double reserve_;       // the retries that time has added
  double fraction_ = 0;  // of the next earned retry; negative while calls repay the reserve
  std::array<std::uint64_t, kKeptSeconds> earned_{};  // by second, the oldest first
  Duration at_{};
};

}  // namespace discovery::balance
