#pragma once

#include <filesystem>

#include <discovery/status.h>

namespace discovery::cli {

/// Packs the regular files below `directory` into a new .tar.gz file that only its owner can read. Memory use
/// is constant. Blocks on the disk. Errors name the file; a partial archive is removed.
Status archive_directory(const std::filesystem::path& directory, const std::filesystem::path& archive);

}  // namespace discovery::cli
