#pragma once

/// \file
/// The system metadata of key history and protection. Pure.

#include <optional>
#include <string>
#include <string_view>

#include "lib/model/command.h"
#include "lib/model/kv/key_version.h"

namespace discovery::model {

/// Holds a ClockEntry. The state machine has no other clock.
inline constexpr std::string_view kClockKey = "discovery/clock";

/// Written before each purge below feature level 4, which leaves no markers. The history of the policy with
/// this prefix is complete only from the index of that entry.
std::string unmarked_purge_key(std::string_view prefix);

}  // namespace discovery::model
