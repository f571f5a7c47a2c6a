#include "lib/foundation/env/socket_files.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <cstdint>

#include "lib/foundation/env/posix_sockets.h"
#include "lib/foundation/os/sockets.h"

namespace discovery::env {
namespace {

/// The number of a user or group: given as such, or looked up by its name. `Entry` is what `look_up` fills
/// in.
template <class Entry, class LookUp>
Result<std::uint32_t> find_id(const std::string& what, const std::string& who, LookUp look_up,
                              std::uint32_t Entry::*id) {
  std::uint32_t number = 0;
  const char* const end = who.data() + who.size();
  if (const auto [stop, error] = std::from_chars(who.data(), end, number);
      error == std::errc() && stop == end) {
    return number;
  }
  Entry entry{};
  Entry* found = nullptr;
  std::array<char, 4096> buffer{};
  if (look_up(who.c_str(), &entry, buffer.data(), buffer.size(), &found) != 0 || found == nullptr) {
    return invalid_argument("invalid " + what + " specified: " + who);
  }
  return entry.*id;
}

}  // namespace

Status check_unix_socket_support() { return {}; }

void remove_stale_socket(const SocketAddress& at, const std::string& path) {
  struct stat about {};
  if (::lstat(path.c_str(), &about) != 0 || !S_ISSOCK(about.st_mode)) return;
  const UniqueFd probe(os::open_socket(AF_UNIX, SOCK_STREAM));
  if (::connect(probe.get(), at.get(), at.length) != 0 && errno == ECONNREFUSED) ::unlink(path.c_str());
}

Status own_socket_file(const std::string& path, const ListenOptions& options) {
  if (options.unix_mode != 0 && ::chmod(path.c_str(), static_cast<mode_t>(options.unix_mode)) != 0) {
    return posix_error("cannot set the mode of " + path, errno);
  }
  Result<std::uint32_t> user = ::getuid();
  Result<std::uint32_t> group = ::getgid();
  if (!options.unix_user.empty()) user = find_id("user", options.unix_user, ::getpwnam_r, &passwd::pw_uid);
  if (!options.unix_group.empty())
    group = find_id("group", options.unix_group, ::getgrnam_r, &::group::gr_gid);
  if (!user.ok()) return user.status();
  if (!group.ok()) return group.status();
  if (*user == ::getuid() && *group == ::getgid()) return {};
  if (::chown(path.c_str(), *user, *group) != 0) return posix_error("cannot set the owner of " + path, errno);
  return {};
}

}  // namespace discovery::env
