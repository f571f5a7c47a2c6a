// What Linux and macOS implement alike.

#include "lib/foundation/os/unix.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <string>

#include "lib/foundation/os/datagrams.h"
#include "lib/foundation/os/process.h"

namespace discovery::os {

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
