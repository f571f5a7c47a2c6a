#pragma once

/// \file
/// Socket calls that differ between systems. All sockets are non-blocking.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "lib/foundation/os/handle.h"

struct sockaddr;

namespace discovery::os {

/// As socket(2), with the default protocol.
Handle open_socket(int family, int type);
/// As accept(2). EAGAIN: no connection is waiting.
Handle accept_socket(Handle listener, sockaddr* peer, std::uint32_t* peer_size);
/// As connect(2). EINPROGRESS: the result is known once the socket is writable.
[[nodiscard]] bool connect_socket(Handle socket, const sockaddr* peer, std::uint32_t peer_size);

/// As setsockopt(2) for an integer.
bool set_socket_option(Handle socket, int level, int option, int value);
/// Lets a listener bind a port on which connections of an earlier run linger.
[[nodiscard]] bool allow_rebinding(Handle listener);
/// Lets sockets of this user share a port. ENOTSUP: the system cannot.
[[nodiscard]] bool allow_port_sharing(Handle socket);
/// The result of a connection attempt: 0 or an errno value.
int connect_result(Handle socket);

inline constexpr std::size_t kMaxSendPieces = 4;
/// Sends up to `limit` bytes of 1 to kMaxSendPieces pieces, without SIGPIPE. Returns the count, or -1.
std::ptrdiff_t send_pieces(Handle socket, std::span<const std::string_view> pieces, std::size_t limit);
/// As recvfrom(2). ECONNREFUSED: an earlier datagram was refused.
std::ptrdiff_t receive_datagram(Handle socket, std::span<char> buffer, sockaddr* peer,
                                std::uint32_t* peer_size);

/// A hint to send TCP acknowledgements at once, or to delay them. Other sockets ignore it.
void set_quick_ack(Handle socket, bool enabled);
/// Sets how long a TCP connection is idle before the first keep-alive probe.
void set_keep_alive_idle(Handle socket, std::chrono::seconds idle);
/// Whether the peer has yet to acknowledge more than `ignored` bytes; a FIN may count as one. True if the
/// system cannot tell.
bool has_undelivered_data(Handle socket, int ignored);
/// On Linux, resets a TCP connection even if another process holds the socket too. Otherwise does nothing.
void disconnect_socket(Handle socket);
/// Drops a TCP connection whose data makes no progress for `limit`, also if the peer does not read. Zero
/// restores the default; on Linux it also enables keep-alive probes, which a limit suspends.
void limit_retransmission(Handle socket, std::chrono::seconds limit);

/// The port of a service name for "tcp" or "udp", or 0. Blocks: may read /etc/services.
std::uint16_t service_port(const std::string& name, const char* protocol);

}  // namespace discovery::os
