#pragma once

/// \file
/// Socket calls that differ between systems. All sockets are non-blocking.

#include <chrono>
#include <cstdint>
#include <string>

#include "lib/foundation/os/handle.h"

struct sockaddr;

namespace discovery::os {

/// As socket(2), with the default protocol.
Handle open_socket(int family, int type);
/// As accept(2). EAGAIN: no connection is waiting.
Handle accept_socket(Handle listener, sockaddr* peer, std::uint32_t* peer_size);
/// As connect(2). EINPROGRESS: the result is known once the socket is writable.
[[nodiscard]] bool connect_socket(Handle socket, const sockaddr* peer, std::uint32_t peer_size);

/// A hint to send TCP acknowledgements at once, or to delay them. Other sockets ignore it.
void set_quick_ack(Handle socket, bool enabled);
/// Sets how long a TCP connection is idle before the first keep-alive probe.
void set_keep_alive_idle(Handle socket, std::chrono::seconds idle);

/// The port of a service name for "tcp" or "udp", or 0. Blocks: may read /etc/services.
std::uint16_t service_port(const std::string& name, const char* protocol);

}  // namespace discovery::os
