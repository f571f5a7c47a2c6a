#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/model/catalog/records.h"

namespace discovery::model {

/// When things happened, as one server has seen it: the state itself has no clock. Kept in memory, bounded,
/// and only of what changed, so there may be nothing about something that has long been as it is.
///
/// Threads: safe. Blocks: never.
class Chronicle {
 public:
  using Time = std::chrono::system_clock::time_point;

  /// One change of a check's state.
  struct Change {
    Time at;
    Text from;  ///< empty: it was registered
    Text to;
    std::string output;  ///< its beginning
  };

  virtual ~Chronicle() = default;

  /// The latest changes of a check, the oldest first.
  virtual std::vector<Change> changes(std::string_view node, std::string_view check_id) const = 0;
  /// Since when a check is in its state.
  virtual std::optional<Time> changed_at(std::string_view node, std::string_view check_id) const = 0;
  /// When a session began.
  virtual std::optional<Time> began_at(const Text& session_id) const = 0;
  /// Since when a key has been held by its session.
  virtual std::optional<Time> locked_at(std::string_view key) const = 0;
};

}  // namespace discovery::model
