#pragma once

/// \file
/// What each system supplies for the shared part of PosixFiles.

#include <string>
#include <vector>

#include <discovery/status.h>

namespace discovery::env {

/// The names of the regular files in a directory, in no order.
Result<std::vector<std::string>> regular_files(const std::string& directory);
/// Removes a file without syncing its directory.
Status unlink_file(const std::string& path);

}  // namespace discovery::env
