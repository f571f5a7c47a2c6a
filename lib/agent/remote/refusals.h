#pragma once

/// \file
/// What an error response of the agent or of a proxy shows about the request's execution. Pure.

#include <string>

#include "lib/net/http1/client.h"
#include "lib/net/http1/server_state.h"

namespace discovery::remote {

/// Whether a request met the agent's limit on connections or on response memory, and is safe to send again.
/// Rate limits are left to the caller.
inline bool agent_lacks_room(const http1::ClientResponse& response, bool repeatable) {
  return (response.status == 429 && response.body.starts_with(http1::kTooManyConnections)) ||
         (response.status == 503 && repeatable && response.body.starts_with(http1::kNoRoomToSend));
}

/// Whether a proxy refused to forward a request. A 503 proves that only in the form of nginx and of Envoy.
inline bool proxy_refused(const http1::ClientResponse& response) {
  if (response.status == 429) return response.header("Content-Type").starts_with("text/html");
  return response.status == 503 &&
         (response.body.find("<title>503 Service Temporarily Unavailable</title>") != std::string::npos ||
          response.body.ends_with("headers. reset reason: overflow"));
}

/// Whether a proxy lost its connection to the agent. Most send 502 for that, but Envoy sends 503.
inline bool proxy_lost_response(const http1::ClientResponse& response) {
  return response.status == 503 && response.body.starts_with("upstream connect error or disconnect/reset") &&
         !proxy_refused(response);
}

}  // namespace discovery::remote
