#pragma once

/// \file
/// Our paths are UTF-8, but on Windows std::filesystem does not read narrow strings as that.

#include <filesystem>
#include <string>

namespace discovery::os {

std::filesystem::path native_path(const std::string& text);
std::string path_text(const std::filesystem::path& path);

}  // namespace discovery::os
