#pragma once

/// \file
/// Batches of UDP datagrams on non-blocking sockets. The client library does not use this header.

#include <sys/socket.h>

#include <cstddef>
#include <span>

#include "lib/foundation/os/handle.h"

namespace discovery::os {

/// One datagram of a batch.
struct Message {
  msghdr header{};
  unsigned size = 0;  ///< the bytes received or sent
};

/// Receives waiting datagrams. Returns their number, or -1 with errno if there was none.
int receive_messages(Handle socket, std::span<Message> messages);
/// Sends datagrams until one fails. Returns the number sent, or -1 with errno if the first failed.
int send_messages(Handle socket, std::span<Message> messages);

/// The size of a control buffer that can hold a datagram's destination.
inline constexpr std::size_t kDestinationBytes = 40;
/// Makes a socket of this address family report each datagram's destination as control data.
[[nodiscard]] bool report_destinations(Handle socket, int family);
/// Turns received control data into that of a reply, whose source is the request's destination. Routing
/// chooses the interface, unless the address is link-local.
void reply_from_destination(msghdr& received);

}  // namespace discovery::os
