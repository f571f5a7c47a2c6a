#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include <discovery/types.h>

#include "lib/foundation/base/draw.h"
#include "lib/foundation/base/text.h"
#include "lib/model/catalog/records.h"

namespace discovery::gossip {

/// Where a member is in the network: coordinates whose distances are round trip times, learned from the
/// answers to its probes. Vivaldi (https://pdos.csail.mit.edu/papers/vivaldi:sigcomm/paper.pdf) with heights,
/// adjustments, a filter for odd samples and a pull towards the origin, as Serf computes them
/// (https://github.com/hashicorp/serf/tree/master/coordinate). Pure. Threads: not shared.
class Vivaldi {
 public:
  explicit Vivaldi(std::uint64_t seed);

  const model::Coordinate& coordinate() const noexcept { return own_; }
  /// Learns from the time that a message took to somebody and back. False if it is of no use: another number
  /// of dimensions, no numbers, a place that is minutes away, or a time below zero or above ten seconds.
  bool update(std::string_view node, const model::Coordinate& theirs, Duration rtt);
  /// How often it had to begin anew because its place made no sense any more.
  std::size_t resets() const noexcept { return resets_; }
  /// Forgets what was measured to somebody.
  void forget(std::string_view node);

  static constexpr std::size_t kDimensions = 8;
  /// To so many members times are remembered.
  static constexpr std::size_t kMaxNodes = 100'000;

 private:
  static constexpr std::size_t kFilter = 3, kWindow = 20;
  struct Samples {
    std::array<double, kFilter> seconds{};
    std::uint8_t count = 0, next = 0;
  };

  double filter(std::string_view node, double seconds);
  void push(double force, const model::Coordinate& from);

  base::Draw draw_;
  model::Coordinate own_;
  std::array<double, kWindow> adjustments_{};
  std::size_t next_adjustment_ = 0;
  std::size_t resets_ = 0;
  std::map<base::Text, Samples, std::less<>> samples_;
};

}  // namespace discovery::gossip
