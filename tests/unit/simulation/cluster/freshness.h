#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <discovery/types.h>

#include "tests/unit/simulation/cluster/register_history.h"

namespace discovery::node {

/// Tracks since when each value of one register is known to be overwritten. A value is overwritten once a
/// write or linearizable read of another value has completed that began after the value was first seen.
class Freshness {
 public:
  /// Takes an operation that has succeeded at `now`.
  void record(const Operation& operation, Duration now);
  bool has_seen(const std::string& value) const {
    return current_.contains(value) || outdated_.contains(value);
  }
  /// Nothing if the value may still be current.
  std::optional<Duration> outdated_since(const std::string& value) const;

 private:
  std::map<std::string, std::int64_t> current_{{"", -1}};  ///< the logical time at which each was first seen
  std::map<std::string, Duration> outdated_;
};

}  // namespace discovery::node
