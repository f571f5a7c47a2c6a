#pragma once

#include <memory>

#include "lib/foundation/env/env.h"
#include "lib/net/http1/client.h"

namespace discovery::health {

/// The counterpart of http1::round_trip() for a TLS stream that has negotiated HTTP/2, with the same errors.
/// `limits.best_effort_body` applies, but nothing is decompressed. Threads: the loop's.
[[nodiscard]] std::unique_ptr<http1::Fetch> http2_round_trip(env::Env& env,
                                                             std::unique_ptr<env::Stream> stream,
                                                             const http1::ClientRequest& request,
                                                             const http1::ClientLimits& limits,
                                                             http1::ClientConnection::Done done);

}  // namespace discovery::health
