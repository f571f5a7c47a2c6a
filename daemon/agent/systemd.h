#pragma once

#include <string>

#include <discovery/status.h>

namespace discovery {

/// Sends READY=1 to `socket`, the value of NOTIFY_SOCKET (sd_notify(3)); does nothing if that is empty.
/// Errors name the socket. Threads: any. Blocks: up to five seconds while the receiver's queue is full.
Status notify_ready(const std::string& socket);

}  // namespace discovery
