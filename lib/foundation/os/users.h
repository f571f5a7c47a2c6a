#pragma once

/// \file
/// The identity of a process that started as root. Only for the daemon's commands.

#include <cstdint>

namespace discovery::os {

/// Makes all threads access files as this user and group, until act_as_root(). On macOS access(2) still
/// checks as root.
[[nodiscard]] bool act_as_user(std::uint32_t user, std::uint32_t group);
/// Returns to root, with this group.
[[nodiscard]] bool act_as_root(std::uint32_t group);

}  // namespace discovery::os
