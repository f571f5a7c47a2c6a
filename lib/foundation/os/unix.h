#pragma once

/// \file
/// Helpers for the implementation files of this module.

#include <string_view>

#include "lib/foundation/os/handle.h"

namespace discovery::os {

/// Closes the handle, preserves errno, and returns kNoHandle.
Handle close_after_error(Handle handle);
/// An empty, unlinked file in /tmp.
Handle open_unlinked_file();
/// Writes `content` to an empty file without moving its position. Returns the file, or closes it on failure.
/// Passes kNoHandle on.
Handle fill_file(Handle file, std::string_view content);

}  // namespace discovery::os
