#pragma once

/// \file
/// Waiting for sockets, which Asio does with readiness events on Unix and with a completion port on Windows.

#ifdef _WIN32
#include "lib/foundation/env/windows/reactor.h"
#else
#include "lib/foundation/env/unix_reactor.h"
#endif
