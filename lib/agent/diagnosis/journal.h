#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "lib/agent/diagnosis/problem.h"

namespace discovery::diagnosis {

/// Decides which problems to log: when they start or change their severity, as a rare reminder, and when
/// they end. Settings and advice are not logged. Pure. Threads: one at a time.
class Journal {
 public:
  using Duration = std::chrono::nanoseconds;

  /// Elections, restarts and promotions cause problems of the cluster that end within this time.
  static constexpr Duration kGrace = std::chrono::seconds(15);
  static constexpr Duration kReminder = std::chrono::hours(6);

  struct Entry {
    Problem problem{};
    bool resolved = false;
  };

  /// What to log, given all current problems. `now` is monotonic.
  std::vector<Entry> update(std::span<const Problem> problems, Duration now);

 private:
  using Key = std::tuple<std::string_view, int, std::string>;
  struct Open {
    Problem problem{};
    Duration since{};
    std::optional<Duration> logged_at{};
  };

  std::map<Key, Open> open_;
};

}  // namespace discovery::diagnosis
