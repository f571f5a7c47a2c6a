#pragma once

/// \file
/// The Windows version of unix_reactor.h, which documents these names. Include env/reactor.h instead.

#include <span>
#include <utility>

#include <asio/buffer.hpp>
#include <asio/generic/datagram_protocol.hpp>

#include "lib/foundation/env/asio_loop.h"

namespace discovery::env {

// Asio waits for a datagram socket with select(), which also works for a listener.
using Descriptor = asio::basic_datagram_socket<asio::generic::datagram_protocol, AsioLoop::Executor>;
// A socket stays bound to its completion port, so the stream takes over the Asio object.
using ConnectingSocket = AsioLoop::StreamSocket;

os::Handle handle_of(auto& socket) { return static_cast<os::Handle>(socket.native_handle()); }

void assign_handle(auto& socket, os::Handle handle, asio::error_code& error) {
  socket.assign({AF_UNSPEC, 0}, static_cast<SOCKET>(handle), error);
}

// A failed attempt does not make the socket writable.
void await_connection(ConnectingSocket& socket, auto handler) {
  socket.async_wait(ConnectingSocket::wait_error, handler);
  socket.async_wait(ConnectingSocket::wait_write, std::move(handler));
}

inline AsioLoop::StreamSocket take_connection(ConnectingSocket& socket) {
  asio::error_code ignored;
  socket.cancel(ignored);  // the other wait
  return std::move(socket);
}

// An overlapped read could write to the buffer after the socket has been closed.
void read_when_ready(AsioLoop::StreamSocket& socket, std::span<char> buffer, auto handler) {
  auto read = [&socket, buffer, handler = std::move(handler)](asio::error_code error) mutable -> void {
    if (!socket.is_open()) error = asio::error::operation_aborted;
    const std::size_t size = error ? 0 : socket.read_some(asio::buffer(buffer.data(), buffer.size()), error);
    if (error == asio::error::would_block) return read_when_ready(socket, buffer, std::move(handler));
    handler(error, size);
  };
  socket.async_wait(AsioLoop::StreamSocket::wait_read, std::move(read));
}

}  // namespace discovery::env
