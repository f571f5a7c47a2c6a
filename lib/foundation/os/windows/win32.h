#pragma once

/// \file
/// Win32 files, for the Windows sources of lib/foundation.

#include <memory>
#include <string>

#include "lib/foundation/os/windows/prelude.h"

namespace discovery::os {

struct FileCloser {
  void operator()(HANDLE file) const noexcept { ::CloseHandle(file); }
};
using UniqueFile = std::unique_ptr<void, FileCloser>;

/// GetLastError() as an errno value.
int last_error() noexcept;

/// Converts from UTF-8, and "/C:/x" of a file URL to "C:/x". Invalid UTF-8 gives an empty path, which no call
/// finds.
std::wstring wide_path(std::string path);
/// Converts to UTF-8.
std::string to_utf8(const std::wstring& text);

/// Opens a file or directory, which others may still write or delete. Null on failure; see last_error().
UniqueFile open_existing(const std::string& path, DWORD access);
/// Creates a new file that only this user can access. Null on failure; see last_error().
UniqueFile create_private_file(const std::string& path);
/// The same for a directory.
[[nodiscard]] bool create_private_directory(const std::string& path);

}  // namespace discovery::os
