#include "daemon/agent/unix_socket.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>

#include "lib/foundation/os/sockets.h"

namespace discovery {

Result<env::UniqueFd> connect_unix_socket(const std::string& path, int type) {
  sockaddr_un at{};
  at.sun_family = AF_UNIX;
  if (path.size() >= sizeof at.sun_path) return invalid_argument("the path is too long: " + path);
  path.copy(at.sun_path, path.size());
  if (path.starts_with('@')) at.sun_path[0] = '\0';
  // Exact, because trailing zeros would be part of an abstract name.
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  env::UniqueFd fd(os::open_socket(AF_UNIX, type));
  if (!fd.valid() || ::connect(fd.get(), reinterpret_cast<const sockaddr*>(&at), size) != 0) {
    return env::posix_error(path, errno);
  }
  return fd;
}

}  // namespace discovery
