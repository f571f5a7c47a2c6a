#include "daemon/agent/systemd.h"

#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <string_view>

#include "daemon/agent/unix_socket.h"

namespace discovery {

Status notify_ready(const std::string& socket) {
  constexpr std::string_view kReady = "READY=1";
  constexpr int kTimeoutMs = 5000;
  if (socket.empty()) return {};
  const Result<env::UniqueFd> fd = connect_unix_socket(socket, SOCK_DGRAM);
  if (!fd.ok()) return fd.status();
  pollfd writable{fd->get(), POLLOUT, 0};
  ::poll(&writable, 1, kTimeoutMs);
  if (::send(fd->get(), kReady.data(), kReady.size(), MSG_NOSIGNAL) < 0)
    return env::posix_error(socket, errno);
  return {};
}

}  // namespace discovery
