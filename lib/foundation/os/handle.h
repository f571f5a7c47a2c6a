#pragma once

/// \file
/// Conventions of the module, which docs/contributors/platforms.md describes. A function that fails returns
/// false or kNoHandle and sets errno. Unless it says otherwise, any thread may call it.

namespace discovery::os {

/// An open file, socket or pipe; on Windows, only a socket. A new handle belongs to the caller and is closed
/// on exec.
using Handle = int;
inline constexpr Handle kNoHandle = -1;

/// Closes a valid handle.
void close_handle(Handle handle) noexcept;

}  // namespace discovery::os
