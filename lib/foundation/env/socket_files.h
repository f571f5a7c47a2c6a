#pragma once

/// \file
/// The files of Unix sockets.

#include <string>

#include <discovery/status.h>

namespace discovery::env {

struct ListenOptions;
struct SocketAddress;

/// kInvalidArgument if Unix sockets are not supported on this system.
Status check_unix_socket_support();
/// Removes `path` if it is a socket on which nobody listens.
void remove_stale_socket(const SocketAddress& at, const std::string& path);
/// Applies the mode and the owner of `options`.
Status own_socket_file(const std::string& path, const ListenOptions& options);

}  // namespace discovery::env
