#pragma once

/// \file
/// The system's errors as errno values.

#include <string>

namespace discovery::os {

/// The errno value for a code from Asio or SO_ERROR.
int to_errno(int system_error) noexcept;
/// The errno value of the calling thread's last direct socket call, such as bind(). Winsock does not set
/// errno.
int last_socket_error() noexcept;
/// The text of an errno value.
std::string error_text(int error);

}  // namespace discovery::os
