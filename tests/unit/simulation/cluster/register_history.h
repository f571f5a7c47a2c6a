#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

namespace discovery::node {

/// A write or a read of one key, between two logical times. No value is written twice, and the key starts
/// with the empty value.
struct Operation {
  enum class Kind : std::uint8_t { kWrite, kRead, kStaleRead };
  /// The end of a write whose outcome is unknown.
  static constexpr std::int64_t kOpen = std::numeric_limits<std::int64_t>::max();

  Kind kind = Kind::kRead;
  std::string value{};
  std::int64_t began = 0, ended = kOpen;
  std::string what{};  ///< for reports, such as "a default read at s1"
};

/// Why no register could have this history; empty if one could. Writes and reads must be linearizable. A
/// stale read may return any value that was committed by its end.
std::string find_violation(const std::vector<Operation>& history);

}  // namespace discovery::node
