#pragma once

/// \file
/// This process and its children.

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "lib/foundation/os/handle.h"

namespace discovery::os {

/// The environment, as exec takes it. May be null.
char** environment();
/// Opens a blocking pipe; the reading end comes first.
[[nodiscard]] bool open_pipe(std::array<Handle, 2>& ends);
/// Flags for posix_spawn that keep a child from inheriting handles which another thread is just opening. The
/// child's file actions must set all three standard streams.
int spawn_isolation_flags();
/// A handle that becomes readable when the child exits. Many systems have none; the caller must then poll.
Handle open_exit_handle(int child_id);

/// The number of threads; 0 if unknown. Blocks: briefly.
std::uint64_t thread_count();
/// The number of open handles; 0 if unknown. Blocks: may list them.
std::uint64_t open_file_count();
/// How many handles may be open; 0 if unknown.
std::uint64_t open_file_limit();
/// Raises that limit as far as the system allows. Only for the daemon.
void raise_open_file_limit();

/// The paths of the loaded shared libraries.
std::vector<std::string> loaded_libraries();
/// The path of the shared library that contains `address`; empty for the executable.
std::string library_at(const void* address);

}  // namespace discovery::os
