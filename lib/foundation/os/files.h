#pragma once

/// \file
/// Durability, disk space and the page cache. Calls on a handle may block on the disk.

#include <sys/stat.h>

#include <cstdint>
#include <ctime>
#include <string>
#include <string_view>

#include "lib/foundation/os/handle.h"

namespace discovery::os {

/// Makes a file or directory survive a power failure, with all its metadata.
[[nodiscard]] bool sync_file(Handle file);
/// Like sync_file(), but may skip metadata that is not needed to read the data.
[[nodiscard]] bool sync_data(Handle file);
/// Hands dirty pages to the disk and waits, without making them durable. ENOSYS: only a sync does that here.
[[nodiscard]] bool write_back(Handle file);
/// Grows the file to at least `size` bytes and reserves their space. ENOTSUP: the file system cannot.
[[nodiscard]] bool preallocate(Handle file, std::uint64_t size);
/// A hint to evict a range of bytes from the page cache. A length of 0 extends to the end of the file.
void drop_cache(Handle file, std::uint64_t offset, std::uint64_t length);
/// Whether it is certain that nobody else has the file open.
bool is_open_only_here(Handle file);

/// A file without a path that holds `content`, positioned at its start. It is in memory where the system
/// allows that, and otherwise an unlinked file of mode 0600 in /tmp. `label` is for debugging tools.
Handle open_anonymous_file(const char* label, std::string_view content);

/// When the content last changed.
timespec modification_time(const struct stat& file);
/// When the content or the metadata last changed.
timespec change_time(const struct stat& file);

/// A text that changes whenever the file or directory is edited, replaced or removed. Empty for a pipe or
/// device.
std::string file_version(const std::string& path);

}  // namespace discovery::os
