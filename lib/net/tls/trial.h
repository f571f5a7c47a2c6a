#pragma once

#include <string>

#include "lib/net/tls/connection.h"

namespace discovery::tls {

/// Runs a handshake in memory, in which the client expects `host_name` unless it is empty. The error is that
/// of the end that refuses. Threads: any. Blocks: as Context::create().
Status try_handshake(const Context& client, const Context& server, const std::string& host_name);

}  // namespace discovery::tls
