#pragma once

/// \file
/// How a gRPC client uses HTTP/2, for both unary and streaming calls. Pure.

#include <string>

#include "lib/net/grpc/client.h"
#include "lib/net/http2/client.h"

namespace discovery::grpc {

struct CallStatus {
  StatusCode code = StatusCode::kOk;
  std::string message{};
};

/// The request of a call, without a body.
http2::Request request_for(const CallOptions& options);
/// The settings of a connection for such calls. It pings at most every 20 seconds.
http2::Limits limits_for(const CallOptions& options);
/// The status in a complete response.
CallStatus status_of(const http2::Response& response);

}  // namespace discovery::grpc
