#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/types.h>

#include "lib/model/kv/key_version.h"

namespace discovery::model {

/// The leader's time in the log. Ages are differences of `time`, which follows a monotonic clock. The wall
/// clock only dates changes for display, through `jumps`. Pure.
struct ClockEntry {
  /// After `index`, the wall clock was `offset` ahead of the log time.
  struct Jump {
    Index index = 0;
    LogTime offset{};
  };
  static constexpr std::size_t kMaxJumps = 32;
  /// Bounds times and offsets, so that their sum fits a Duration.
  static constexpr LogTime kMaxTime{4'000'000'000};

  LogTime time{};
  std::vector<Jump> jumps{};  ///< ascending by index

  /// The offset in force for a change at `index`.
  LogTime offset_at(Index index = ~Index{0}) const;
  /// The wall-clock time of a change at `index` with the log time `logged`. An unknown time stays 0.
  LogTime wall_time(LogTime logged, Index index) const;
  /// Appends a jump. Beyond kMaxJumps, the smallest earlier one is forgotten.
  void add(Jump jump);

  /// "TIME INDEX:OFFSET ...", in seconds. Version 0.2 writes and reads only the first number.
  std::string to_string() const;
  /// Reads up to the first invalid field.
  static ClockEntry parse(std::string_view text);
};

}  // namespace discovery::model
