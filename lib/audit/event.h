#pragma once

/// \file
/// One line of the audit log; docs/operators/audit.md describes the fields. Pure.

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>

#include <discovery/types.h>

#include "lib/model/activity.h"

namespace discovery::audit {

/// Longer names are cut.
inline constexpr std::size_t kMaxNameBytes = 4096;
/// No line is longer, and none of an event that was shortened is longer than the second.
inline constexpr std::size_t kMaxLineBytes = std::size_t{128} << 10, kMaxShortLineBytes = 4096;

/// The views refer to literals.
struct Event {
  std::chrono::system_clock::time_point time{};
  std::string_view interface {};
  std::string source{};
  std::string request{};
  std::string datacenter{};
  model::Activity activity{};
  std::string_view result{};
  std::string error{};       ///< a code; messages may quote values
  std::string permission{};  ///< that was lacking
  Index index = 0;
  std::string id{};           ///< of what was created
  std::string description{};  ///< of a token that was written
  std::string holder{};       ///< of a credential or right, if the target does not name it
  std::size_t omitted = 0;    ///< changes that shorten() has removed
};

/// Cuts the names and the list of changes, for a request that had no effect.
void shorten(Event& event);

/// Appends one JSON object and a newline, or several such parts if there are many changes. No text can add a
/// line break or a control character.
void append_line(std::string& out, const Event& event, std::string_view node, std::string_view accessor,
                 std::string_view subject = {});

}  // namespace discovery::audit
