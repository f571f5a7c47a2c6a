#include "lib/foundation/env/posix_sockets.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <string>
#include <system_error>
#include <utility>

#include "lib/foundation/env/posix.h"
#include "lib/foundation/env/socket_files.h"
#include "lib/foundation/os/errors.h"
#include "lib/foundation/os/sockets.h"

namespace discovery::env {
namespace {

Result<SocketAddress> to_unix_address(const std::string& path) {
  if (Status supported = check_unix_socket_support(); !supported.ok()) return supported;
  SocketAddress result;
  auto& un = *reinterpret_cast<sockaddr_un*>(&result.storage);
  if (path.size() >= sizeof un.sun_path) {
    return Status(Code::kInvalidArgument, "the Unix socket path exceeds the limit of " +
                                              std::to_string(sizeof un.sun_path - 1) + " bytes: " + path);
  }
  un.sun_family = AF_UNIX;
  std::memcpy(un.sun_path, path.data(), path.size());
  result.length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size() + 1);
  return result;
}

bool set_flag(int fd, int level, int option) { return os::set_socket_option(fd, level, option, 1); }

/// Lets the handshake's last acknowledgement go with the first bytes that are sent, or by itself after a
/// while. All who connect from here speak first, and so there is a packet less, and the other side is woken
/// once. (What a TCP check sends is the end; the mesh proxy sends an empty write.)
void hold_back_first_ack(int fd) { os::set_quick_ack(fd, false); }

/// What to do about a bind() or listen() that failed.
Status bind_error(const Endpoint& at, int error) {
  const std::string what = "cannot listen on " + at.to_string();
  switch (error) {
    case EADDRINUSE:
      return {Code::kUnavailable,
              what + ": address already in use; stop the program that uses it or choose another"};
    case EADDRNOTAVAIL:
      return {Code::kUnavailable, what + ": no interface of this machine has this address"};
    case EACCES:
      return {Code::kPermissionDenied,
              what + ": permission denied" +
                  (at.is_unix() ? "; check the directory's owner and mode"
                                : "; ports below 1024 need the capability CAP_NET_BIND_SERVICE")};
    case ENOENT:
      return {Code::kUnavailable, what + ": the directory does not exist"};
    default:
      return posix_error(what, error);
  }
}

Result<UniqueFd> open_socket(int family, int type, const std::string& purpose) {
  UniqueFd fd(os::open_socket(family, type));
  if (!fd.valid()) return posix_error(purpose, errno);
  return fd;
}

/// Lets connections, of a socket or of those that a listener takes, ask now and then whether their idle peers
/// are still there, as Go's do: a machine that lost its power says nothing by itself, nor does a box in
/// between that has forgotten them.
void probe_idle_peers(int fd) {
  constexpr int kSeconds = 15;  // until the first probe, and between two of them
  constexpr int kProbes = 9;
  set_flag(fd, SOL_SOCKET, SO_KEEPALIVE);
  os::set_keep_alive_idle(fd, std::chrono::seconds(kSeconds));
  os::set_socket_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, kSeconds);
  os::set_socket_option(fd, IPPROTO_TCP, TCP_KEEPCNT, kProbes);
}

/// Whether the other end is a socket of this kernel for certain: then it is the one that would answer for an
/// idle peer, and tells of one that is gone without being asked.
bool is_loopback(const SocketAddress& address) {
  if (address.family() == AF_INET) {
    const auto& v4 = *reinterpret_cast<const sockaddr_in*>(&address.storage);
    return ntohl(v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
  }
  const auto& v6 = *reinterpret_cast<const sockaddr_in6*>(&address.storage);
  return address.family() == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&v6.sin6_addr);
}

/// Opens a socket that will be bound to `address`. As in Go, either wildcard serves both IP families:
/// "0.0.0.0" is replaced by "::" if the system has IPv6.
Result<UniqueFd> open_for_binding(SocketAddress& address, int type, const Endpoint& at,
                                  const ListenOptions& options) {
  const std::string purpose = "cannot listen on " + at.to_string();
  const std::string canonical = to_endpoint(address).address;
  if ((canonical == "0.0.0.0" || canonical == "::") && options.dual_stack && !options.peer) {
    Result<UniqueFd> dual = open_socket(AF_INET6, type, purpose);
    if (dual && os::set_socket_option(dual->get(), IPPROTO_IPV6, IPV6_V6ONLY, 0)) {
      address = *to_socket_address({"::", at.port});
      return dual;
    }
  }
  Result<UniqueFd> fd = open_socket(address.family(), type, purpose);
  if (fd && address.family() == AF_INET6 && !set_flag(fd->get(), IPPROTO_IPV6, IPV6_V6ONLY))
    return bind_error(at, errno);
  return fd;
}

/// Binds with the options that listeners and datagram sockets share.
Status bind_socket(int fd, const SocketAddress& address, const Endpoint& at, const ListenOptions& options) {
  if (address.family() != AF_UNIX && options.reuse_port && !os::allow_port_sharing(fd)) {
    if (errno == ENOTSUP)
      return {Code::kFailedPrecondition, "this system cannot share a port between sockets"};
    return bind_error(at, errno);
  }
  if (::bind(fd, address.get(), address.length) != 0) return bind_error(at, os::last_socket_error());
  if (address.family() != AF_UNIX) return {};
  Status owned = own_socket_file(at.address, options);
  if (!owned.ok()) ::unlink(at.address.c_str());
  return owned;
}

}  // namespace

Result<SocketAddress> to_socket_address(const Endpoint& endpoint) {
  if (endpoint.is_unix()) return to_unix_address(endpoint.address);
  SocketAddress result;
  auto& v4 = *reinterpret_cast<sockaddr_in*>(&result.storage);
  if (::inet_pton(AF_INET, endpoint.address.c_str(), &v4.sin_addr) == 1) {
    v4.sin_family = AF_INET;
    v4.sin_port = htons(endpoint.port);
    result.length = sizeof v4;
    return result;
  }
  auto& v6 = *reinterpret_cast<sockaddr_in6*>(&result.storage);
  const std::size_t percent = endpoint.address.find('%');
  if (::inet_pton(AF_INET6, endpoint.address.substr(0, percent).c_str(), &v6.sin6_addr) != 1) {
    return Status(Code::kInvalidArgument, "not an IP address: " + endpoint.address);
  }
  if (percent != std::string::npos) {
    const char* const zone = endpoint.address.c_str() + percent + 1;
    v6.sin6_scope_id = ::if_nametoindex(zone);
    if (v6.sin6_scope_id == 0) v6.sin6_scope_id = static_cast<std::uint32_t>(std::strtoul(zone, nullptr, 10));
    if (v6.sin6_scope_id == 0)
      return Status(Code::kInvalidArgument, "no such interface: " + endpoint.address);
  }
  v6.sin6_family = AF_INET6;
  v6.sin6_port = htons(endpoint.port);
  result.length = sizeof v6;
  return result;
}

Endpoint to_endpoint(const SocketAddress& address) {
  std::array<char, INET6_ADDRSTRLEN + IF_NAMESIZE + 1> text{};
  if (address.family() == AF_INET) {
    const auto& v4 = *reinterpret_cast<const sockaddr_in*>(&address.storage);
    ::inet_ntop(AF_INET, &v4.sin_addr, text.data(), text.size());
    return {text.data(), ntohs(v4.sin_port)};
  }
  if (address.family() == AF_INET6) {
    const auto& v6 = *reinterpret_cast<const sockaddr_in6*>(&address.storage);
    if (IN6_IS_ADDR_V4MAPPED(&v6.sin6_addr)) {  // an IPv4 peer of a dual-stack socket
      ::inet_ntop(AF_INET, &v6.sin6_addr.s6_addr[12], text.data(), text.size());
      return {text.data(), ntohs(v6.sin6_port)};
    }
    ::inet_ntop(AF_INET6, &v6.sin6_addr, text.data(), text.size());
    Endpoint result{text.data(), ntohs(v6.sin6_port)};
    if (v6.sin6_scope_id != 0) result.address += "%" + std::to_string(v6.sin6_scope_id);
    return result;
  }
  const auto& un = *reinterpret_cast<const sockaddr_un*>(&address.storage);
  const std::size_t named =
      address.length > offsetof(sockaddr_un, sun_path) ? address.length - offsetof(sockaddr_un, sun_path) : 0;
  return {std::string(un.sun_path, ::strnlen(un.sun_path, named)), 0};
}

Result<UniqueFd> open_listener(const Endpoint& at, const ListenOptions& options) {
  Result<SocketAddress> address = to_socket_address(at);
  if (!address) return address.status();
  Result<UniqueFd> fd = open_for_binding(*address, SOCK_STREAM, at, options);
  if (!fd) return fd;
  if (at.is_unix()) {
    remove_stale_socket(*address, at.address);
  } else if (!os::allow_rebinding(fd->get())) {
    // Without it, connections of an earlier run that linger hold the port. (For datagrams it would share the
    // port.)
    return bind_error(at, errno);
  }
  if (!at.is_unix()) probe_idle_peers(fd->get());
  if (Status bound = bind_socket(fd->get(), *address, at, options); !bound.ok()) return bound;
  if (::listen(fd->get(), options.backlog) != 0) return bind_error(at, os::last_socket_error());
  return fd;
}

Result<UniqueFd> open_datagram(const Endpoint& at, const ListenOptions& options) {
  if (at.is_unix()) return invalid_argument("UDP needs an IP address, not " + at.to_string());
  Result<SocketAddress> address = to_socket_address(at);
  if (!address) return address.status();
  Result<UniqueFd> fd = open_for_binding(*address, SOCK_DGRAM, at, options);
  if (!fd) return fd;
  if (Status bound = bind_socket(fd->get(), *address, at, options); !bound.ok()) return bound;
  if (!options.peer) return fd;
  const Result<SocketAddress> peer = to_socket_address(*options.peer);
  if (!peer) return peer.status();
  if (::connect(fd->get(), peer->get(), peer->length) != 0)
    return posix_error("cannot reach " + options.peer->to_string(), os::last_socket_error());
  return fd;
}

Result<Connecting> begin_connect(const SocketAddress& to) {
  Result<UniqueFd> fd = open_socket(to.family(), SOCK_STREAM, "cannot connect");
  if (!fd) return fd.status();
  hold_back_first_ack(fd->get());
  if (to.family() != AF_UNIX && !is_loopback(to)) probe_idle_peers(fd->get());
  const bool there = os::connect_socket(fd->get(), to.get(), to.length);
  if (!there && errno != EINPROGRESS) {
    return posix_error("cannot connect to " + to_endpoint(to).to_string(), errno);
  }
  return Connecting{std::move(*fd), there};
}

void set_no_delay(int fd) {
  set_flag(fd, IPPROTO_TCP, TCP_NODELAY);
}  // refused by a Unix socket, which is fine

Endpoint local_endpoint(int fd) {
  SocketAddress address;
  socklen_t length = sizeof address.storage;
  if (::getsockname(fd, address.get(), &length) != 0) return {};
  address.length = length;
  return to_endpoint(address);
}

Endpoint local_endpoint(int fd, const Endpoint& requested) {
  Endpoint local = local_endpoint(fd);
  if (local.address == "::" && requested.address == "0.0.0.0") local.address = requested.address;
  return local;
}

std::uint16_t service_port(const std::string& name, const char* protocol) {
  // Minimal containers have no /etc/services.
  if (name == "http") return 80;
  if (name == "https") return 443;
  if (name == "domain") return 53;
  return os::service_port(name, protocol);
}

}  // namespace discovery::env
