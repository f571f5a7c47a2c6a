#pragma once

/// \file
/// The kernel's random number generator.

#include <cstddef>
#include <span>

namespace discovery::os {

/// Fills `bytes` with cryptographically secure values, or sets errno. Blocks: only early in the system's
/// boot.
[[nodiscard]] bool fill_random(std::span<std::byte> bytes);

}  // namespace discovery::os
