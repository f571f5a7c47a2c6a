#pragma once

/// \file
/// Precedes each of the library's sources on Windows. It removes macros that clash with our names, and
/// supplies the POSIX names that shared code uses and MinGW lacks.

// clang-format off
#include <winsock2.h>
#include <ws2tcpip.h>
#include <afunix.h>
// clang-format on

#include <pthread.h>

#include <cerrno>
#include <csignal>
#include <ctime>
#include <string>
#include <system_error>

#undef near
#undef far
// Later system headers use these, which expand to the above.
#undef NEAR
#undef FAR
#define NEAR
#define FAR

#define EDQUOT WSAEDQUOT
#define IN_LOOPBACKNET 127
#define MSG_NOSIGNAL 0
#define SHUT_WR SD_SEND
#ifndef TCP_KEEPIDLE  // since Windows 10 1709, but not in older MinGW headers
#define TCP_KEEPIDLE 3
#define TCP_KEEPCNT 16
#define TCP_KEEPINTVL 17
#endif

inline constexpr int EAI_ADDRFAMILY = WSANO_DATA;  // as a macro it would duplicate a case in Asio
// Winsock's version writes to a static buffer.
#undef gai_strerror
inline std::string gai_strerror(int error) { return std::system_category().message(error); }

// Windows delivers no asynchronous signal to an existing thread, so there is nothing to mask.
#undef pthread_sigmask
using sigset_t = _sigset_t;
inline constexpr int SIGBUS = 0, SIGSYS = 0, SIGTRAP = 0;
inline void sigfillset(sigset_t* set) { *set = 0; }
inline void sigdelset(sigset_t* /*set*/, int /*signal*/) {}
inline void pthread_sigmask(int /*how*/, const sigset_t* /*set*/, sigset_t* /*previous*/) {}

namespace discovery::os {
/// For a normalised date. Unlike _mkgmtime(), it covers the year 9999, which certificates use.
std::time_t timegm(const std::tm* date);
}  // namespace discovery::os
using discovery::os::timegm;
