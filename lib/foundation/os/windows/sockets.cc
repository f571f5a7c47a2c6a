// Windows: Winsock. A SOCKET is a kernel handle, of which only 32 bits are significant.

#include "lib/foundation/os/sockets.h"

#include <algorithm>
#include <array>

#include "lib/foundation/os/errors.h"
#include "lib/foundation/os/windows/win32.h"

namespace discovery::os {
namespace {

/// A failure shows in the next socket call.
void start_winsock() {
  WSADATA data;
  [[maybe_unused]] static const int started = ::WSAStartup(MAKEWORD(2, 2), &data);
}

/// Sets errno if a Winsock call has failed.
bool succeeded(int result) {
  if (result == SOCKET_ERROR) errno = last_socket_error();
  return result != SOCKET_ERROR;
}

Handle make_non_blocking(SOCKET socket) {
  u_long on = 1;
  if (socket != INVALID_SOCKET && ::ioctlsocket(socket, FIONBIO, &on) == 0)
    return static_cast<Handle>(socket);
  const int error = last_socket_error();
  if (socket != INVALID_SOCKET) ::closesocket(socket);
  errno = error;
  return kNoHandle;
}

}  // namespace

void close_handle(Handle handle) noexcept { ::closesocket(handle); }

Handle open_socket(int family, int type) {
  start_winsock();
  return make_non_blocking(
      ::WSASocketW(family, type, 0, nullptr, 0, WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT));
}

Handle accept_socket(Handle listener, sockaddr* peer, std::uint32_t* peer_size) {
  return make_non_blocking(::accept(listener, peer, reinterpret_cast<int*>(peer_size)));
}

bool connect_socket(Handle socket, const sockaddr* peer, std::uint32_t peer_size) {
  if (succeeded(::connect(socket, peer, static_cast<int>(peer_size)))) return true;
  if (errno == EAGAIN) errno = EINPROGRESS;
  return false;
}

int connect_result(Handle socket) {
  int error = 0, size = sizeof error;
  return succeeded(::getsockopt(socket, SOL_SOCKET, SO_ERROR, reinterpret_cast<char*>(&error), &size))
             ? to_errno(error)
             : errno;
}

bool set_socket_option(Handle socket, int level, int option, int value) {
  return succeeded(::setsockopt(socket, level, option, reinterpret_cast<const char*>(&value), sizeof value));
}

// That is the default. Winsock's SO_REUSEADDR would also take a port from a running listener.
bool allow_rebinding(Handle /*listener*/) { return true; }

bool allow_port_sharing(Handle /*socket*/) {
  errno = ENOTSUP;
  return false;
}

void set_quick_ack(Handle /*socket*/, bool /*enabled*/) {}

bool has_undelivered_data(Handle /*socket*/, int /*ignored*/) { return true; }

void disconnect_socket(Handle /*socket*/) {}

// Winsock's default is a few retransmissions, which TCP_MAXRT could extend.
void limit_retransmission(Handle /*socket*/, std::chrono::seconds /*limit*/) {}

void set_keep_alive_idle(Handle socket, std::chrono::seconds idle) {
  set_socket_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, static_cast<int>(idle.count()));
}

std::ptrdiff_t send_pieces(Handle socket, std::span<const std::string_view> pieces, std::size_t limit) {
  std::array<WSABUF, kMaxSendPieces> parts{};
  DWORD count = 0, sent = 0;
  for (; count < pieces.size() && limit > 0; ++count) {
    parts[count] = {static_cast<ULONG>(std::min(pieces[count].size(), limit)),
                    const_cast<char*>(pieces[count].data())};
    limit -= parts[count].len;
  }
  if (!succeeded(::WSASend(socket, parts.data(), count, &sent, 0, nullptr, nullptr))) return -1;
  return sent;
}

std::ptrdiff_t receive_datagram(Handle socket, std::span<char> buffer, sockaddr* peer,
                                std::uint32_t* peer_size) {
  const int size = ::recvfrom(socket, buffer.data(), static_cast<int>(buffer.size()), 0, peer,
                              reinterpret_cast<int*>(peer_size));
  if (!succeeded(size) && errno == ECONNRESET) errno = ECONNREFUSED;  // ICMP "port unreachable"
  return size;
}

std::uint16_t service_port(const std::string& name, const char* protocol) {
  start_winsock();
  const servent* const entry = ::getservbyname(name.c_str(), protocol);  // each thread has its own result
  return entry == nullptr ? 0 : ntohs(static_cast<std::uint16_t>(entry->s_port));
}

}  // namespace discovery::os
