#pragma once

#include <memory>

#include "lib/net/http1/server.h"

namespace discovery::http2 {

/// Serves an http1::Server's handler on an HTTP/2 connection, as http1::AlternateProtocol::serve. Timeouts
/// and memory budgets that would close an HTTP/1 connection reset only the stream. Threads: the loop's.
void serve_handler(http1::ServerState& server, std::unique_ptr<env::Stream> stream, bool surplus);

}  // namespace discovery::http2
