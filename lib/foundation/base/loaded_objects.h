#pragma once

/// \file
/// The program and the shared libraries that make up this process. Threads: safe.

#include <string>
#include <string_view>
#include <vector>

namespace discovery::base {

/// The paths of the loaded libraries whose file names start with `prefix`.
std::vector<std::string> loaded_objects_named(std::string_view prefix);

/// The path of the library that contains `address`, or "the executable".
std::string loaded_object_at(const void* address);

}  // namespace discovery::base
