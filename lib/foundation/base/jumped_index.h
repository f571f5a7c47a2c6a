#pragma once

#include <discovery/types.h>

namespace discovery::base {

/// A recovery, or the restore of another cluster's backup, moves the log's index to at least this value.
inline constexpr Index kJumpedIndex = Index{1} << 32;

}  // namespace discovery::base
