#pragma once

/// \file
/// Protection thresholds, which keep a mass failure of checks from emptying a service. The calls are members
/// of Registry.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include <discovery/types.h>

namespace discovery::inline v0 {

/// While fewer than `threshold` of a service's instances pass, lookups also return those that passed most
/// recently, up to that share. Instances in maintenance are neither counted nor returned.
struct ProtectionPolicy {
  std::string service{};
  double threshold = 0;                              ///< required: above 0, at most 1
  Duration max_duration = std::chrono::minutes(15);  ///< since an instance last passed; 1 s to 24 h
};

/// A policy and its current effect.
struct ProtectionStatus {
  ProtectionPolicy policy{};
  std::uint64_t instances = 0;  ///< not in maintenance
  std::uint64_t passing = 0;
  std::uint64_t protected_instances = 0;  ///< returned although they do not pass; 0: protection is not active
  std::optional<std::chrono::system_clock::time_point> until{};  ///< when the last of those is dropped
};

}  // namespace discovery::inline v0
