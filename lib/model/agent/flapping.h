#pragma once

/// \file
/// A check is flapping while its status has changed kFlapChanges times within the last kFlapWindow.

#include <chrono>
#include <cstddef>
#include <optional>
#include <vector>

namespace discovery::model {

inline constexpr std::size_t kFlapChanges = 5;
inline constexpr std::chrono::minutes kFlapWindow{10};

/// When a check stops flapping unless it changes again, which may be in the past. `changes` are oldest first,
/// each with a time `at` and a status `from` that is empty for the registration. Pure.
template <class Change>
std::optional<decltype(Change::at)> flapping_until(const std::vector<Change>& changes) {
  std::size_t count = 0;
  for (auto change = changes.rbegin(); change != changes.rend(); ++change) {
    if (change->from == decltype(Change::from){} || ++count < kFlapChanges) continue;
    const auto until = change->at + kFlapWindow;
    return changes.back().at < until ? std::optional(until) : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace discovery::model
