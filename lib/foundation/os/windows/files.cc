// Windows: paths, and the opening of files.

#include "lib/foundation/os/files.h"

#include <array>
#include <cstddef>

#include "lib/foundation/os/paths.h"
#include "lib/foundation/os/windows/win32.h"

namespace discovery::os {
namespace {

UniqueFile own_file(HANDLE file) { return UniqueFile(file == INVALID_HANDLE_VALUE ? nullptr : file); }

/// Calls `create` with attributes that admit only the user of this process, like the modes 0600 and 0700.
template <class Create>
auto with_private_access(Create create) -> decltype(create(nullptr)) {
  HANDLE token = nullptr;
  if (!::OpenProcessToken(::GetCurrentProcess(), TOKEN_QUERY, &token)) return {};
  const UniqueFile owned_token(token);
  struct {
    TOKEN_USER head;
    std::array<std::byte, SECURITY_MAX_SID_SIZE> sid;
  } user{};
  struct alignas(DWORD) {
    ACL head;
    std::array<std::byte, sizeof(ACCESS_ALLOWED_ACE) + SECURITY_MAX_SID_SIZE> entry;
  } list{};
  SECURITY_DESCRIPTOR descriptor{};
  DWORD size = 0;
  if (!::GetTokenInformation(token, TokenUser, &user, sizeof user, &size) ||
      !::InitializeAcl(&list.head, sizeof list, ACL_REVISION) ||
      !::AddAccessAllowedAce(&list.head, ACL_REVISION, FILE_ALL_ACCESS, user.head.User.Sid) ||
      !::InitializeSecurityDescriptor(&descriptor, SECURITY_DESCRIPTOR_REVISION) ||
      !::SetSecurityDescriptorDacl(&descriptor, TRUE, &list.head, FALSE) ||
      !::SetSecurityDescriptorControl(&descriptor, SE_DACL_PROTECTED, SE_DACL_PROTECTED))
    return {};
  SECURITY_ATTRIBUTES attributes{sizeof attributes, &descriptor, FALSE};
  return create(&attributes);
}

}  // namespace

std::wstring wide_path(std::string path) {
  if (path.size() >= 3 && path[0] == '/' && path[2] == ':') path.erase(0, 1);
  std::wstring wide(path.size(), L'\0');
  const int size = static_cast<int>(path.size());
  wide.resize(::MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, path.data(), size, wide.data(), size));
  return wide;
}

std::string to_utf8(const std::wstring& text) {
  constexpr std::size_t kMaxBytesPerUnit = 3;
  std::string bytes(text.size() * kMaxBytesPerUnit, '\0');
  bytes.resize(::WideCharToMultiByte(CP_UTF8, 0, text.data(), static_cast<int>(text.size()), bytes.data(),
                                     static_cast<int>(bytes.size()), nullptr, nullptr));
  return bytes;
}

std::filesystem::path native_path(const std::string& text) { return wide_path(text); }
std::string path_text(const std::filesystem::path& path) { return to_utf8(path.native()); }

UniqueFile open_existing(const std::string& path, DWORD access) {
  return own_file(::CreateFileW(wide_path(path).c_str(), access,
                                FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE, nullptr,
                                OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS, nullptr));
}

UniqueFile create_private_file(const std::string& path) {
  return with_private_access([&](SECURITY_ATTRIBUTES* access) {
    return own_file(::CreateFileW(wide_path(path).c_str(), GENERIC_WRITE, 0, access, CREATE_NEW,
                                  FILE_ATTRIBUTE_NORMAL, nullptr));
  });
}

bool create_private_directory(const std::string& path) {
  return with_private_access(
      [&](SECURITY_ATTRIBUTES* access) { return ::CreateDirectoryW(wide_path(path).c_str(), access) != 0; });
}

// stat() has no file identity here, only whole seconds, and no UTF-8.
std::string file_version(const std::string& path) {
  if (path.starts_with(R"(\\.\pipe\)")) return {};  // opening it would use up a connection
  const UniqueFile file = open_existing(path, FILE_READ_ATTRIBUTES);
  if (file && ::GetFileType(file.get()) != FILE_TYPE_DISK) return {};
  BY_HANDLE_FILE_INFORMATION about{};
  FILE_BASIC_INFO times{};
  if (file) {
    ::GetFileInformationByHandle(file.get(), &about);
    ::GetFileInformationByHandleEx(file.get(), FileBasicInfo, &times, sizeof times);
  }
  return std::to_string(about.nFileIndexLow) + ' ' + std::to_string(about.nFileSizeLow) + ' ' +
         std::to_string(times.LastWriteTime.QuadPart) + ' ' + std::to_string(times.ChangeTime.QuadPart);
}

}  // namespace discovery::os
