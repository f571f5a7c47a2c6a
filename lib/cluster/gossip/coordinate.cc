#include "lib/cluster/gossip/coordinate.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <numeric>

namespace discovery::gossip {
namespace {

using model::Coordinate;

// All in seconds.
constexpr double kTuning = 0.25;   // of both how fast errors and places follow
constexpr double kMaxError = 1.5;  // also that of who knows nothing yet
constexpr double kMinHeight = 1e-5;
constexpr double kGravity = 150;  // at this distance the pull to the origin is a second
constexpr double kZero = 1e-6;
constexpr auto kLongest = std::chrono::seconds(10);
constexpr auto kFarthest = std::chrono::minutes(1);  // what claims to be farther away is made up

Coordinate unknown_place() {
  return {.vec = std::vector<double>(Vivaldi::kDimensions), .error = kMaxError, .height = kMinHeight};
}

double distance_of_places(const Coordinate& a, const Coordinate& b) {
  double squares = 0;
  for (std::size_t i = 0; i < a.vec.size(); ++i) squares += (a.vec[i] - b.vec[i]) * (a.vec[i] - b.vec[i]);
  return std::sqrt(squares);
}

double in_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

bool is_valid(const Coordinate& coordinate) {
  const auto finite = [](double number) { return std::isfinite(number); };
  return finite(coordinate.error) && finite(coordinate.adjustment) && finite(coordinate.height) &&
         std::all_of(coordinate.vec.begin(), coordinate.vec.end(), finite);
}

}  // namespace

Vivaldi::Vivaldi(std::uint64_t seed) : draw_(seed), own_(unknown_place()) {}

void Vivaldi::forget(std::string_view node) {
  if (const auto known = samples_.find(node); known != samples_.end()) samples_.erase(known);
}

/// The median of the last samples: one late answer is no distance.
double Vivaldi::filter(std::string_view node, double sample) {
  auto known = samples_.find(node);
  if (known == samples_.end()) {
    if (samples_.size() >= kMaxNodes) return sample;
    known = samples_.emplace(node, Samples()).first;
  }
  Samples& samples = known->second;
  samples.seconds[samples.next] = sample;
  samples.next = static_cast<std::uint8_t>((samples.next + 1) % kFilter);
  samples.count = static_cast<std::uint8_t>(std::min<std::size_t>(samples.count + 1U, kFilter));
  std::array<double, kFilter> sorted{};
  std::partial_sort_copy(samples.seconds.begin(), samples.seconds.begin() + samples.count, sorted.begin(),
                         sorted.end());
  return sorted[samples.count / 2];
}

/// Moves away from somebody by `force`, or towards, if that is negative; in any direction if both are in one
/// place.
void Vivaldi::push(double force, const Coordinate& from) {
  double distance = distance_of_places(own_, from);
  std::vector<double> direction(own_.vec.size());
  if (distance > kZero) {
    for (std::size_t i = 0; i < direction.size(); ++i) direction[i] = (own_.vec[i] - from.vec[i]) / distance;
    own_.height = std::max(kMinHeight, (own_.height + from.height) * force / distance + own_.height);
  } else {
    for (double& part : direction) part = draw_.below(1U << 30) / double{1U << 30} - 0.5;
    distance = std::sqrt(std::inner_product(direction.begin(), direction.end(), direction.begin(), 0.0));
    for (double& part : direction) part /= std::max(distance, kZero);
  }
  for (std::size_t i = 0; i < direction.size(); ++i) own_.vec[i] += direction[i] * force;
}

bool Vivaldi::update(std::string_view node, const Coordinate& theirs, Duration rtt) {
  if (theirs.vec.size() != own_.vec.size() || !is_valid(theirs)) return false;
  if (rtt < Duration::zero() || rtt > kLongest) return false;
  const Duration estimate = model::estimate_rtt(own_, theirs);
  if (estimate > kFarthest) return false;
  const double measured = filter(node, in_seconds(rtt));

  // Who is less sure moves more.
  const double expected = in_seconds(estimate);
  const double time = std::max(measured, kZero);
  const double weight = kTuning * own_.error / std::max(own_.error + theirs.error, kZero);
  own_.error = std::min(kMaxError, weight * std::abs(expected - time) / time + own_.error * (1 - weight));
  push(weight * (time - expected), theirs);

  // What no place in a space of distances could explain.
  adjustments_[next_adjustment_] =
      measured - (distance_of_places(own_, theirs) + own_.height + theirs.height);
  next_adjustment_ = (next_adjustment_ + 1) % kWindow;
  own_.adjustment = std::accumulate(adjustments_.begin(), adjustments_.end(), 0.0) / (2 * kWindow);

  // Keeps the whole pool from drifting away.
  const Coordinate origin = unknown_place();
  const double pull = in_seconds(model::estimate_rtt(origin, own_)) / kGravity;
  push(-pull * pull, origin);
  if (!is_valid(own_)) {
    own_ = unknown_place();
    ++resets_;
  }
  return true;
}

}  // namespace discovery::gossip
