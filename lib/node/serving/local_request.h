#pragma once

#include <cstddef>
#include <stop_token>

#include "lib/foundation/env/env.h"
#include "lib/net/http1/handler.h"

namespace discovery::node {

/// Passes a request to a handler without a connection. `done` gets the whole response, possibly before this
/// returns; a streamed one that exceeds `max_stream_bytes` becomes a 413. A stop request disconnects the
/// caller and drops `done`. Threads: the loop's, also for the stop request.
void request_locally(env::Env& env, http1::Handler& handler, http1::Request& request,
                     std::size_t max_stream_bytes, const std::stop_token& stop,
                     UniqueFunction<void(http1::Response)> done);

}  // namespace discovery::node
