#pragma once

/// \file
/// One line of the audit log; docs/audit.md describes the fields. Pure.

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>

#include <discovery/types.h>

#include "lib/model/activity.h"

namespace discovery::audit {

/// Longer names are cut.
inline constexpr std::size_t kMaxNameBytes = 4096;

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
};

/// Appends one JSON object and a newline. No text can add a line break or a control character.
void append_line(std::string& out, const Event& event, std::string_view node, std::string_view accessor);

}  // namespace discovery::audit
