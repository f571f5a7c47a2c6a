// What Linux and macOS implement alike.

#include "lib/foundation/os/unix.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <string>
#include <system_error>
#include <utility>

#include "lib/foundation/os/datagrams.h"
#include "lib/foundation/os/errors.h"
#include "lib/foundation/os/files.h"
#include "lib/foundation/os/paths.h"
#include "lib/foundation/os/process.h"
#include "lib/foundation/os/settings.h"
#include "lib/foundation/os/sockets.h"
#include "lib/foundation/os/threads.h"

namespace discovery::os {

void close_handle(Handle handle) noexcept { ::close(handle); }

int to_errno(int system_error) noexcept { return system_error; }
int last_socket_error() noexcept { return errno; }
std::string error_text(int error) { return std::generic_category().message(error); }

Handle close_after_error(Handle handle) {
  const int error = errno;
  ::close(handle);
  errno = error;
  return kNoHandle;
}

Handle open_unlinked_file() {
  std::string path = "/tmp/discovery-XXXXXX";
  const Handle file = ::mkostemp(path.data(), O_CLOEXEC);
  return file == kNoHandle || ::unlink(path.c_str()) == 0 ? file : close_after_error(file);
}

Handle fill_file(Handle file, std::string_view content) {
  for (std::size_t done = 0; file != kNoHandle && done < content.size();) {
    const ssize_t written =
        ::pwrite(file, content.data() + done, content.size() - done, static_cast<off_t>(done));
    if (written < 0 && errno != EINTR) return close_after_error(file);
    if (written > 0) done += static_cast<std::size_t>(written);
  }
  return file;
}

std::uint64_t open_file_limit() {
  rlimit files{};
  return ::getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : 0;
}

std::filesystem::path native_path(const std::string& text) { return text; }
std::string path_text(const std::filesystem::path& path) { return path.string(); }

std::string file_version(const std::string& path) {
  struct stat file {};
  if (::stat(path.c_str(), &file) == 0 && !S_ISREG(file.st_mode) && !S_ISDIR(file.st_mode)) return {};
  const std::timespec changed = change_time(file);
  return std::to_string(file.st_ino) + ' ' + std::to_string(file.st_size) + ' ' +
         std::to_string(changed.tv_sec) + '.' + std::to_string(changed.tv_nsec);
}

std::optional<std::vector<std::string>> root_certificates() { return std::nullopt; }
std::optional<std::string> resolver_settings() { return std::nullopt; }

void set_exit_hook(std::function<void()> hook) {
  struct Guard {
    std::function<void()> call;
    ~Guard() { call(); }
  };
  thread_local const Guard guard{std::move(hook)};
}

bool other_threads_were_killed() noexcept { return false; }

bool set_socket_option(Handle socket, int level, int option, int value) {
  return ::setsockopt(socket, level, option, &value, sizeof value) == 0;
}

bool allow_rebinding(Handle listener) { return set_socket_option(listener, SOL_SOCKET, SO_REUSEADDR, 1); }
bool allow_port_sharing(Handle socket) { return set_socket_option(socket, SOL_SOCKET, SO_REUSEPORT, 1); }

int connect_result(Handle socket) {
  int error = 0;
  socklen_t size = sizeof error;
  ::getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size);
  return error;
}

std::ptrdiff_t send_pieces(Handle socket, std::span<const std::string_view> pieces, std::size_t limit) {
  if (pieces.size() == 1)  // costs the kernel less than a list of one
    return ::send(socket, pieces[0].data(), std::min(pieces[0].size(), limit), MSG_NOSIGNAL);
  std::array<iovec, kMaxSendPieces> parts{};
  msghdr message{};
  message.msg_iov = parts.data();
  for (std::size_t i = 0; i < pieces.size() && limit > 0; ++i, ++message.msg_iovlen) {
    parts[i] = {const_cast<char*>(pieces[i].data()), std::min(pieces[i].size(), limit)};
    limit -= parts[i].iov_len;
  }
  return ::sendmsg(socket, &message, MSG_NOSIGNAL);
}

std::ptrdiff_t receive_datagram(Handle socket, std::span<char> buffer, sockaddr* peer,
                                std::uint32_t* peer_size) {
  return ::recvfrom(socket, buffer.data(), buffer.size(), 0, peer, peer_size);
}

bool report_destinations(Handle socket, int family) {
  const int on = 1;
  if (family == AF_INET) return ::setsockopt(socket, IPPROTO_IP, IP_PKTINFO, &on, sizeof on) == 0;
  return ::setsockopt(socket, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on) == 0;
}

void reply_from_destination(msghdr& received) {
  static_assert(CMSG_SPACE(sizeof(in6_pktinfo)) <= kDestinationBytes);
  cmsghdr* const part = CMSG_FIRSTHDR(&received);  // the buffer has room for one
  if (part == nullptr) return;
  if (part->cmsg_level == IPPROTO_IP && part->cmsg_type == IP_PKTINFO) {
    auto* info = reinterpret_cast<in_pktinfo*>(CMSG_DATA(part));
    info->ipi_ifindex = 0;
    if (info->ipi_spec_dst.s_addr == 0) info->ipi_spec_dst = info->ipi_addr;  // macOS fills in only ipi_addr
  } else if (part->cmsg_level == IPPROTO_IPV6 && part->cmsg_type == IPV6_PKTINFO) {
    auto* info = reinterpret_cast<in6_pktinfo*>(CMSG_DATA(part));
    if (!IN6_IS_ADDR_LINKLOCAL(&info->ipi6_addr)) info->ipi6_ifindex = 0;
  }
}

}  // namespace discovery::os
