#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include <discovery/types.h>

namespace discovery::remote {

/// How many of the program's calls the agent can take at a time, judging by its responses. Pure.
class CallWindow {
 public:
  /// What the responses to all calls in flight should take together.
  static constexpr std::size_t kResponseBytes = std::size_t{8} << 20;
  /// How long a refusal keeps the window small.
  static constexpr Duration kRefusalPeriod = std::chrono::minutes(1);

  bool is_refused(Duration now) const { return now < refused_until_; }

  std::size_t size(Duration now) const {
    const std::size_t by_bytes = kResponseBytes / (recent_bytes_ / kSamples + 1);
    return is_refused(now) ? std::min(by_bytes, after_refusal_) : by_bytes;
  }

  void note_response(std::size_t bytes) {
    constexpr std::size_t kLargestSample = std::size_t{1} << 20;  // so that one response changes little
    recent_bytes_ = recent_bytes_ - recent_bytes_ / kSamples + std::min(bytes, kLargestSample);
  }

  /// The agent had no room for a request while `in_flight` calls were in flight.
  void note_refusal(std::size_t in_flight, Duration now) {
    after_refusal_ = std::min(size(now), in_flight / 2);
    refused_until_ = now + kRefusalPeriod;
  }

 private:
  static constexpr std::size_t kSamples = 32;

  std::size_t recent_bytes_ = 0;  // kSamples times the moving average
  std::size_t after_refusal_ = SIZE_MAX;
  Duration refused_until_{};
};

}  // namespace discovery::remote
