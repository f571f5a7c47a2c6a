#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "lib/foundation/metrics/registry.h"

namespace discovery::metrics {

/// A timer for hot paths, where the registry's lock would be contended. It measures every event up to
/// kExactPerSecond; beyond that one in kStride, which then stands for the skipped ones. Threads: one.
class SampledTimer {
 public:
  static constexpr std::uint32_t kExactPerSecond = 1000, kStride = 64;

  /// An event that is being measured.
  struct Measurement {
    SampledTimer* timer;
    Duration began;
    std::uint32_t weight;

    void finish() const {
      Registry& registry = *timer->registry_;
      registry.add(timer->series_, to_milliseconds(registry.clock().monotonic() - began), weight);
    }
  };

  /// `registry` outlives this; null: nothing is measured.
  SampledTimer(Registry* registry, std::string_view name)
      : registry_(registry),
        series_(registry == nullptr ? nullptr : registry->declare(Kind::kSample, name)) {}

  /// Counts an event. Returns nothing if it is not to be measured.
  std::optional<Measurement> start() {
    if (series_ == nullptr) return std::nullopt;
    if (++unreported_ < kStride && measured_ >= kExactPerSecond) return std::nullopt;
    const Duration now = registry_->clock().monotonic();
    if (now >= window_end_) {
      window_end_ = now + std::chrono::seconds(1);
      measured_ = 0;
    }
    ++measured_;
    return Measurement{this, now, std::exchange(unreported_, 0)};
  }

 private:
  Registry* const registry_;
  Series* const series_;
  Duration window_end_{};
  std::uint32_t measured_ = 0, unreported_ = 0;
};

}  // namespace discovery::metrics
