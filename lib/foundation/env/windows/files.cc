// PosixFiles on Windows, as far as the client library needs it.

#include <algorithm>
#include <array>
#include <memory>
#include <string>

#include "lib/foundation/env/directories.h"
#include "lib/foundation/env/posix.h"
#include "lib/foundation/env/posix_files.h"
#include "lib/foundation/os/windows/win32.h"

namespace discovery::env {
namespace {

constexpr DWORD kTransferBytes = 16 << 10;

Status last_failure(const char* action, const std::string& path) {
  const int error = os::last_error();
  return posix_error(std::string("cannot ") + action + ' ' + path, error);
}

bool is_directory(const std::string& path) {
  const DWORD attributes = ::GetFileAttributesW(os::wide_path(path).c_str());
  return attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0;
}

Status write_synced(const std::string& path, std::string_view content) {
  const os::UniqueFile file = os::create_private_file(path);
  if (!file) return last_failure("create", path);
  for (DWORD written = 0; !content.empty(); content.remove_prefix(written)) {
    const auto size = static_cast<DWORD>(std::min<std::size_t>(content.size(), kTransferBytes));
    if (!::WriteFile(file.get(), content.data(), size, &written, nullptr)) return last_failure("write", path);
  }
  return ::FlushFileBuffers(file.get()) ? Status() : last_failure("sync", path);
}

}  // namespace

Result<std::vector<std::string>> regular_files(const std::string& directory) {
  WIN32_FIND_DATAW entry{};
  const HANDLE search = ::FindFirstFileW(os::wide_path(directory + "/*").c_str(), &entry);
  if (search == INVALID_HANDLE_VALUE) return last_failure("list", directory);
  const std::unique_ptr<void, decltype(&::FindClose)> owned(search, ::FindClose);
  std::vector<std::string> names;
  do {
    if ((entry.dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY) == 0)
      names.push_back(os::to_utf8(entry.cFileName));
  } while (::FindNextFileW(search, &entry));
  if (::GetLastError() != ERROR_NO_MORE_FILES) return last_failure("list", directory);
  return names;
}

Status unlink_file(const std::string& path) {
  return ::DeleteFileW(os::wide_path(path).c_str()) ? Status() : last_failure("remove", path);
}

PosixFiles::PosixFiles(std::shared_ptr<LogSink> /*log*/) {}

Result<std::string> PosixFiles::read(const std::string& path, std::size_t limit) {
  const os::UniqueFile file = os::open_existing(path, GENERIC_READ);
  if (!file) return last_failure("open", path);
  // A pipe or console could block the loop for ever.
  if (::GetFileType(file.get()) != FILE_TYPE_DISK) return invalid_argument(path + " is not a regular file");
  if (is_directory(path)) return posix_error("cannot read " + path, EISDIR);
  std::string content;
  std::array<char, kTransferBytes> buffer;
  while (content.size() <= limit) {
    DWORD size = 0;
    if (!::ReadFile(file.get(), buffer.data(), kTransferBytes, &size, nullptr))
      return last_failure("read", path);
    if (size == 0) return content;
    content.append(buffer.data(), size);
  }
  return Status(Code::kResourceExhausted, path + " is larger than " + std::to_string(limit) + " bytes");
}

Status PosixFiles::replace(const std::string& path, std::string_view content) {
  const std::string temporary = path + std::string(kTemporarySuffix);
  (void)unlink_file(temporary);  // overwriting a leftover would keep its access rights
  Status status = write_synced(temporary, content);
  if (status.ok()) status = rename(temporary, path);
  if (!status.ok()) (void)unlink_file(temporary);
  return status;
}

Status PosixFiles::remove(const std::string& path) { return unlink_file(path); }

Status PosixFiles::rename(const std::string& from, const std::string& to) {
  const std::string both = from + " to " + to;
  constexpr DWORD kFlags = MOVEFILE_REPLACE_EXISTING | MOVEFILE_WRITE_THROUGH;
  return ::MoveFileExW(os::wide_path(from).c_str(), os::wide_path(to).c_str(), kFlags)
             ? Status()
             : last_failure("rename", both);
}

Status PosixFiles::make_directory(const std::string& path) {
  // Parents may exist, or be drives or shares; the last part decides.
  for (std::size_t end = 0; (end = path.find_first_of("/\\", end + 1)) != std::string::npos;)
    (void)os::create_private_directory(path.substr(0, end));
  if (os::create_private_directory(path)) return {};
  const int error = ::GetLastError() == ERROR_ALREADY_EXISTS ? ENOTDIR : os::last_error();
  return is_directory(path) ? Status() : posix_error("cannot create the directory " + path, error);
}

}  // namespace discovery::env
