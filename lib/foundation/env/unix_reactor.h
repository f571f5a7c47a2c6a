#pragma once

/// \file
/// Include reactor.h instead.

#include <span>
#include <utility>

#include <asio/buffer.hpp>
#include <asio/posix/basic_stream_descriptor.hpp>

#include "lib/foundation/env/asio_loop.h"

namespace discovery::env {

/// A listener or datagram socket, for async_wait().
using Descriptor = asio::posix::basic_stream_descriptor<AsioLoop::Executor>;
/// A socket that is connecting.
using ConnectingSocket = Descriptor;

/// The handle of an Asio socket.
os::Handle handle_of(auto& socket) { return socket.native_handle(); }

/// Gives `handle` to `socket`, unless that fails.
inline void assign_handle(Descriptor& socket, os::Handle handle, asio::error_code& error) {
  socket.assign(handle, error);
}

/// Calls `handler` at least once when the attempt has ended.
void await_connection(ConnectingSocket& socket, auto handler) {
  socket.async_wait(ConnectingSocket::wait_write, std::move(handler));
}

/// The argument for make_asio_stream().
inline UniqueFd take_connection(ConnectingSocket& socket) { return UniqueFd(socket.release()); }

/// As async_read_some(), but `buffer` may be freed once the socket is closed. `handler` must keep `socket`
/// alive.
void read_when_ready(AsioLoop::StreamSocket& socket, std::span<char> buffer, auto handler) {
  socket.async_read_some(asio::buffer(buffer.data(), buffer.size()), std::move(handler));
}

}  // namespace discovery::env
